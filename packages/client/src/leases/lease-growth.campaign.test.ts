/** Tests how the leases of a worker grow with the age of its job, on both threads and in virtual time. */
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { withVirtualThread } from "../../test/virtual-thread.ts";
import type { Message, WorkOptions } from "../api/types.ts";
import { noop } from "../async/noop.ts";
import { createClient } from "../client.ts";

/** Starts a job that never ends. */
async function startLongJob(visibilityTimeoutMs: number, options: WorkOptions = {}) {
  const cluster = await startJobCluster({ visibilityTimeoutMs });
  const { endpoints } = cluster.kq;
  const { transport, main, threadRenewals } = withVirtualThread(cluster.kq.transport);
  const started: Message[] = [];
  await cluster.queue.send("job");
  const worker = createClient({ endpoints, transport })
    .queue("q")
    .work((message) => new Promise(() => started.push(message)), {
      concurrency: 1,
      onError: noop,
      ...options,
    });
  await cluster.kq.until(() => started.length === 1);
  const leftSeconds = (): number => (started[0]?.remainingMs() ?? 0) / 1_000;
  return { ...cluster, worker, main, threadRenewals, leftSeconds };
}

test.each([
  { timeoutMs: 3_600_000, age: 2, least: 6, most: 10 },
  { timeoutMs: 3_600_000, age: 30, least: 67, most: 90 },
  { timeoutMs: 3_600_000, age: 120, least: 294, most: 300 },
  { timeoutMs: 30_000, age: 30, least: 24, most: 30 },
  { timeoutMs: 6_000, age: 30, least: 3, most: 6 },
])(
  "after $age s, a lease has $least to $most s left in a queue with a timeout of $timeoutMs ms",
  async ({ timeoutMs, age, least, most }) => {
    const { kq, leftSeconds, threadRenewals } = await startLongJob(timeoutMs);
    await kq.advance(age * 1_000);
    expect(leftSeconds()).toBeGreaterThanOrEqual(least);
    expect(leftSeconds()).toBeLessThanOrEqual(most);
    expect(threadRenewals).toEqual([]);
  },
);

test("a running worker follows a change of the queue's visibility timeout", async () => {
  const { kq, client, leftSeconds } = await startLongJob(30_000);
  await client.setQueueAttributes("q", { visibilityTimeoutMs: 100_000 });
  await kq.advance("75s");
  expect(leftSeconds()).toBeGreaterThan(94);
});

test("the thread of a blocked process renews a grown lease every six seconds, and lets it grow further", async () => {
  const { kq, main, threadRenewals } = await startLongJob(3_600_000);
  await kq.advance("30s");
  main.isBlocked = true;
  await kq.advance("31s");
  expect(threadRenewals).toHaveLength(5);
  expect(threadRenewals.at(-1)).toBeGreaterThan(165_000);
});

test.each(["stop", "handlerTimeoutMs"])(
  "a long job that ignores %s is redelivered within about ten seconds",
  async (cause) => {
    const options = cause === "stop" ? { stopTimeoutMs: 40_000 } : { handlerTimeoutMs: 40_000 };
    const { kq, worker, queue } = await startLongJob(3_600_000, { ...options, concurrency: 2 });
    if (cause === "stop") void worker.stop();
    else worker.pause();
    await kq.advance("52s");
    expect(await queue.receive()).toHaveLength(1);
  },
);

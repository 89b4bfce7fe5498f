/** Counts the calls and the wake-ups that lease renewal needs on both threads, in virtual time. */

import { METHOD } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { withVirtualThread } from "../../test/virtual-thread.ts";
import type { WorkOptions } from "../api/types.ts";
import { noop } from "../async/noop.ts";
import { createClient } from "../client.ts";
import { Receipts } from "../consumer/receipts.ts";
import { RpcClient } from "../rpc/rpc-client.ts";

/** Starts a worker whose jobs end at once, except that a job with the text "long" never ends. */
async function startWorker(options: WorkOptions = {}) {
  const { kq, queue } = await startJobCluster({ visibilityTimeoutMs: 3_600_000 });
  const { transport, ...thread } = withVirtualThread(kq.transport);
  onTestFinished(() => void vi.restoreAllMocks());
  const worker = createClient({ endpoints: kq.endpoints, transport })
    .queue("q")
    .work(({ text }) => (text === "long" ? new Promise<void>(noop) : undefined), {
      concurrency: 50,
      onError: noop,
      ...options,
    });
  return { kq, queue, worker, timers: transport.timers, ...thread };
}

test.each([
  { leases: "growing", options: {}, rounds: 6 },
  { leases: "fixed", options: { visibilityTimeoutMs: 600_000 }, rounds: 5 },
])(
  "jobs that started at different times renew or check their $leases leases in one call",
  async ({ options, rounds }) => {
    const { kq, queue, worker, timers, threadRenewals } = await startWorker(options);
    for (let job = 0; job < 20; job++) {
      await queue.send("long");
      await kq.advance(370);
    }
    await kq.advance("30s");
    const calls = vi.spyOn(RpcClient.prototype, "call");
    const entries = vi.spyOn(Receipts.prototype, "add");
    await kq.advance("33s");
    // The worker of an earlier test may still be reporting to its stopped cluster.
    const isOwn = (at: number) => (calls.mock.contexts[at] as RpcClient).timers === timers;
    const own = calls.mock.calls.filter(
      ([{ method }], at) => method === METHOD.extend && isOwn(at),
    );
    expect(own).toHaveLength(rounds);
    expect(entries).toHaveBeenCalledTimes(20 * rounds);
    expect(worker.stats()).toMatchObject({ running: 20, lost: 0 });
    expect(threadRenewals).toEqual([]);
  },
);

test.each([
  { age: 2, earlyRenewals: 1 },
  { age: 20, earlyRenewals: 0 },
])(
  "a job that is $age s old keeps its lease if the renewals of a running main thread get no response",
  async ({ age, earlyRenewals }) => {
    const { kq, queue, worker, threadRenewals } = await startWorker();
    await queue.send("long");
    await kq.advance(age * 1_000);
    vi.spyOn(Receipts.prototype, "add").mockImplementation(noop);
    worker.pause();
    await kq.advance("9s");
    expect(threadRenewals).toHaveLength(earlyRenewals);
    await kq.advance("2m");
    expect(worker.stats()).toMatchObject({ running: 1, lost: 0 });
  },
);

test.each([0, 300, 600, 900])(
  "an idle thread renews a short lease in time if its job blocks at once (offset: %i ms)",
  async (offsetMs) => {
    const { kq, queue, worker, main, threadRenewals } = await startWorker({
      visibilityTimeoutMs: 1_000,
    });
    await queue.send("short");
    await kq.advance(3_000 + offsetMs);
    await queue.send("long");
    await kq.until(() => worker.stats().running === 1);
    main.isBlocked = true;
    await kq.advance(700);
    expect(threadRenewals).toHaveLength(1);
  },
);

test("an idle thread cancels the polls of a blocked process", async () => {
  const { kq, queue, main, counts } = await startWorker();
  await queue.send("short");
  await kq.advance("15s");
  main.isBlocked = true;
  await kq.advance("3s");
  expect(counts.cancelledPolls).toBeGreaterThan(0);
});

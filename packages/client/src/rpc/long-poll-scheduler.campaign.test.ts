/** Tests that long polls take turns when a client has more of them than it may run concurrently. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import type { QueueHandle } from "../api/queue-handle-types.ts";
import { createClient } from "../client.ts";
import { createTestCluster } from "../testing/index.ts";

/** Creates more queues than one client can poll concurrently. */
async function start(ending = "") {
  const cluster = createTestCluster({ time: "manual" });
  const client = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
  const names = Array.from({ length: 530 }, (_, at) => `q${at}${ending}`);
  await Promise.all(names.map((name) => client.createQueue(name)));
  return { cluster, client, queues: names.map((name) => client.queue(name)) };
}

const outcome = (polled: ReturnType<QueueHandle["receive"]>): Promise<string> =>
  polled.then(
    (messages) => messages.map(({ text }) => text).join() || "nothing",
    (error: unknown) => (KQueueyError.is(error) ? error.code : String(error)),
  );

test("hundreds of idle workers on one client report no errors and each gets its messages soon", async () => {
  const { cluster, queues } = await start();
  const errors: unknown[] = [];
  const got = new Set<string>();
  const workers = queues.map((queue) =>
    queue.work(({ text }) => void got.add(text), { onError: (error) => errors.push(error) }),
  );
  for (const round of ["at first", "later"]) {
    await cluster.advance(100);
    // The workers that started last had to wait for a permit.
    const texts = queues.slice(-15).map((_, at) => `${at} ${round}`);
    await Promise.all(queues.slice(-15).map((queue, at) => queue.send(texts[at] ?? "")));
    await cluster.advance(3_000);
    expect(texts.filter((text) => !got.has(text))).toEqual([]);
    await cluster.advance(28_000);
  }
  expect(errors).toEqual([]);
  await Promise.all(workers.map((worker) => worker.stop()));
});

test("a long poll that is interrupted to let other polls run still waits for its full waitMs", async () => {
  const { cluster, queues } = await start(".fifo");
  const ended: string[] = [];
  for (const queue of queues) {
    void outcome(queue.receive({ waitMs: 10_000 })).then((text) => ended.push(text));
  }
  await cluster.advance(9_900);
  expect(ended).toEqual([]);
  await cluster.advance(3_000);
  expect(ended).toEqual(queues.map(() => "nothing"));
});

test("a receive that is queued behind the limit of concurrent long polls fails when its timeoutMs elapses", async () => {
  const { cluster, queues } = await start(".fifo");
  const outcomes = queues.map((queue, at) =>
    outcome(queue.receive(at < 529 ? { waitMs: 5_000 } : { waitMs: 5_000, timeoutMs: 500 })),
  );
  let last = "";
  void outcomes.at(-1)?.then((text) => {
    last = text;
  });
  await cluster.advance(499);
  expect(last).toBe("");
  await cluster.advance(1);
  expect(last).toBe("DEADLINE_EXCEEDED");
  await cluster.advance(10_000);
  expect(new Set(await Promise.all(outcomes.slice(0, -1)))).toEqual(new Set(["nothing"]));
});

/** Tests that automatically batched sends fail only for reasons that apply to them alone. */
import { expect, test } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import type { NewMessage, QueueHandle } from "../index.ts";

/** Sends the messages concurrently, and returns "ok" or the error code for each. */
function outcomesOf(queue: QueueHandle, messages: readonly NewMessage[]): Promise<unknown[]> {
  return Promise.all(
    messages.map((message) =>
      queue.send(message).then(
        () => "ok",
        ({ code }) => code,
      ),
    ),
  );
}

test("concurrent sends fill a queue to its maximum in order, and only the rest fail", async () => {
  const { client, queue } = await startJobCluster({ maxMessages: 13 });
  const bodies = Array.from({ length: 100 }, (_, at) => `m${at}`);
  expect(await outcomesOf(queue, bodies)).toEqual(
    bodies.map((_, at) => (at < 13 ? "ok" : "QUEUE_FULL")),
  );
  expect(await textsIn(client, "q")).toEqual(bodies.slice(0, 13));
});

test("a duplicate and a slot's replacement succeed in a batch that a full queue refuses", async () => {
  const { queue } = await startJobCluster({ maxMessages: 2 });
  const needNoRoom = [
    { body: "a", key: "k" },
    { body: "b", slot: "s", delayMs: 60_000 },
  ];
  await queue.sendBatch(needNoRoom);
  const outcomes = await outcomesOf(queue, ["c", "d", ...needNoRoom, "e"]);
  expect(outcomes).toEqual(["QUEUE_FULL", "QUEUE_FULL", "ok", "ok", "QUEUE_FULL"]);
});

test("a partitioned queue stores a batch in which only some sends have a slot", async () => {
  const { client, queue } = await startJobCluster({ partitions: 2 });
  const outcomes = await outcomesOf(queue, [
    "a",
    "b",
    { body: "c", slot: "s" },
    { body: "d", priority: "high" },
  ]);
  expect(outcomes).toEqual(["ok", "ok", "ok", "ok"]);
  expect((await client.describeQueue("q")).available).toBe(4);
});

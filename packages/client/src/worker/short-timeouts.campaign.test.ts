/** Tests workers on queues whose visibility timeout is too short for a usable lease. */
import { describe, expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { QUEUE_KINDS, sleep, startKindOfQueue } from "../../test/queue-kinds.ts";

describe.each(QUEUE_KINDS)("in a %s queue", (kind) => {
  test.each([0, 20])("a visibility timeout of %d ms costs no job its only attempt", async (ms) => {
    const { kq, client, queue, deadLetters } = await startKindOfQueue(kind, 1);
    await client.setQueueAttributes(queue.name, { visibilityTimeoutMs: ms });
    const bodies = Array.from({ length: 30 }, (_, at) => `${at}`);
    await queue.sendBatch(bodies.map((body) => ({ body, key: body, groupId: body })));
    const errors: unknown[] = [];
    const worker = queue.work(() => sleep(kq, 1_500), { onError: (error) => errors.push(error) });
    await kq.advance("8s");
    expect([worker.stats().completed, await deadLetters(), errors]).toEqual([30, 0, []]);
  });
});

test("a poll that has waited since before the visibility timeout became 0 gets a usable lease", async () => {
  const { kq, client, queue } = await startJobCluster({ attempts: 1 });
  const worker = queue.work(() => sleep(kq, 1_500));
  await kq.advance("1s");
  await client.setQueueAttributes("q", { visibilityTimeoutMs: 0 });
  await queue.send("job");
  await kq.advance("2s");
  expect(worker.stats().completed).toBe(1);
});

test("a plain receive leaves a message visible if the visibility timeout is 0", async () => {
  const { queue } = await startJobCluster({ visibilityTimeoutMs: 0 });
  await queue.send("job");
  await queue.receive();
  expect(await queue.receive()).toMatchObject([{ attempt: 2 }]);
});

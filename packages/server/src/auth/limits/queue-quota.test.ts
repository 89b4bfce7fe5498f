/** Tests how draining partitions count against an access key's quota of queues. */
import { expect, test } from "vitest";
import { CallAborter } from "../../broker/call-signal.ts";
import { checkPartitionQuota, type QueueQuota } from "./queue-quota.ts";

/** Returns the error for setting the partitions of queue `a`. Each queue is given as the sizes of its generations. */
function change(queues: Readonly<Record<string, readonly number[]>>, partitions: number) {
  const quota: QueueQuota = {
    id: "shop",
    max: 8,
    topics: () => [],
    manages: () => true,
    partitionsOf: (queue) =>
      queues[queue]?.flatMap((length, generation) =>
        Array.from({ length }, () => ({ generation })),
      ),
    exclusively: (create) => create(),
  };
  const broker = { listQueues: () => Promise.resolve(Object.keys(queues)) };
  const context = { principal: "shop", signal: new CallAborter() };
  return checkPartitionQuota(broker, context, { quota, queue: "a", partitions });
}

test.each([
  ["grow to its whole quota", { a: [1] }, 8],
  ["repeat the current number", { a: [7, 8] }, 8],
  ["shrink a queue while it is above its quota", { a: [20] }, 10],
])("a key can %s", async (_what, queues, partitions) => {
  await expect(change(queues, partitions)).resolves.toBeUndefined();
});

test.each([
  ["other queues", { a: [1], b: [4] }, 5, 4],
  ["the draining partitions of other queues", { a: [1], b: [4, 2] }, 3, 2],
  ["its own draining partitions", { a: [8, 7] }, 6, 0],
])("a change is rejected if %s leave too little room", async (_what, queues, partitions, room) => {
  await expect(change(queues, partitions)).rejects.toMatchObject({
    code: "LIMIT_REACHED",
    message: expect.stringContaining(`room for ${room} partitions and not for ${partitions}`),
  });
});

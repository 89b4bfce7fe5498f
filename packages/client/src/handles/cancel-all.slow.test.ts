/** Tests cancelling all messages of a message group. */

import { expect, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";
import { QueueCalls } from "../admin/queue-calls.ts";

const jobsOf = (groupId: string, length: number) =>
  Array.from({ length }, () => ({ body: groupId, groupId }));

test("cancelAll adds up its requests, and the history records the cancellations", async () => {
  const { client, queue } = await startJobCluster({ historyMs: 60_000, maxMessages: 1_101 });
  await queue.sendBatch(jobsOf("acme", 1_100));
  await queue.receive({ maxMessages: 2 });
  await queue.send({ body: "other", groupId: "other" });
  expect(await queue.cancelAll({ groupId: "acme" })).toEqual({
    cancelled: 1_098,
    running: 2,
    moving: 0,
  });
  expect(await queue.cancelAll({ groupId: "acme", running: true, deadLetters: true })).toEqual({
    cancelled: 2,
    running: 0,
    moving: 0,
  });
  expect((await queue.receive({ maxMessages: 10 })).map(({ text }) => text)).toEqual(["other"]);
  const { messages } = await client.peekMessages("q", { state: "finished", limit: 1 });
  expect(messages).toMatchObject([{ groupId: "acme", finished: { outcome: "cancelled" } }]);
});

test.each([
  undefined,
  "acme",
  {},
  { groupId: "" },
  { groupId: null },
  { groupId: "a", group: "a" },
])("cancelAll refuses the argument %j", async (options) => {
  const { queue } = await startJobCluster();
  await expect(queue.cancelAll(js(options))).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test("an interrupted cancelAll throws with its counts, and a repeat cancels the rest", async () => {
  const { queue } = await startJobCluster();
  await queue.sendBatch(jobsOf("acme", 1_100));
  const controller = new AbortController();
  const head = vi.spyOn(QueueCalls.prototype, "head");
  head.mockReturnValueOnce({ queue: "q", requestId: "first" }).mockImplementationOnce(() => {
    controller.abort();
    return { queue: "q", requestId: "second" };
  });
  await expect(
    queue.cancelAll({ groupId: "acme", signal: controller.signal }),
  ).rejects.toMatchObject({
    code: "CANCELLED",
    details: { cancelled: 1_000, running: 0, moving: 0 },
  });
  head.mockRestore();
  expect((await queue.cancelAll({ groupId: "acme" })).cancelled).toBe(100);
});

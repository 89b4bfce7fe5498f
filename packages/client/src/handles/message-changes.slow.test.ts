/** Tests cancelling, rescheduling, retrying and inspecting single messages. */

import { expect, test } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";

const DEAD_LETTER = { deadLetter: { queue: "other", maximumReceives: 5 } };

test("a message is rescheduled and cancelled by its slot, but not while it is in flight", async () => {
  const { kq, queue } = await startJobCluster();
  const { messageId } = await queue.send({ body: "a", slot: "s", delayMs: 3_600_000 });
  expect(await queue.reschedule({ slot: "s" }, { delayMs: 5_000 })).toBe("rescheduled");
  expect(await queue.receive()).toEqual([]);
  await kq.advance("6s");
  const [message] = await queue.receive();
  expect(await queue.cancel(messageId)).toBe("in_flight");
  await message?.release({ delayMs: 86_400_000, error: "not today" });
  expect(await queue.cancel({ slot: "s" })).toBe("cancelled");
  expect(await queue.cancel(messageId)).toBe("gone");
});

test("an expired message is dead-lettered on the virtual clock and can be retried", async () => {
  const { kq, client, queue } = await startJobCluster({
    ...DEAD_LETTER,
    deadLetterExpired: true,
  });
  const { messageId } = await queue.send({ body: "a", ttlMs: 60_000 });
  await kq.advance("59s");
  expect(await textsIn(client, "q")).toEqual(["a"]);
  await kq.advance("5s");
  expect((await client.peekMessages("other")).messages).toMatchObject([{ lastError: "expired" }]);
  expect(await queue.redrive(messageId)).toBe("redriven");
  await kq.until(async () => (await textsIn(client, "q")).length === 1, "1m");
});

test("inspections show a message's job details and the queue's job counts", async () => {
  const { client, queue } = await startJobCluster();
  const { messageId } = await queue.send({
    body: "a",
    priority: "high",
    slot: "s",
    ttlMs: 9_000,
    keepResultMs: 1,
  });
  await (await queue.receive())[0]?.release({ error: "no luck" });
  const job = {
    priority: "high",
    slot: "s",
    keepsResult: true,
    expiresInMs: expect.any(Number),
    attempts: [{ number: 1, error: "no luck" }],
  };
  expect((await client.peekMessages("q")).messages).toMatchObject([{ job }]);
  expect(await client.explainMessage("q", messageId)).toMatchObject({ job });
  expect((await client.describeQueue("q")).jobs).toMatchObject({ availableHigh: 1, slots: 1 });
});

test("statistics show the limit that holds messages back, and the history records the backlog", async () => {
  const { kq, client, queue } = await startJobCluster({ limit: { inFlight: 1 } });
  await queue.sendBatch(["a", "b", "c"]);
  await queue.receive({ visibilityTimeoutMs: 600_000 });
  await kq.advance("65s");
  const { queues } = await client.listQueueStats({ queues: ["q"] });
  expect(queues).toMatchObject([{ limitedBy: "in_flight" }]);
  expect((await client.queueHistory({ queue: "q" })).at(-1)).toMatchObject({
    available: 2,
    inFlight: 1,
  });
});

test("invalid arguments are rejected with an error that names them", async () => {
  const { client, queue } = await startJobCluster();
  const cases: [() => Promise<unknown>, string][] = [
    [() => queue.send({ body: "a", ttlMs: -1 }), "ttlMs"],
    [() => client.queue("f.fifo").send({ body: "a", groupId: "g", slot: "s" }), "FIFO"],
    [() => queue.cancel(js({ id: "x" })), "the target"],
    [() => queue.reschedule("x", js(5)), "the new time"],
    [() => queue.result(js(7)), "messageId"],
    [() => queue.putSchedule("a\nb", { everyMs: 1_000, message: "a" }), "name of a schedule"],
    [() => queue.putSchedule("a", { message: "a" }), "either cron or everyMs"],
    [() => queue.complete("x", js({ send: ["a"] })), "send is"],
  ];
  for (const [call, text] of cases) {
    await expect(call()).rejects.toMatchObject({
      code: "INVALID_ARGUMENT",
      message: expect.stringContaining(text),
    });
  }
});

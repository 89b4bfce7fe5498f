/** Tests that the options of a message are honoured or refused, on every path by which it can be sent. */
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";

const now = new Date("2001-06-01T09:00:00Z");
const at = new Date("2001-06-01T09:00:10Z");

test("at is measured against the test cluster's clock, as a Date, as ISO text and as epoch milliseconds", async () => {
  const { kq, client, queue } = await startJobCluster({}, { now });
  for (const form of [at, at.toISOString(), "2001-06-01T11:00:10+02:00", at.getTime()]) {
    await queue.sendBatch(
      js([
        { body: "x", at: form },
        { data: 1, at: form },
      ]),
    );
    await queue.reschedule((await queue.send("x")).messageId, js({ at: form }));
  }
  await client.queue("other").send("x");
  client.queue("other").work(async (_message, context) => {
    context.send(queue, { body: "from a slow handler", at });
    await new Promise<void>((resolve) => {
      kq.transport.timers.schedule(5_000, resolve);
    });
  });
  await kq.advance("9s");
  expect(await queue.receive()).toEqual([]);
  await kq.advance("2s");
  expect(await queue.receive({ maxMessages: 20 })).toHaveLength(13);
});

test("an at without a meaning, and a message option outside the message, are refused", async () => {
  const { queue } = await startJobCluster({}, { now });
  const times = [
    new Date(Number.NaN),
    "tomorrow",
    "2002-02-30",
    "06/02/2001",
    at.getTime() / 1_000,
    {},
  ];
  for (const time of times)
    await expect(queue.send(js({ body: "x", at: time }))).rejects.toThrow("at is");
  await expect(queue.send({ body: "x", at, delayMs: 0 })).rejects.toThrow("not both");
  for (const option of [
    { at },
    { delayMs: 5 },
    { priority: "high" },
    { slot: "s" },
    { ttlMs: 5 },
  ]) {
    const calls = [
      () => queue.send("x", js(option)),
      () => queue.sendBatch(["x"], js(option)),
      () => queue.call("x", js(option)),
      () => queue.putSchedule("s", js({ everyMs: 1_000, message: "x", ...option })),
      () => queue.complete("x", js({ send: [{ queue: "q", message: "x", ...option }] })),
    ];
    for (const call of calls) await expect(call()).rejects.toThrow("has no effect here");
  }
  expect(await queue.receive()).toEqual([]);
});

test("a time to live as a numeric string, and an Error as the reason of a release, are honoured", async () => {
  const { client, queue } = await startJobCluster();
  await queue.send(js({ body: "x", ttlMs: "5000" }));
  await queue.release(await queue.receive(), js({ error: new Error("offline") }));
  expect((await client.peekMessages("q")).messages).toMatchObject([
    { lastError: "Error: offline", job: { expiresInMs: expect.any(Number) } },
  ]);
});

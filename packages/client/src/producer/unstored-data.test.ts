/** Tests the natural mistakes with `send`: what it does not store is named, and fractional durations are accepted. */
import { expect, onTestFinished, test, vi } from "vitest";
import { js } from "../../test/untyped.ts";
import { startTestCluster } from "../testing/index.ts";

async function setUp() {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("mails");
  await client.topic("news").subscribe("mails");
  const warnings: unknown[] = [];
  const emitted = vi.spyOn(process, "emitWarning").mockImplementation((text) => {
    warnings.push(text);
  });
  onTestFinished(async () => {
    emitted.mockRestore();
    await kq.stop();
  });
  return { client, mails: client.queue("mails"), warnings };
}

test("a send names every property that it does not store, and shows how to store it", async () => {
  const { client, mails, warnings } = await setUp();
  const mail = { recipient: "ada", subject: "Hello", body: "text" };
  await client.queue<typeof mail>("mails").send(mail);
  await mails.send("welcome", js({ userId: 7 }));
  await mails.send("resize", js(7));
  await mails.sendBatch([js({ jobName: "welcome", data: 7 })]);
  await client.topic("news").publish("signup", js({ plan: "free" }));
  const advice = "to store a value, put it into the message's data, as in";
  expect(warnings).toEqual([
    `the properties recipient, subject of a message were not stored: ${advice} { data: { recipient } }`,
    `the property userId of the second argument of send was not stored: ${advice} { data: { userId } }`,
    `the number in the second argument of send was not stored: ${advice} { data: 7 }`,
    `the property jobName of a message was not stored: ${advice} { data: { jobName } }`,
    `the property plan of the second argument of publish was not stored: ${advice} { data: { plan } }`,
  ]);
  const texts = (await mails.receive({ maxMessages: 10 })).map(({ text }) => text);
  expect(texts).toEqual(["text", "welcome", "resize", "7", "signup"]);
});

test("a send warns about data whose JSON has none of its content", async () => {
  const { mails, warnings } = await setUp();
  for (const data of [{}, new Set(), Promise.resolve(7), new Map([["id", 7]])])
    await mails.send({ data });
  expect(warnings).toEqual([
    expect.stringMatching(/^the content of a promise in data was not stored.*await/),
    expect.stringMatching(/^the content of a Map or Set in data was not stored/),
  ]);
});

test("the index or key that forEach passes to a handler's send causes no warning", async () => {
  const { mails, warnings } = await setUp();
  await mails.send("first");
  const worker = mails.work(({ text }, { send }) => {
    if (text !== "first") return;
    for (const items of [["a"], new Set(["b"]), new Map([["key", "c"]])])
      items.forEach(js(send.bind(undefined, "mails")));
  });
  await expect.poll(() => worker.stats().completed).toBe(4);
  await worker.stop();
  expect(warnings).toEqual([]);
});

test("the index that map passes to publish causes no warning", async () => {
  const { client, warnings } = await setUp();
  const news = client.topic("news");
  await Promise.all(["a", "b"].map(js(news.publish.bind(news))));
  expect(warnings).toEqual([]);
});

test("the key that a Map's forEach passes to call causes no warning", async () => {
  const { mails, warnings } = await setUp();
  const worker = mails.work(() => "done");
  new Map([[7, "a"]]).forEach(js(mails.call.bind(mails)));
  await expect.poll(() => worker.stats().completed).toBe(1);
  await worker.stop();
  expect(warnings).toEqual([]);
});

test("fractional durations are rounded up", async () => {
  const { client, mails } = await setUp();
  const durations = { delayMs: 999.2, ttlMs: 0.5, keepResultMs: 60_000.5, maxDelayMs: 2_000.5 };
  const { messageId } = await mails.send({ body: "a", slot: "a", ...durations });
  const { messages } = await client.peekMessages("mails", { state: "delayed" });
  expect(messages).toMatchObject([{ remainingMs: 1_000 }]);
  expect(await mails.reschedule(messageId, { delayMs: 1_500.5 })).toBe("rescheduled");
  const { schedule } = await mails.putSchedule("tick", { everyMs: 60_000.5, message: "tick" });
  expect(schedule?.everyMs).toBe(60_001);
  await client.ensureQueue("other", { attributes: { retry: { initialMs: 10.5 }, delayMs: 0.5 } });
  expect((await client.describeQueue("other")).attributes).toMatchObject({
    retry: { initialMs: 11 },
    delayMs: 1,
  });
});

test("an invalid key is reported under that name", async () => {
  const { mails } = await setUp();
  await expect(mails.send(js({ data: 1, key: 7 }))).rejects.toThrow(/^key is 7; /);
});

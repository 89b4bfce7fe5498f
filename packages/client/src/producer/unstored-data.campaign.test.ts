/** Tests the natural mistakes with `send`: it stores what it was given or throws, and it accepts fractional durations. */
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import { POSITIVE, textsIn } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";
import { startTestCluster } from "../testing/index.ts";

async function setUp() {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("mails");
  await client.topic("news").subscribe("mails");
  onTestFinished(() => kq.stop());
  return { kq, client, mails: client.queue("mails") };
}

test("a send refuses every property that it would not store, and shows how to store it", async () => {
  const { client, mails } = await setUp();
  const mail = { recipient: "ada", subject: "Hello", body: "text" };
  const advice = "would not be stored: to store a value, put it into the message's data, as in";
  const typed = client.queue("mails", { schema: POSITIVE });
  const cases: [() => Promise<unknown>, string][] = [
    [
      () => mails.send(mail),
      `the properties recipient, subject of a message ${advice} { data: { recipient } }`,
    ],
    [() => mails.send(js({ body: "x", delay: 5 })), "did you mean delayMs?"],
    [() => mails.send(js({ body: "x", deduplicationId: "k" })), "to deduplicate messages, set key"],
    [() => mails.send(js({ body: "x", receiptHandle: "r" })), "the property receiptHandle"],
    [
      () => mails.send("welcome", js({ userId: 7 })),
      `of the second argument of send ${advice} { data: { userId } }`,
    ],
    [() => mails.send("resize", js(7)), `the number in the second argument of send ${advice}`],
    [() => mails.send("resize", js(new Map([[1, 2]]))), "its type is Map"],
    [() => mails.call(js({ data: 1, jobId: "a" })), "the property jobId"],
    [() => client.topic("news").publish("signup", js({ plan: "free" })), "the property plan"],
    [() => mails.send({ body: "x", data: 1 }), "either data or a body"],
    [() => typed.send(js({ body: "x", data: 1 })), "either data or a body"],
    [() => typed.send(js({ data: 1, type: "new" })), "the property type"],
    [() => mails.send({ body: "x", key: "k".repeat(129) }), "key is"],
    [() => mails.send(js({ body: "x", priority: 1 })), "priority is 1"],
    [() => mails.send(js({ body: "x", slot: 7 })), "slot is 7"],
    [() => mails.send({ body: "x", ttlMs: 0 }), "ttlMs is 0"],
    [() => mails.send({ body: "x", replace: false }), "replace applies only"],
    [() => mails.send(js({ body: "x", slot: "s", replace: 0 })), "replace is 0"],
    [() => mails.send({ body: "x", maxDelayMs: 5 }), "maxDelayMs applies only"],
    [() => mails.send(js({ body: "x", attributes: new Map([["a", "b"]]) })), "its type is Map"],
    [() => mails.send("😀".slice(0, 1)), "unpaired surrogate"],
    [() => mails.send({ body: "x", attributes: { a: "😀".slice(1) } }), "unpaired surrogate"],
    [() => mails.putSchedule("s", js({ everyMs: 1_000, message: mail })), "recipient"],
    [
      () => mails.putSchedule("s", js({ everyMs: 1_000, message: "x", isPaused: true })),
      "pauseSchedule",
    ],
    [
      () => mails.complete("r", js({ send: [{ queue: "mails", message: "x", to: "ada" }] })),
      "no option to",
    ],
    [() => mails.cancel(js({ slot: "s", running: true })), "no option running"],
    [() => mails.release(["r"], js({ error: {} })), "error is an object"],
  ];
  for (const [call, text] of cases) await expect(call()).rejects.toThrow(text);
  expect(await textsIn(client, "mails")).toEqual([]);
  expect((await mails.listSchedules()).schedules).toEqual([]);
});

test("an unknown property in a batch fails only its own entry", async () => {
  const { client, mails } = await setUp();
  const batch = js(["a", { jobName: "welcome", data: 7 }, { data: [Number.NaN] }, "b"]);
  const { failures } = await mails.sendBatch(batch, { failures: "return" });
  expect(failures).toMatchObject([{ index: 1 }, { index: 2 }]);
  expect(await textsIn(client, "mails")).toEqual(["a", "b"]);
});

test("the options of a message may be undefined, null or numbers as text", async () => {
  const { client, mails } = await setUp();
  await mails.send(js({ body: "a", data: null, attributes: null, unused: undefined }));
  await mails.send(
    js({ data: null, key: null, at: null, slot: null, delayMs: "0", ttlMs: "9000" }),
  );
  expect(await textsIn(client, "mails")).toEqual(["a", "null"]);
});

class Price {
  readonly #cents = 7;

  get cents(): number {
    return this.#cents;
  }
}

test("a send refuses data that JSON would lose, and names the property", async () => {
  const { client, mails } = await setUp();
  const lossy = [
    [new Set([1]), "an object of type Set"],
    [runInNewContext("new Map()"), "an object of type Map"],
    [new URLSearchParams("a=1"), "an object of type URLSearchParams"],
    [Promise.resolve(7), "a promise"],
    [Object.assign(new Error("no file"), { code: "ENOENT" }), "an Error"],
    [Number.NEGATIVE_INFINITY, "-Infinity"],
    [{ toJSON: () => Number.NaN }, "NaN"],
    [new Date("soon"), "an invalid date"],
    [new Price(), "an instance whose values are all behind getters"],
    [() => 7, "a function"],
  ];
  for (const [value, text] of lossy) {
    const sent = mails.send({ data: { order: { items: [1, value] } } });
    await expect(sent).rejects.toThrow(`order.items[1] is ${text}, which would be lost`);
  }
  await expect(mails.send({ data: new Set() })).rejects.toMatchObject({ code: "INVALID_MESSAGE" });
  expect(await textsIn(client, "mails")).toEqual([]);
});

test("data may have dates, undefined properties, class instances and toJSON", async () => {
  const { client, mails } = await setUp();
  class Order extends Price {
    id = 7;
  }
  const data = [
    new Date(0),
    { absent: undefined, none: null, empty: {} },
    new Order(),
    new (class {})(),
    Object.assign(new Set([1]), { toJSON: () => [1] }),
    Buffer.from("a"),
    Object.create(null),
    runInNewContext("({})"),
    Object(7),
  ];
  await mails.send({ data });
  expect(await textsIn(client, "mails")).toEqual([JSON.stringify(data)]);
});

test("a forwarded message keeps its attributes with their types and its group, and is stored once", async () => {
  const { client } = await setUp();
  await Promise.all(["a.fifo", "b.fifo", "c.fifo"].map((name) => client.createQueue(name)));
  const attributes = { kind: "new", count: { type: "Number", value: "7" } };
  await client.queue("a.fifo").send({ data: 7, attributes, groupId: "g", key: "k" });
  const received = await client.queue("a.fifo").receive();
  for (const target of [client.queue("b.fifo"), client.queue("c.fifo", { schema: POSITIVE })]) {
    await target.sendBatch(js(received));
    await target.sendBatch(js(received));
    expect(await target.receive()).toMatchObject([
      {
        data: 7,
        attributes: { kind: "new", count: "7" },
        typedAttributes: expect.arrayContaining([expect.objectContaining({ type: "Number" })]),
        groupId: "g",
        deduplicationId: `a.fifo/${received[0]?.id}`,
      },
    ]);
  }
});

test.each([
  ["a keyed job to its own queue", "jobs", "jobs", { key: "k" }],
  ["a keyed job through another queue and back", "jobs", "parked", { key: "k" }],
  ["a FIFO job without a key to its own queue", "jobs.fifo", "jobs.fifo", { groupId: "g" }],
  ["a job between queues with the longest names", "j".repeat(80), "p".repeat(80), { key: "k" }],
])("a handler that sends on %s loses nothing", async (_, home, via, options) => {
  const { kq, client } = await setUp();
  for (const name of [home, via]) await client.ensureQueue(name);
  let runs = 0;
  client.queue(home).work((message, { send }) => {
    if (++runs < 3) send(via, message);
  });
  if (via !== home) client.queue(via).work((message, { send }) => send(home, message));
  await client.queue(home).send({ body: "job", ...options });
  await kq.advance("1m");
  expect(runs).toBe(3);
});

test("equal bodies that are sent on to a FIFO queue which deduplicates by content are all stored", async () => {
  const { client, mails } = await setUp();
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: true } as const;
  await client.createQueue("next.fifo", { attributes: { fifo } });
  await mails.sendBatch(["a", "b"].map((key) => ({ body: "same", groupId: "g", key })));
  await client.queue("next.fifo").sendBatch(await mails.receive({ maxMessages: 2 }));
  expect(await textsIn(client, "next.fifo")).toEqual(["same", "same"]);
});

test("the index or key that map or forEach passes to a call that sends is accepted", async () => {
  const { client, mails } = await setUp();
  await mails.send("first");
  const worker = mails.work(({ text }, { send }) => {
    if (text !== "first") return;
    for (const items of [["a"], new Set(["b"]), new Map([["key", "c"]])])
      items.forEach(js(send.bind(undefined, "mails")));
  });
  const news = client.topic("news");
  await Promise.all(["a", "b"].map(js(news.publish.bind(news))));
  new Map([[7, "a"]]).forEach(js(mails.call.bind(mails)));
  await expect.poll(() => worker.stats().completed).toBe(7);
  await worker.stop();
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

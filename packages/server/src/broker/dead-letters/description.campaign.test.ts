/** Tests which messages are dead letters, whose they are, and which of them a name means. */
import { encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { bySource, DeadLetterBench } from "../../../test/dead-letter-bench.ts";
import { context, intercept, message } from "../../../test/partition-bench.ts";

const open = (): DeadLetterBench => new DeadLetterBench({ nodes: 1 });
const policy = (queue: string) => ({ deadLetter: { queue, maximumReceives: 1 } });

test("a shared, partitioned store is counted by source, whatever its messages claim", async () => {
  const bench = new DeadLetterBench();
  await bench.share("failed", ["alpha", "beta", "old"], 3);
  const attributes = [{ name: "DeadLetterSource", type: "String", value: encodeUtf8("alpha") }];
  await bench.send("failed", [message("live", { attributes })]);
  await bench.kill("alpha", ["a1", "a2", "a3"]);
  await bench.send("beta", [message("b1", { attributes })]);
  await bench.failAll("beta", "the subscribed queue alpha was full");
  await bench.kill("old", ["o1", "o2"]);
  await bench.call("deleteQueue", { queue: "old" });
  await bench.share("failed", ["old"], 3);

  const held = await bench.letters({ queue: "failed" });
  expect(held).toMatchObject({ count: 6, otherMessages: 1, selection: { store: "failed" } });
  expect(Object.entries(bySource(held))).toEqual([
    ["alpha", 3],
    ["deleted", 2],
    ["beta", 1],
  ]);
  expect(await bench.letters({ queue: "old" })).toMatchObject({ count: 0, otherMessages: 7 });
  const selection = await bench.select({ queue: "alpha" });
  expect(await bench.bodies({ selection, limit: 1 })).toEqual(["a1", "a2", "a3"]);
  expect(await bench.bodies({ selection, search: "A2" })).toContain("a2");
  expect(await bench.bodies({ queue: "alpha", state: "dead_letters" })).toEqual(["a1", "a2", "a3"]);

  const { messages } = await bench.call("peekMessages", { queue: "failed", state: "all" });
  const seen = messages.map((each) => [
    each.body.value,
    [each.isDeadLetter, each.deadLetterSource],
  ]);
  expect(Object.fromEntries(seen)).toMatchObject({
    live: [false, undefined],
    b1: [true, "beta"],
    o1: [true, undefined],
  });
  const found = await bench.call("findMessages", { text: "o1", queues: ["failed"] });
  expect(found.matches).toMatchObject([{ state: "dead", queue: "failed" }]);
  const { queues } = await bench.call("listQueueStats", { queues: ["alpha", "failed", "old"] });
  expect(queues).toMatchObject([
    { deadLetters: 3, heldDeadLetters: 0, hasExactDeadLetters: true },
    { deadLetters: 0, heldDeadLetters: 6, hasExactDeadLetters: true },
    { deadLetters: 0, heldDeadLetters: 0, hasExactDeadLetters: true },
  ]);
});

test.each([1, 3])(
  "a source ignores another's letter in a store with %i partitions",
  async (count) => {
    const bench = new DeadLetterBench({ nodes: count });
    await bench.share("failed", ["alpha", "beta"], count);
    const [messageId = ""] = await bench.kill("beta", ["b"]);
    const request = { queue: "alpha", messageId };
    const target = { case: "messageId", value: messageId } as const;
    const explanation = await bench.call("explainMessage", request);
    expect([explanation.reason, explanation.deadLetterQueue]).toEqual(["gone", undefined]);
    expect((await bench.call("retryMessage", request)).outcome).toBe("gone");
    expect((await bench.call("cancelMessage", { queue: "alpha", target })).outcome).toBe("gone");
    expect(await bench.call("explainMessage", { queue: "beta", messageId })).toMatchObject({
      reason: "dead_letter",
      deadLetterQueue: "failed",
    });
  },
);

test("a store that holds only the letters of a deleted source needs no worker", async () => {
  const bench = open();
  await bench.share("sh", ["s1"]);
  await bench.kill("s1", ["a", "b", "c"]);
  await bench.call("deleteQueue", { queue: "s1" });
  bench.cluster.advance(120_000);
  expect(bySource(await bench.letters({ queue: "sh" }))).toEqual({ deleted: 3 });
  const findings = async () =>
    (await bench.call("getQueueHealth", {})).findings.map(({ finding }) => finding);
  const letters = { what: "sh holds 3 dead letters", severity: "warning" };
  expect(await findings()).toMatchObject([letters]);
  await bench.send("sh", [message("live")]);
  expect(await findings()).toMatchObject([{ kind: "no_worker" }, letters]);
});

test.each([24, 25])("a store with %i chosen attempts means its own letters", async (attempts) => {
  const bench = open();
  await bench.call("createQueue", { queue: "slow", attributes: { jobs: { attempts } } });
  await bench.create("fast", policy("slow"));
  await bench.kill("fast", ["a"]);
  expect(await bench.letters({ queue: "slow" })).toMatchObject({
    selection: { store: "slow.dead", source: "slow" },
    count: 0,
  });
});

test("a store with the default attempts is ambiguous while it has its own letters", async () => {
  const bench = open();
  await bench.share("slow", ["fast"]);
  const ambiguous = (own: number, held: number) => ({
    code: "INVALID_ARGUMENT",
    message: expect.stringMatching(/--source slow.*--store slow/),
    details: { reason: "ambiguous-name", own, held },
  });
  expect(await bench.letters({ queue: "slow" })).toMatchObject({ selection: { store: "slow" } });
  await bench.kill("fast", ["a"]);
  const purge = { queue: "slow", isForPurge: true };
  await expect(bench.letters(purge)).rejects.toMatchObject(ambiguous(0, 1));
  await bench.failAll("slow");
  await bench.kill("fast", ["b", "c"]);
  await expect(bench.letters({ queue: "slow" })).rejects.toMatchObject(ambiguous(1, 2));
  expect(bySource(await bench.letters({ source: "slow" }))).toEqual({ slow: 1 });
  expect(bySource(await bench.letters({ store: "slow", isForPurge: true }))).toEqual({ fast: 2 });

  // Repeating the creation changes nothing, whereas setting the same number is a choice.
  const attributes = { jobs: { attempts: 25 } };
  await bench.call("createQueue", { queue: "slow", attributes });
  await expect(bench.letters({ queue: "slow" })).rejects.toMatchObject(ambiguous(1, 2));
  await bench.call("setQueueAttributes", { queue: "slow", attributes });
  expect(bySource(await bench.letters(purge))).toEqual({ slow: 1 });
  await bench.set("slow", { jobs: { attempts: 0 } });
  await expect(bench.letters({ queue: "slow" })).rejects.toMatchObject(ambiguous(1, 2));
});

test.each([
  [24, "slow.dead"],
  [25, "slow"],
])(
  "an older store with %i attempts and no record means the letters in %s",
  async (attempts, store) => {
    const bench = open();
    await bench.create("slow", { jobs: { attempts } });
    const forgotten = { attributes: {}, extra: { "kqueuey.attempts": "" } };
    await bench.run((api) => api.setQueueAttributes(context(), "slow", forgotten));
    await bench.create("fast", policy("slow"));
    expect((await bench.select({ queue: "slow" })).store).toBe(store);
  },
);

test("everything in a managed queue is its owner's, also after the owner has left it", async () => {
  const bench = open();
  await bench.call("createQueue", { queue: "jobs" });
  await bench.kill("jobs", ["failed"]);
  await bench.send("jobs.dead", [message("sent")]);
  for (const queue of ["jobs", "jobs.dead"]) {
    expect(await bench.letters({ queue, isForPurge: true })).toMatchObject({
      selection: { store: "jobs.dead", source: "jobs" },
      count: 2,
    });
  }
  await bench.create("named");
  await bench.set("jobs", policy("named"));
  expect(await bench.letters({ queue: "jobs" })).toMatchObject({
    count: 0,
    elsewhere: [{ store: "jobs.dead", source: "jobs", count: 2 }],
  });
  await bench.create("unlimited");
  expect((await bench.letters({ queue: "unlimited" })).selection).toBeUndefined();
});

test("a copy is a dead letter only where its subscription could not deliver it", async () => {
  const bench = open();
  await bench.createTopic("t");
  await bench.create("failed");
  await bench.subscribe("t", "raw", { deadLetterQueue: "failed" });
  await bench.subscribe("t", "wrapped", { deadLetterQueue: "failed", isRaw: false });
  await bench.publishEach("t", ["a"]);
  bench.awaitTransfers();
  expect(bySource(await bench.letters({ queue: "failed" }))).toEqual({ deleted: 2 });
  for (const queue of ["raw", "wrapped"]) await bench.create(queue);
  expect(bySource(await bench.letters({ queue: "failed" }))).toEqual({ raw: 1, wrapped: 1 });
  expect((await bench.letters({ queue: "raw" })).elsewhere).toMatchObject([{ count: 1 }]);

  expect(await bench.redrive(await bench.select({ queue: "failed" }))).toMatchObject({ moved: 2n });
  await bench.publishEach("t", ["b"]);
  bench.awaitTransfers();
  for (const store of ["raw", "wrapped"])
    expect(await bench.letters({ store })).toMatchObject({ count: 0, otherMessages: 2 });
});

test("no count is reported as exact while a leader cannot tell the sources", async () => {
  const bench = open();
  await bench.share("failed", ["alpha", "beta"]);
  await bench.kill("alpha", ["a"]);
  await bench.kill("beta", ["b"]);
  const selection = await bench.select({ queue: "alpha" });
  intercept(bench.cluster.node, (_, request) =>
    request.kind === "inspect" && /sources/i.test(request.query.kind)
      ? { kind: "inspected", result: { kind: "unsupported" } }
      : undefined,
  );
  const refusal = { code: "UNSUPPORTED" };
  await expect(bench.letters({ queue: "alpha" })).rejects.toMatchObject(refusal);
  await expect(bench.call("deleteDeadLetters", { selection })).rejects.toMatchObject(refusal);
  const [alpha, failed] = (await bench.call("listQueueStats", { queues: ["alpha", "failed"] }))
    .queues;
  expect(alpha).toMatchObject({ deadLetters: 2, hasExactDeadLetters: false });
  expect(failed?.heldDeadLetters).toBeUndefined();
  const { findings } = await bench.call("getQueueHealth", {});
  expect(findings).toMatchObject([{ finding: { what: "failed holds up to 2 dead letters" } }]);
});

test.each([
  {},
  { queue: "q", store: "q" },
  { queue: "q", onlyDeletedSources: true },
  { source: "q", store: "q", onlyDeletedSources: true },
])("the request %j is refused", async (request) => {
  await expect(open().letters(request)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

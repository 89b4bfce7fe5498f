/** Tests that a deletion or a redrive covers exactly the dead letters that its selection has counted. */
import { expect, test } from "vitest";
import { DeadLetterBench, type Selection } from "../../../test/dead-letter-bench.ts";
import { bodiesOf, FIFO, message, numbered } from "../../../test/partition-bench.ts";

const byId = (value = "") => ({ case: "messageId", value }) as const;

/** Counts three letters of alpha. Afterwards one of them is redriven and fails again, and a fourth arrives. */
async function countThenChange(partitions: number) {
  const bench = new DeadLetterBench({ nodes: partitions });
  await bench.share("failed", ["alpha", "beta"], partitions);
  const [live] = await bench.send("failed", [message("live")]);
  const [again = "", kept = ""] = await bench.kill("alpha", ["again", "a1", "a2"]);
  const [foreign = ""] = await bench.kill("beta", ["b"]);
  const selection = await bench.select({ queue: "alpha" });
  const retry = await bench.call("retryMessage", { selection, messageId: again });
  expect(retry.outcome).toBe("retried");
  bench.awaitTransfers();
  const [later = ""] = await bench.kill("alpha", ["later"]);
  return { bench, selection, ids: { again, later, foreign, kept, live: live?.messageId ?? "" } };
}

const UNSELECTED = ["again", "b", "later", "live"];

test.each([1, 3])("a deletion in %i partitions leaves what it has not counted", async (count) => {
  const { bench, selection } = await countThenChange(count);
  expect(await bench.bodies({ selection })).toEqual(["a1", "a2"]);
  const done = await bench.call("deleteDeadLetters", { selection });
  expect([done.deleted, done.left, done.nextAfter]).toEqual([2, [], undefined]);
  expect(await bench.stored("failed")).toEqual(UNSELECTED);
});

test.each([1, 3])("a redrive in %i partitions leaves what it has not counted", async (count) => {
  const { bench, selection } = await countThenChange(count);
  const task = { status: "completed", moved: 2n, left: [], scope: "source" };
  expect(await bench.redrive(selection)).toMatchObject(task);
  expect(await bench.stored("alpha")).toEqual(["a1", "a2"]);
  expect(await bench.stored("failed")).toEqual(UNSELECTED);
});

test.each([1, 3])(
  "a single letter in %i partitions is changed only if it was counted",
  async (count) => {
    const { bench, selection, ids } = await countThenChange(count);
    for (const name of ["again", "later", "foreign", "live"] as const) {
      const outcome = name === "live" ? "not_dead_letter" : "gone";
      const cancelled = await bench.call("cancelMessage", { selection, target: byId(ids[name]) });
      const retried = await bench.call("retryMessage", { selection, messageId: ids[name] });
      expect([name, cancelled.outcome, retried.outcome]).toEqual([name, outcome, outcome]);
    }
    const done = await bench.call("cancelMessage", { selection, target: byId(ids.kept) });
    expect(done.outcome).toBe("cancelled");
    expect(await bench.stored("failed")).toEqual(["a2", ...UNSELECTED]);
  },
);

/** Counts two letters of alpha, whose message group also has a live message, a letter of beta and a later letter. */
async function countInFifoStore(partitions: number) {
  const bench = new DeadLetterBench({ nodes: partitions });
  const deadLetter = { queue: "failed.fifo", maximumReceives: 1 };
  await bench.create("failed.fifo", { ...FIFO, partitions });
  for (const queue of ["alpha.fifo", "beta.fifo"])
    await bench.create(queue, { ...FIFO, partitions, deadLetter });
  const kill = async (queue: string, body: string): Promise<void> => {
    await bench.send(queue, [message(body, { groupId: "g" })]);
    await bench.failAll(queue);
  };
  await bench.send("failed.fifo", [message("live", { groupId: "g" })]);
  await kill("alpha.fifo", "a1");
  await kill("beta.fifo", "b");
  await kill("alpha.fifo", "a2");
  const selection = await bench.select({ queue: "alpha.fifo" });
  await kill("alpha.fifo", "later");
  return { bench, selection };
}

test.each([1, 3])("a redrive in %i FIFO partitions returns its letters in order", async (count) => {
  const { bench, selection } = await countInFifoStore(count);
  expect(await bench.redrive(selection)).toMatchObject({ status: "completed", moved: 2n });
  expect(bodiesOf(await bench.drain("alpha.fifo"))).toEqual(["a1", "a2"]);
  expect(bodiesOf(await bench.drain("failed.fifo"))).toEqual(["live", "b", "later"]);
});

test("a deletion in a FIFO store keeps the other messages of a group in order", async () => {
  const { bench, selection } = await countInFifoStore(1);
  expect(await bench.call("deleteDeadLetters", { selection })).toMatchObject({ deleted: 2 });
  expect(bodiesOf(await bench.drain("failed.fifo"))).toEqual(["live", "b", "later"]);
});

test("a deletion is bounded, continues at its cursor, and reports what it has left", async () => {
  const bench = new DeadLetterBench({ nodes: 1 });
  await bench.call("createQueue", { queue: "jobs" });
  for (const prefix of ["a", "b"])
    await bench.send(
      "jobs",
      numbered(prefix, 600).map((body) => message(body)),
    );
  await bench.failAll("jobs");
  const selection = await bench.select({ queue: "jobs" });
  await bench.receive("jobs.dead", { maxMessages: 3 });
  const first = await bench.call("deleteDeadLetters", { selection });
  expect(first).toMatchObject({ deleted: 997, left: [{ reason: "in_flight", count: 3n }] });
  const last = await bench.call("deleteDeadLetters", { selection, after: first.nextAfter ?? 0n });
  expect([last.deleted, last.left, last.nextAfter]).toEqual([200, [], undefined]);
  expect(await bench.stored("jobs.dead")).toHaveLength(3);
});

test("a selection survives a change of partitions, and ignores the new ones", async () => {
  const bench = new DeadLetterBench();
  await bench.share("failed", ["alpha"]);
  await bench.kill("alpha", ["a1", "a2"]);
  const selection = await bench.select({ queue: "alpha" });
  await bench.set("failed", { partitions: 3 });
  await bench.kill("alpha", ["later"]);
  expect((await bench.letters({ queue: "alpha" })).count).toBe(3);
  expect(await bench.redrive(selection)).toMatchObject({ status: "completed", moved: 2n });
  expect(await bench.stored("failed")).toEqual(["later"]);
});

test("a redrive returns all that it can, and a recreated source inherits nothing", async () => {
  const bench = new DeadLetterBench({ nodes: 1 });
  await bench.share("failed", ["alpha", "old"]);
  await bench.send("failed", [message("live")]);
  await bench.kill("old", ["o"]);
  await bench.kill("alpha", ["a"]);
  const selection = await bench.select({ queue: "failed" });
  await bench.call("deleteQueue", { queue: "old" });
  await bench.share("failed", ["old"]);
  expect(await bench.redrive(selection)).toMatchObject({
    status: "completed",
    moved: 1n,
    left: [{ reason: "source_deleted", count: 1n }],
    scope: "all",
  });
  expect([await bench.stored("alpha"), await bench.stored("old")]).toEqual([["a"], []]);

  const orphans = await bench.select({ store: "failed", onlyDeletedSources: true });
  await bench.failAll("alpha");
  await bench.call("deleteQueue", { queue: "alpha" });
  expect(await bench.redrive(orphans, "old")).toMatchObject({ scope: "deleted_sources" });
  expect([await bench.stored("old"), await bench.stored("failed")]).toEqual([["o"], ["a", "live"]]);
});

test("a selection does not reach a recreated store", async () => {
  const bench = new DeadLetterBench({ nodes: 1 });
  await bench.call("createQueue", { queue: "jobs" });
  await bench.kill("jobs", ["old"]);
  const selection = await bench.select({ queue: "jobs" });
  await bench.call("deleteQueue", { queue: "jobs" });
  await bench.call("createQueue", { queue: "jobs" });
  await bench.kill("jobs", ["new"]);
  for (const method of ["deleteDeadLetters", "startMoveTask", "peekMessages"] as const)
    await expect(bench.call(method, { selection })).rejects.toMatchObject({
      code: "QUEUE_NOT_FOUND",
    });
  expect(await bench.stored("jobs.dead")).toEqual(["new"]);
});

/** A queue and its subscription name one store, which gets the copies that are too large for the queue. */
async function withOversizedCopies(options: { readonly pinnedLevel?: number } = {}) {
  const bench = new DeadLetterBench({ nodes: 1, ...options });
  await bench.share("failed", ["small"]);
  await bench.set("small", { maximumMessageBytes: 1_024 });
  await bench.createTopic("t");
  await bench.subscribe("t", "small", { deadLetterQueue: "failed" });
  await bench.publishEach("t", numbered("x".repeat(2_000), 3));
  bench.awaitTransfers();
  await bench.set("small", { maximumMessageBytes: 4_096 });
  const selection = await bench.select({ queue: "small" });
  const { messages } = await bench.call("peekMessages", { selection });
  expect(messages.map(({ deadLetterSource }) => deadLetterSource)).toEqual(Array(3).fill("small"));
  return { bench, selection, messages };
}

test("the copies of a subscription are redriven one by one", async () => {
  const { bench, selection, messages } = await withOversizedCopies();
  for (const { messageId, sequence } of messages) {
    const { outcome } = await bench.call("retryMessage", { selection, messageId, sequence });
    expect(outcome).toBe("retried");
  }
  expect(await bench.letters({ store: "small" })).toMatchObject({ count: 0, otherMessages: 3 });
});

test("at level 10, copies are redriven only by a task", async () => {
  const { bench, selection, messages } = await withOversizedCopies({ pinnedLevel: 10 });
  const single = bench.call("retryMessage", { selection, messageId: messages[0]?.messageId ?? "" });
  await expect(single).rejects.toMatchObject({ code: "UNSUPPORTED" });
  expect(await bench.redrive(selection)).toMatchObject({ status: "completed", moved: 3n });
});

test("at level 10, a redrive starts only if it would move exactly its selection", async () => {
  const bench = new DeadLetterBench({ nodes: 1, pinnedLevel: 10 });
  const expectRefusal = (selection: Selection, code: string, destination?: string) =>
    expect(bench.redrive(selection, destination)).rejects.toMatchObject({ code });
  await bench.share("failed", ["alpha", "beta", "old"]);
  await bench.kill("alpha", ["a1"]);
  const [early, whole] = [
    await bench.select({ queue: "alpha" }),
    await bench.select({ store: "failed" }),
  ];
  await bench.kill("beta", ["b"]);
  await expectRefusal(whole, "UNSAFE");
  await bench.kill("alpha", ["a2"]);
  await expectRefusal(early, "UNSAFE");
  await bench.kill("old", ["o"]);
  await bench.call("deleteQueue", { queue: "old" });
  await expectRefusal(await bench.select({ store: "failed" }), "UNSUPPORTED");
  const orphans = await bench.select({ store: "failed", onlyDeletedSources: true });
  await expectRefusal(orphans, "UNSUPPORTED", "beta");
  expect((await bench.call("deleteDeadLetters", { selection: orphans })).deleted).toBe(1);

  const current = await bench.select({ queue: "alpha" });
  await bench.send("failed", [message("live")]);
  await expectRefusal(await bench.select({ store: "failed" }), "UNSUPPORTED", "beta");
  expect(await bench.redrive(current)).toMatchObject({ status: "completed", moved: 2n });
  expect(await bench.stored("failed")).toEqual(["b", "live"]);
});

test("a queue that is its own store has no dead letters to delete", async () => {
  const bench = new DeadLetterBench({ nodes: 1 });
  await bench.create("loop", { deadLetter: { queue: "loop", maximumReceives: 1 } });
  const [job] = await bench.send("loop", [message("job")]);
  await bench.receive("loop", { visibilityTimeoutMs: 1_000 });
  bench.cluster.advance(2_000);
  await bench.receive("loop");
  const selection = await bench.select({ queue: "loop" });
  expect((await bench.call("deleteDeadLetters", { selection })).deleted).toBe(0);
  await expect(bench.letters({ source: "loop", isForPurge: true })).rejects.toThrow(
    /live messages/,
  );
  const single = await bench.call("cancelMessage", { selection, target: byId(job?.messageId) });
  expect(single.outcome).toBe("not_dead_letter");
});

test("a selection that was altered, or that is combined with a queue, is refused", async () => {
  const bench = new DeadLetterBench({ nodes: 1 });
  await bench.share("failed", ["alpha", "beta"]);
  await bench.kill("alpha", ["a"]);
  const selection = await bench.select({ queue: "alpha" });
  const refusal = { code: "INVALID_ARGUMENT" };
  for (const change of [
    { token: "" },
    { token: selection.token.slice(0, -4) },
    { source: "beta" },
  ]) {
    const altered = bench.call("deleteDeadLetters", { selection: { ...selection, ...change } });
    await expect(altered).rejects.toMatchObject(refusal);
  }
  await expect(bench.call("deleteDeadLetters", {})).rejects.toMatchObject(refusal);
  for (const method of ["peekMessages", "startMoveTask", "retryMessage"] as const)
    await expect(bench.call(method, { queue: "failed", selection })).rejects.toMatchObject(refusal);
  expect(await bench.stored("failed")).toEqual(["a"]);
});

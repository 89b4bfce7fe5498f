/** Tests how slots and keys survive imports and move tasks, through every node of a cluster. */
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message, numbered } from "../../../test/partition-bench.ts";

const SLOT = { job: { slot: "s" } };

/** Moves the first `limit` messages, and returns their outcomes. */
async function move(bench: JobBench, from: string, to: string, limit = 10): Promise<string[]> {
  const outcomes: string[] = [];
  for (let cursor: string | undefined = ""; cursor !== undefined && outcomes.length < limit;) {
    const query: { after: string; limit: number } = { after: cursor, limit };
    const page = await bench.run((broker) => broker.exportMessages(context(), from, query));
    const imports = page.messages.map(({ messageId, deduplicationId, order, message: sent }) => ({
      importId: messageId,
      order,
      message: { ...sent, ...(deduplicationId !== undefined && { deduplicationId }) },
    }));
    const results = await bench.run((broker) => broker.importMessages(context(), to, imports));
    const handles = page.messages.flatMap(({ handle }, at) =>
      results[at]?.outcome === "conflict" ? [] : handle,
    );
    await bench.run((broker) => broker.removeMessages(context(), from, handles));
    outcomes.push(...results.map(({ outcome }) => outcome));
    cursor = page.nextAfter;
  }
  return outcomes;
}

describe.each([1, 3])("imports into a queue with %i partitions", (partitions) => {
  test("only a provably newer message takes a slot, and only a provably older one is dropped", async () => {
    const bench = new JobBench();
    await bench.createWithDeadLetters({ partitions });
    await bench.create("other");
    for (const body of ["1", "2", "3"]) await bench.deadLetter("q", body, SLOT);
    expect(await move(bench, "dead", "other", 1)).toEqual(["stored"]);
    expect(await move(bench, "dead", "q", 1)).toEqual(["stored"]);
    bench.failOver("q");
    expect(await move(bench, "dead", "q")).toEqual(["stored"]);
    expect(await move(bench, "other", "q")).toEqual(["superseded"]);
    await bench.sendOne("other", "unrelated", SLOT);
    expect(await move(bench, "other", "q")).toEqual(["conflict"]);
    expect([await bench.texts("q"), await bench.texts("other")]).toEqual([["3"], ["unrelated"]]);
  });

  test("an import id deduplicates until its message is cancelled", async () => {
    const bench = new JobBench({ nodes: 1 });
    await bench.create("q", { partitions });
    const imports = [
      { importId: "i", message: message("a", SLOT), order: { source: 1, sequence: 1 } },
    ];
    const repeat = async () =>
      (await bench.run((broker) => broker.importMessages(context(), "q", imports)))[0]?.outcome;
    expect([await repeat(), await repeat()]).toEqual(["stored", "duplicate"]);
    await bench.run((broker) => broker.cancelMessage(context(), "q", { key: "i" }));
    expect(await repeat()).toBe("stored");
  });

  test("a job that moves away and back twice can be cancelled by its key", async () => {
    const bench = new JobBench({ nodes: 1 });
    await bench.create("a", { partitions });
    await bench.create("b");
    await bench.sendOne("a", "job", { deduplicationId: "k" });
    for (let round = 0; round < 2; round++) {
      expect([await move(bench, "a", "b"), await move(bench, "b", "a")].flat()).toEqual([
        "stored",
        "stored",
      ]);
      for (let period = 0; period < 2; period++) {
        bench.cluster.advance(61_000);
        await bench.texts("b");
      }
    }
    expect(await bench.run((broker) => broker.cancelMessage(context(), "a", { key: "k" }))).toBe(
      "cancelled",
    );
  });
});

test.each([1, 3])(
  "on %i nodes, a move task leaves a message whose slot has one of unknown age",
  async (nodes) => {
    const bench = new JobBench({ nodes });
    await bench.createWithDeadLetters();
    await bench.create("other");
    await bench.sendOne("other", "old", SLOT);
    await bench.retry("q", await bench.deadLetter("q", "new", SLOT));
    const runTask = async () => {
      await bench.run((broker) => broker.startMoveTask(context(), "other", { destination: "q" }));
      bench.cluster.advance(3_000);
      return (await bench.run((broker) => broker.listMoveTasks(context(), "other")))[0];
    };
    expect(await runTask()).toMatchObject({ status: "completed", moved: 0, skipped: 1 });
    expect(await bench.texts("q")).toEqual(["new"]);
    expect(await runTask()).toMatchObject({ status: "completed", moved: 1 });
    await bench.sendOne("other", "newest", SLOT);
    expect(await runTask()).toMatchObject({ status: "completed", moved: 1 });
    expect(await bench.texts("q")).toEqual(["newest"]);
  },
);

test.for([
  { nodes: 1, partitions: 1, deadLetters: false },
  { nodes: 1, partitions: 1, deadLetters: true },
  { nodes: 3, partitions: 3, deadLetters: false },
  { nodes: 3, partitions: 3, deadLetters: true },
])("a redrive skips each conflict once and moves the other messages: %o", async (options) => {
  const { nodes, partitions, deadLetters } = options;
  const bench = new JobBench({ nodes });
  await bench.createWithDeadLetters();
  await bench.create("other", { partitions });
  const taken = ["s0", "s2", "s5"];
  for (const slot of numbered("s", 6)) await bench.deadLetter("q", slot, { job: { slot } });
  for (const slot of taken) await bench.sendOne("other", "kept", { job: { slot } });
  const task = { destination: "other", messagesPerSecond: 4, ...(deadLetters && { source: "q" }) };
  await bench.run((broker) => broker.startMoveTask(context(), "dead", task));
  bench.cluster.advance(1_000);
  if (nodes > 1) bench.failOver("dead");
  bench.cluster.advance(5_000);
  for (let node = 0; node < nodes; node++)
    expect(await bench.run((broker) => broker.listMoveTasks(context(), "dead"))).toMatchObject([
      { status: "completed", moved: 3, skipped: 3, toMove: 6 },
    ]);
  expect((await bench.texts("dead")).toSorted()).toEqual(taken);
  expect((await bench.texts("other")).toSorted().join(" ")).toBe("kept kept kept s1 s3 s4");
});

test("the export lock changes only if it has the expected token", async () => {
  const bench = new JobBench();
  await bench.create("q");
  const swap = (expected: string, token: string) =>
    bench.run((broker) => broker.lockExport(context(), "q", { expected, token }));
  expect([
    await swap("", "a"),
    await swap("", "b"),
    await swap("a", "c"),
    await swap("a", ""),
    await swap("c", ""),
    await swap("", "b"),
  ]).toEqual(["a", "a", "c", "c", "", "b"]);
});

/** Tests how the long polls of a partitioned queue are woken, counted, limited and ended. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { context, intercept, message, PartitionBench } from "../../../test/partition-bench.ts";
import { type MemoryNode, testEngineConfig } from "../../testing/memory-node.ts";
import { CallAborter } from "../call-signal.ts";

const STATS = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 10 };

/** Starts a long poll, and resolves with its number of messages or its error. */
function poll({ broker }: MemoryNode, queue: string, signal = new CallAborter()): Promise<unknown> {
  return broker.receive({ ...context(), signal }, queue, { maxMessages: 1, waitMs: 20_000 }).then(
    ({ count }) => count,
    (error: unknown) => error,
  );
}

async function pass({ cluster }: PartitionBench, ms: number): Promise<void> {
  await setImmediate();
  cluster.advance(ms);
}

/** Records for each receive that a node sends to a partition whether it is local or forwarded. */
function recordReceives({ cluster }: PartitionBench): readonly string[] {
  const receives: string[] = [];
  for (const node of cluster.nodes) {
    intercept(node, (group, { kind }) => {
      const replica = node.engine.replica(group);
      if (kind === "receive" && replica !== undefined)
        receives.push(replica.isLeader ? "local" : "forwarded");
      return undefined;
    });
  }
  return receives;
}

/** Creates a queue with three partitions, and lets one long poll wait for it at each node. */
async function withPollAtEachNode(): Promise<{ bench: PartitionBench; polls: Promise<unknown>[] }> {
  const bench = new PartitionBench();
  await bench.create("q", { partitions: 3 });
  const polls = bench.cluster.nodes.map((node) => poll(node, "q"));
  await pass(bench, 300);
  return { bench, polls };
}

test.each([0, 1_000])(
  "a message with a delay of %i ms wakes only the long poll at its partition's leader",
  async (delayMs) => {
    const { bench, polls } = await withPollAtEachNode();
    const receives = recordReceives(bench);
    await bench.send("q", [message("a", { delayMs })]);
    expect(await bench.finish(Promise.race(polls))).toBe(1);
    await pass(bench, 100);
    expect(receives).toEqual(["local"]);
  },
);

test("a long poll at a partition's leader shares the log entry of the send that wakes it", async () => {
  const { bench, polls } = await withPollAtEachNode();
  const countEntries = (): number =>
    bench
      .partitionsOf("q")
      .reduce(
        (sum, { group }) => sum + (bench.cluster.node.engine.replica(group)?.raft.lastIndex ?? 0),
        0,
      );
  const before = countEntries();
  await bench.sendEach("q", ["a"]);
  expect(await bench.finish(Promise.race(polls))).toBe(1);
  await pass(bench, 10);
  expect(countEntries() - before).toBe(1);
});

test.each([0, 1_000])(
  "the messages with a delay of %i ms that the leader's long poll leaves wake those at the other nodes",
  async (delayMs) => {
    const { bench, polls } = await withPollAtEachNode();
    await bench.send(
      "q",
      ["a", "b", "c"].map((body) => message(body, { delayMs })),
    );
    await pass(bench, delayMs + 100);
    expect(bench.cluster.nodes.map(({ engine }) => engine.partitions.waitingPolls)).toEqual([
      0, 0, 0,
    ]);
    expect(await bench.finish(Promise.all(polls))).toEqual([1, 1, 1]);
  },
);

test.each([0, 1_000])(
  "a message with a delay of %i ms wakes another node if the long poll at its partition's leader was cancelled",
  async (delayMs) => {
    const bench = new PartitionBench();
    await bench.create("q", { partitions: 2 });
    const leads = ({ engine }: MemoryNode): boolean =>
      bench.partitionsOf("q").some(({ group }) => engine.replica(group)?.isLeader === true);
    const { nodes } = bench.cluster;
    const cancelled = new CallAborter();
    const polls = nodes.map((node) => poll(node, "q", leads(node) ? cancelled : undefined));
    await pass(bench, 300);
    cancelled.abort();
    await bench.send("q", [message("a", { delayMs })]);
    await pass(bench, delayMs + 100);
    expect(nodes.map(({ engine }) => engine.partitions.waitingPolls)).toEqual([0, 0, 0]);
    expect(await bench.finish(Promise.all(polls))).toContain(1);
  },
);

test("the statistics count each waiting receive once, until it is served, cancelled or ended by a shutdown", async () => {
  const bench = new PartitionBench();
  const { cluster } = bench;
  await bench.create("q", { partitions: 4 });
  const expectWaiting = async (receivesWaiting: number): Promise<void> => {
    await pass(bench, 300);
    expect(await bench.run((broker) => broker.listQueueStats(context(), STATS))).toMatchObject({
      queues: [{ receivesWaiting }],
      total: { receivesWaiting },
    });
    expect(cluster.nodes.reduce((sum, { waiting }) => sum + waiting, 0)).toBe(receivesWaiting);
  };
  const polls = cluster.nodes.map((node) => poll(node, "q"));
  await expectWaiting(3);
  const signal = new CallAborter();
  void poll(cluster.node, "q", signal);
  await expectWaiting(4);
  signal.abort();
  await expectWaiting(3);
  await bench.sendEach("q", ["a"]);
  await expectWaiting(2);
  for (const { engine } of cluster.nodes) engine.stepDown("loop-delay");
  await pass(bench, 3_000);
  await expectWaiting(2);
  for (const { engine } of cluster.nodes) engine.endPolls();
  await expectWaiting(0);
  expect((await Promise.all(polls)).toSorted()).toEqual([0, 0, 1]);
});

test("all queues share the node's limit of waiting receives, which rejects only those that would wait", async () => {
  const bench = new PartitionBench({ nodes: 1 });
  const { cluster } = bench;
  const { node } = cluster;
  await bench.create("plain");
  for (const queue of ["q", "stocked"]) await bench.create(queue, { partitions: 2 });
  await bench.sendEach("stocked", ["a"]);
  cluster.crash(node);
  cluster.restart(node, { limits: { ...testEngineConfig(1, 1).limits, waitingPollsMax: 2 } });
  cluster.advanceUntil("the node serves calls", () => cluster.isServing);
  const polls = [poll(node, "plain"), poll(node, "q")];
  await pass(bench, 100);
  for (const queue of ["plain", "q"])
    expect(await bench.finish(poll(node, queue))).toMatchObject({ code: "THROTTLED" });
  expect(await bench.receive("q")).toEqual([]);
  expect(await bench.finish(poll(node, "stocked"))).toBe(1);
  node.endPolls();
  await pass(bench, 10);
  expect(node.waiting).toBe(0);
  expect(await Promise.all(polls)).toEqual([0, 0]);
});

/** Tests the history of queue statistics in whole clusters. */
import { expect, test, vi } from "vitest";
import { context, message, numbered, PartitionBench } from "../../../test/partition-bench.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import type { QueueSample } from "../inspect-api.ts";

const INTERVAL_MS = 30_000;

function historyOf(
  bench: PartitionBench,
  queue: string,
  node?: MemoryNode,
): Promise<readonly QueueSample[]> {
  return bench.run((broker) => broker.getQueueHistory(context(), queue), node);
}

/** Converts the rates of a history back to a number of messages. */
function countOf(samples: readonly QueueSample[], rate: keyof QueueSample): number {
  return Math.round(samples.reduce((sum, sample) => sum + sample[rate], 0) * (INTERVAL_MS / 1_000));
}

test("a burst between two samples is in the history, which ends now and covers an hour", async () => {
  const bench = new PartitionBench({ nodes: 1 });
  await bench.create("q");
  bench.cluster.advance(2 * 3_600_000);
  await bench.send(
    "q",
    numbered("m", 9).map((body) => message(body)),
  );
  await bench.receive("q", { maxMessages: 3, visibilityTimeoutMs: 1_000 });
  bench.cluster.advance(2_000);
  await bench.drain("q");
  bench.cluster.advance(2 * INTERVAL_MS);
  const samples = await historyOf(bench, "q");
  const rates = [
    "sentPerSecond",
    "receivedPerSecond",
    "deletedPerSecond",
    "failedPerSecond",
  ] as const;
  expect(rates.map((rate) => countOf(samples, rate))).toEqual([9, 12, 9, 3]);
  expect(samples.every(({ available }) => available === 0)).toBe(true);
  const [first = 0, last = 0] = [samples[0]?.atMs, samples.at(-1)?.atMs];
  expect(last - first).toBe(3_600_000);
  expect(bench.cluster.nowMs() - last).toBeGreaterThanOrEqual(0);
  expect(bench.cluster.nowMs() - last).toBeLessThan(INTERVAL_MS);
  expect(await historyOf(bench, "")).toEqual(samples);
});

test("every node of five adds up all partitions and groups, also after a node has crashed", async () => {
  const bench = new PartitionBench({ nodes: 5 });
  const { cluster } = bench;
  await bench.create("q", { partitions: 5 });
  await bench.create("other");
  cluster.advance(INTERVAL_MS);
  await bench.sendEach("q", numbered("m", 30));
  await bench.sendEach("other", numbered("m", 6));
  cluster.advance(INTERVAL_MS);
  cluster.crash(cluster.leaderOf(1));
  cluster.advanceUntil("all groups have a leader", () => cluster.isServing);
  for (const node of cluster.nodes.filter(({ isUp }) => isUp)) {
    const [queue, all] = [await historyOf(bench, "q", node), await historyOf(bench, "", node)];
    expect([countOf(queue, "sentPerSecond"), queue.at(-1)?.available]).toEqual([30, 30]);
    expect([countOf(all, "sentPerSecond"), all.at(-1)?.available]).toEqual([36, 36]);
  }
});

test("sampling makes no engine call and sets no timer", async () => {
  const { cluster } = new PartitionBench({ nodes: 1 });
  const call = vi.spyOn(cluster.node.engine, "call");
  cluster.advance(10 * INTERVAL_MS);
  expect(call).not.toHaveBeenCalled();
  expect(cluster.time.nextMs).toBeUndefined();
  expect(await cluster.broker.getQueueHistory(context(), "")).toHaveLength(10);
});

test("a recreated queue does not inherit the history, and a deleted one is not found", async () => {
  const bench = new PartitionBench({ nodes: 1 });
  await bench.create("q");
  await bench.sendEach("q", ["a"]);
  bench.cluster.advance(INTERVAL_MS);
  expect(await historyOf(bench, "q")).toMatchObject([{ available: 1 }]);
  await bench.run((broker) => broker.deleteQueue(context(), "q"));
  await expect(historyOf(bench, "q")).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
  await bench.create("q");
  expect(await historyOf(bench, "q")).toMatchObject([{ available: 0 }]);
});

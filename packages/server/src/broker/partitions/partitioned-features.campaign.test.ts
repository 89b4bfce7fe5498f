/** Tests partitions together with administration, backups and recovery, mostly while earlier generations drain. */
import { must } from "@kqueuey/base";
import { MOVES_RUNNING_MAX } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import {
  bodiesOf,
  context,
  FIFO,
  intercept,
  message,
  numbered,
  PartitionBench,
} from "../../../test/partition-bench.ts";
import { recoverGroup } from "../../api/admin/recover-group.ts";
import { backUp, restoreCluster } from "../../backup/testing/group-backups.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import { CallAborter } from "../call-signal.ts";
import { runningMoveSources } from "../inspect/queue-stats.ts";

const SIZES = [1, 3, 2];
const BODIES = SIZES.flatMap((size) => numbered(`of ${size}: `, 6));

/** Creates the queue `q` with messages in three generations, and returns the ids of `BODIES`. */
async function fill(bench: PartitionBench): Promise<readonly string[]> {
  const ids: string[] = [];
  await bench.create("q");
  for (const partitions of SIZES) {
    await bench.set("q", { partitions });
    ids.push(...(await bench.sendEach("q", numbered(`of ${partitions}: `, 6))));
  }
  return ids;
}

async function drained(bench: PartitionBench, queue = "q"): Promise<readonly string[]> {
  return bodiesOf(await bench.drain(queue)).toSorted();
}

describe("while earlier generations drain", () => {
  test("peek, explain, tags, policies, pause and purge cover all of them", async () => {
    const bench = new PartitionBench();
    const ids = await fill(bench);
    for (const state of ["all", "next", "ready"] as const) {
      const query = { state, after: 0, limit: 100, bodyBytes: 100 };
      const { messages } = await bench.run((broker) => broker.peekMessages(context(), "q", query));
      expect(bodiesOf(messages).toSorted()).toEqual(BODIES.toSorted());
    }
    const texts = { extra: { Policy: "{}" }, tags: { team: "a" } };
    await bench.run((broker) =>
      broker.setQueueAttributes(context(), "q", { attributes: {}, ...texts }),
    );
    await bench.run((broker) => broker.pauseQueue(context(), "q", true));
    await bench.set("q", { partitions: 4 });
    await bench.sendEach("q", ["newest"]);
    expect(await bench.describe("q")).toMatchObject({ ...texts, available: BODIES.length + 1 });
    expect(await bench.drain("q")).toEqual([]);
    for (const id of ids) {
      const explained = await bench.run((broker) => broker.explainMessage(context(), "q", id));
      expect(explained.reason).toBe("paused");
    }
    await bench.run((broker) => broker.purgeQueue(context(), "q"));
    await bench.run((broker) => broker.pauseQueue(context(), "q", false));
    await bench.sendEach("q", ["after the purge"]);
    bench.awaitRetirement("q");
    expect(await drained(bench)).toEqual(["after the purge"]);
  });

  test("a deleted queue leaves no partition behind, and its successor shares nothing with it", async () => {
    const bench = new PartitionBench();
    await fill(bench);
    const held = await bench.receive("q", { maxMessages: 1 });
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    bench.cluster.advance(200);
    const replicas = bench.cluster.nodes.flatMap(({ engine }) => [...engine.replicas()]);
    expect(replicas.flatMap(({ machine }) => machine.stats())).toEqual([]);
    await bench.create("q", { partitions: 2 });
    await bench.sendEach("q", ["new"]);
    expect(await bench.acknowledge("q", held)).toEqual(["RECEIPT_INVALID"]);
    expect(await drained(bench)).toEqual(["new"]);
  });

  test("their messages are dead-lettered and redriven, also after they have been removed", async () => {
    const bench = new PartitionBench();
    await fill(bench);
    await bench.create("dead");
    await bench.set("q", { deadLetter: { queue: "dead", maximumReceives: 1 } });
    while ((await bench.describe("q")).available > 0)
      await bench.receive("q", { visibilityTimeoutMs: 0 });
    bench.awaitRetirement("q");
    await bench.run((broker) => broker.startMoveTask(context(), "dead", { messagesPerSecond: 5 }));
    await bench.set("dead", { partitions: 2 });
    await bench.set("q", { partitions: 5 });
    const second = bench.run((broker) => broker.startMoveTask(context(), "dead", {}));
    await expect(second).rejects.toMatchObject({ code: "TASK_RUNNING" });
    bench.awaitTransfers();
    expect(await bench.run((broker) => broker.listMoveTasks(context(), "dead"))).toMatchObject([
      { status: "completed", moved: BODIES.length },
    ]);
    expect(await drained(bench)).toEqual(BODIES.toSorted());
  });

  test("a change of the partitions is accepted again once the oldest has been removed", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    await fill(bench);
    await bench.set("q", { partitions: 4 });
    const fifth = bench.set("q", { partitions: 5, delayMs: 1_000 });
    await expect(fifth).rejects.toMatchObject({ code: "LIMIT_REACHED" });
    expect((await bench.describe("q")).attributes).toMatchObject({ partitions: 4, delayMs: 0 });
    await bench.drain("q");
    bench.awaitRetirement("q");
    await bench.set("q", { partitions: 5 });
  });
});

test("an invalid number of partitions is rejected at once and changes nothing", async () => {
  const bench = new PartitionBench({ nodes: 1 });
  await bench.create("q", { partitions: 2 });
  const before = await bench.describe("q");
  const sinceMs = bench.cluster.nowMs();
  for (const partitions of [0, -1, 1.5, 65, 258, Number.NaN, Number.POSITIVE_INFINITY]) {
    const error = { code: "INVALID_ATTRIBUTE", details: { attribute: "partitions" } };
    await expect(bench.set("q", { partitions, delayMs: 1_000 })).rejects.toMatchObject(error);
    await expect(bench.create("other", { partitions })).rejects.toMatchObject(error);
  }
  expect(bench.cluster.nowMs()).toBe(sinceMs);
  expect(await bench.describe("q")).toEqual(before);
  await expect(bench.describe("other")).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
});

describe("the limit of running move tasks", () => {
  test("counts a queue with 64 partitions on one node once", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    const queues = numbered("q", Math.floor(MOVES_RUNNING_MAX / 64) + 1);
    const keyed = numbered("k", 100).map((key) => message(key, { deduplicationId: key }));
    await bench.create("target", { partitions: 64 });
    for (const queue of queues) {
      await bench.create(queue, { partitions: 64 });
      await bench.send(queue, keyed);
      const options = { destination: "target", messagesPerSecond: 25 };
      await bench.run((broker) => broker.startMoveTask(context(), queue, options));
    }
    const running = runningMoveSources(bench.cluster.node.engine, "target", new CallAborter());
    expect(await bench.finish(running)).toEqual([queues]);
    bench.awaitTransfers();
    expect(await bench.drain("target")).toHaveLength(keyed.length * queues.length);
  });

  test("is shared between access keys in each group separately", async () => {
    const bench = new PartitionBench({ nodes: 2 });
    await bench.create("q", { partitions: 2 });
    for (const queue of ["a", "b"]) {
      await bench.create(queue);
      await bench.sendEach(queue, BODIES);
      const options = { destination: "q", messagesPerSecond: 1 };
      await bench.run((broker) => broker.startMoveTask(context(), queue, options));
    }
    const running = runningMoveSources(bench.cluster.node.engine, "q", new CallAborter());
    expect((await bench.finish(running)).toSorted()).toEqual([["a"], ["b"]]);
  });
});

test("a change of partitions that a backup interrupts completes after the restore, with message groups in order", async () => {
  const bench = new PartitionBench();
  const groups = numbered("g", 6);
  const send = (to: PartitionBench, body: string) =>
    to.send(
      "q.fifo",
      groups.map((groupId) => message(body, { groupId })),
    );
  await bench.create("q.fifo", FIFO);
  await send(bench, "0");
  await bench.set("q.fifo", { partitions: 4 });
  await bench.acknowledge("q.fifo", await bench.receive("q.fifo", { maxMessages: 3 }));
  await send(bench, "1");
  const { leader } = bench.cluster;
  const fault = intercept(leader, (group, { kind }) =>
    group !== 0 && kind === "command" ? "held" : undefined,
  );
  const change = { attributes: { partitions: 2 }, extra: {} };
  void leader.broker.setQueueAttributes(context(), "q.fifo", change);
  await bench.describe("q.fifo");
  bench.cluster.advance(200);
  fault.end();
  expect(bench.stagesOf("q.fifo")).toContain("creating");
  const file = await backUp(bench.cluster);
  const copy = new PartitionBench(
    await restoreCluster(file, { nodes: 1, startMs: bench.cluster.nowMs() + 60_000 }),
  );
  await copy.set("q.fifo", { partitions: 2 });
  expect((await send(copy, "1")).every(({ duplicate }) => duplicate)).toBe(true);
  const early = await copy.receive("q.fifo");
  await copy.acknowledge("q.fifo", early);
  await send(copy, "2");
  const received = [...early, ...(await copy.drain("q.fifo"))];
  expect(received).toHaveLength(3 * groups.length - 3);
  for (const group of groups) {
    const own = received.filter(({ groupId }) => groupId === group);
    expect(bodiesOf(own)).toEqual(["0", "1", "2"].slice(-own.length));
    const tokens = own.map(({ fencingToken }) => fencingToken);
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
  }
});

describe("recovering a group that holds partitions", () => {
  /** Returns a cluster of five nodes with three replicas per group. */
  function start(): PartitionBench {
    const bench = new PartitionBench({ nodes: 5, requestTimeoutMs: 5_000 });
    const { cluster } = bench;
    cluster.leader.engine.configurePlanner({ replicas: 3 }, () => undefined);
    cluster.advanceUntil("every group has three replicas", () => {
      const { engine } = cluster.leader;
      const isPlaced = engine.layout?.groups.every(
        ({ nodes, leaving }) => nodes.length === 3 && leaving.length === 0,
      );
      return isPlaced === true && engine.plan()?.running.length === 0;
    });
    cluster.leader.engine.configurePlanner({ isStopped: true }, () => undefined);
    cluster.advance(1_000);
    return bench;
  }

  /** Runs `missed` without one replica of a group, loses the other two, and recovers each group without a quorum. */
  async function recoverAfter(
    bench: PartitionBench,
    group: number,
    missed: () => Promise<void>,
  ): Promise<void> {
    const { cluster } = bench;
    const placements = must(cluster.leader.engine.layout, "a layout").groups;
    const holders = must(
      placements.find(({ id }) => id === group),
      "the group",
    ).nodes;
    const [survivor, ...lost] = holders.map(
      (id): MemoryNode => must(cluster.nodes[id - 1], "a node"),
    );
    cluster.advance(200);
    cluster.crash(must(survivor, "a replica"));
    cluster.advance(3_000);
    await missed();
    for (const node of lost) cluster.crash(node);
    cluster.restart(must(survivor, "a replica"));
    cluster.advance(8_000);
    for (const { id, nodes } of placements) {
      const [from, other] = nodes.filter((node) => cluster.nodes[node - 1]?.isUp);
      if (other === undefined)
        await bench.finish(
          recoverGroup(cluster.leader.engine, { group: id, from: must(from, "a survivor") }),
        );
    }
    cluster.advanceUntil("every group has a leader", () => cluster.isServing);
  }

  test("a survivor that missed a change of partitions keeps its messages, and gets the new partition", async () => {
    const bench = start();
    await bench.create("q", { partitions: 5 });
    await bench.sendEach("q", BODIES);
    await recoverAfter(bench, 1, () => bench.set("q", { partitions: 6 }));
    const later = numbered("later", 24);
    await bench.sendEach("q", later);
    expect(await drained(bench)).toEqual([...BODIES, ...later].toSorted());
    bench.awaitRetirement("q");
    expect(bench.stagesOf("q")).toHaveLength(6);
  });

  test("a survivor that missed the removal of a queue's first partition still sends dead letters to that queue", async () => {
    const bench = start();
    // With one queue in each group, the next queue joins its dead-letter queue.
    for (const queue of ["dead", ...numbered("other", 4)]) await bench.create(queue);
    await bench.create("q", { deadLetter: { queue: "dead", maximumReceives: 1 } });
    const { raftGroup = 0 } = await bench.describe("q");
    expect((await bench.describe("dead")).raftGroup).toBe(raftGroup);
    await recoverAfter(bench, raftGroup, async () => {
      await bench.set("dead", { partitions: 2 });
      bench.awaitRetirement("dead");
    });
    await bench.sendEach("q", ["fails"]);
    await bench.receive("q", { visibilityTimeoutMs: 0 });
    expect(bodiesOf(await bench.receive("dead", { waitMs: 2_000 }))).toEqual(["fails"]);
  });
});

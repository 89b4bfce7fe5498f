/** Tests changing the number of partitions of a queue that is in use. */
import { setImmediate } from "node:timers/promises";
import { must } from "@kqueuey/base";
import { COMMAND, queueIdOf } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { describe, expect, test, vi } from "vitest";
import { BEFORE_GROUPS, migrate, receiveOld } from "../../../test/old-data.ts";
import {
  bodiesOf,
  context,
  FIFO,
  intercept,
  message,
  numbered,
  PartitionBench,
  WINDOWS,
} from "../../../test/partition-bench.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import type { ReceivedMessage } from "../broker.ts";

const BODIES = numbered("m", 12);

describe("changing the partitions", () => {
  test("keeps messages, receipts and retries, and removes the old partitions once they have drained", async () => {
    const bench = new PartitionBench();
    await bench.create("q");
    const ids = await bench.sendEach("q", BODIES);
    const held = await bench.receive("q", { maxMessages: 2 });
    await bench.set("q", { partitions: 4 });
    const later = await bench.sendEach("q", numbered("later", 12));
    await bench.set("q", { partitions: 2 });
    expect(await bench.sendEach("q", [...BODIES, ...numbered("later", 12)])).toEqual([
      ...ids,
      ...later,
    ]);
    const { partitions = [], ...counts } = await bench.describe("q");
    expect(counts).toMatchObject({ available: 22, inFlight: 2, attributes: { partitions: 2 } });
    expect(partitions.filter(({ isDraining }) => !isDraining)).toHaveLength(2);
    expect(await bench.drain("q")).toHaveLength(22);
    bench.cluster.advance(WINDOWS.retryMs + 2_000);
    expect(bench.stagesOf("q")).toEqual(["quiet", "open", "open"]);
    expect(await bench.acknowledge("q", held)).toEqual(["effective", "effective"]);
    bench.awaitRetirement("q");
    expect(await bench.acknowledge("q", held)).toEqual(["gone", "gone"]);
  });

  test("keeps an empty partition for as long as its deduplication keys count", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    await bench.create("q");
    const keyed = [message("a", { deduplicationId: "key" })];
    const [first] = await bench.send("q", keyed);
    await bench.drain("q");
    await bench.set("q", { partitions: 3 });
    bench.cluster.advance(WINDOWS.keyMs - 2_000);
    expect(await bench.send("q", keyed)).toEqual([{ ...first, duplicate: true }]);
    bench.awaitRetirement("q");
    expect(await bench.drain("q")).toEqual([]);
  });

  test("lets a long poll that began earlier deliver from the queue's former location before its seal", async () => {
    const bench = new PartitionBench();
    const { cluster } = bench;
    await bench.create("q");
    const { broker } = cluster.leader;
    const waiting = broker.receive(context(), "q", { maxMessages: 1, waitMs: 20_000 });
    intercept(cluster.leader, (_, request) =>
      request.kind === "command" && request.command[0] === COMMAND.syncQueue ? "held" : undefined,
    );
    const change = { attributes: { partitions: 2 }, extra: {} };
    broker.setQueueAttributes(context(), "q", change).catch(() => undefined);
    await setImmediate();
    cluster.advance(500);
    expect(bench.stagesOf("q")).toEqual(["open", "creating", "creating"]);
    await bench.sendEach("q", ["a"]);
    const delivery = await bench.finish(waiting);
    expect(bodiesOf(delivery.messages)).toEqual(["a"]);
    expect(delivery.stillFresh()).toBe(true);
    expect(await bench.acknowledge("q", delivery.messages)).toEqual(["effective"]);
  });

  test("releases a long poll that waits at the queue's former location", async () => {
    const bench = new PartitionBench();
    await bench.create("q");
    const waiting = bench.cluster.node.broker.receive(context(), "q", {
      maxMessages: 1,
      waitMs: 20_000,
    });
    bench.cluster.advance(200);
    await bench.set("q", { partitions: 4 });
    await bench.sendEach("q", ["a"]);
    expect(bodiesOf((await bench.finish(waiting)).messages)).toEqual(["a"]);
  });

  test("keeps every FIFO message group in order, with growing sequence numbers and tokens", async () => {
    const bench = new PartitionBench();
    await bench.create("q.fifo", { fifo: { ...FIFO.fifo, deduplicationScope: "queue" } });
    await expect(bench.set("q.fifo", { partitions: 8 })).rejects.toMatchObject({
      code: "INVALID_ATTRIBUTE",
    });
    const groups = numbered("g", 6);
    const received: ReceivedMessage[] = [];
    const rounds = 12;
    for (let round = 0; round < rounds; round++) {
      if (round === 3) await bench.set("q.fifo", { partitions: 8, ...FIFO });
      if (round === 7) await bench.set("q.fifo", { partitions: 2 });
      const batch = groups.map((groupId) => message(`${groupId} ${round}`, { groupId }));
      const sent = await bench.send("q.fifo", batch, `round ${round}`);
      const again = await bench.send("q.fifo", batch, `round ${round} again`);
      expect(again).toEqual(sent.map((result) => ({ ...result, duplicate: true })));
      // Some message groups become empty and move on, while the others stay behind.
      for (let turn = 0; turn < 3; turn++) {
        const some = await bench.receive("q.fifo", { maxMessages: 2 });
        received.push(...some);
        await bench.acknowledge("q.fifo", some.length > 0 ? some : received.slice(0, 1));
      }
    }
    received.push(...(await bench.drain("q.fifo")));
    for (const group of groups) {
      const own = received.filter(({ groupId }) => groupId === group);
      expect(bodiesOf(own)).toEqual(numbered(`${group} `, rounds));
      const numbers = own.map(({ sequenceNumber }) => sequenceNumber);
      expect(numbers).toEqual(numbers.toSorted());
      const tokens = own.map(({ fencingToken }) => fencingToken);
      expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
    }
    bench.awaitRetirement("q.fifo");
  });

  test("a FIFO message does not overtake a leased one in a sealed partition, and other groups go on", async () => {
    const bench = new PartitionBench();
    await bench.create("q.fifo", FIFO);
    await bench.send("q.fifo", [message("a1", { groupId: "a" }), message("b1", { groupId: "b" })]);
    await bench.receive("q.fifo", { maxMessages: 1, visibilityTimeoutMs: 3_000 });
    await bench.drain("q.fifo");
    await bench.set("q.fifo", { partitions: 4 });
    const batch = ["a2", "b1", "b2"].map((body) => message(body, { groupId: body.slice(0, 1) }));
    const results = await bench.send("q.fifo", batch);
    expect(results.map(({ duplicate }) => duplicate)).toEqual([undefined, true, undefined]);
    expect(bodiesOf(await bench.drain("q.fifo"))).toEqual(["b2"]);
    expect(bodiesOf(await bench.receive("q.fifo", { waitMs: 10_000 }))).toEqual(["a1", "a2"]);
  });

  test("a sealed partition deduplicates new messages per message group, and still knows the earlier ones", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    await bench.create("q.fifo", { fifo: { ...FIFO.fifo, deduplicationScope: "queue" } });
    const duplicates = async (...pairs: (readonly [string, string])[]) => {
      const batch = pairs.map(([groupId, body]) => message(body, { groupId }));
      return (await bench.send("q.fifo", batch)).map(({ duplicate }) => duplicate === true);
    };
    await duplicates(["a", "first"], ["b", "second"]);
    await bench.set("q.fifo", { partitions: 2, ...FIFO });
    expect(await duplicates(["a", "first"], ["a", "same"])).toEqual([true, false]);
    expect(await duplicates(["b", "same"], ["a", "same"])).toEqual([false, true]);
    expect((await bench.describe("q.fifo")).partitions?.[0]).toMatchObject({ available: 4 });
  });

  test("a backlog in the oldest generation does not starve the other draining one", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    await bench.create("q");
    await bench.send(
      "q",
      numbered("old", 50).map((body) => message(body)),
    );
    await bench.set("q", { partitions: 2 });
    await bench.sendEach("q", BODIES);
    await bench.set("q", { partitions: 3 });
    for (const id of numbered("receive", 6)) await bench.receive("q", { maxMessages: 1 }, id);
    const { partitions = [] } = await bench.describe("q");
    const served = partitions.filter(({ inFlight }) => inFlight > 0);
    expect(new Set(served.map(({ generation }) => generation))).toEqual(new Set([0, 1]));
  });

  test("nodes with different lists of partitions read the same attributes during a change", async () => {
    const bench = new PartitionBench();
    const { cluster } = bench;
    await bench.create("q", { partitions: 2, delayMs: 0 });
    const stale = cluster.follower;
    const { machine } = must(stale.engine.replica(METADATA_GROUP), "group 0");
    cluster.advance(200);
    const entry = must(machine.findQueue("q"), "the queue");
    const old = bench.partitionsOf("q").map(({ queueId }) => queueId);
    // The old partitions miss their seal, and with it the change that follows.
    intercept(cluster.leader, (_, request) =>
      request.kind === "command" &&
      request.command[0] === COMMAND.syncQueue &&
      old.includes(queueIdOf(request.command))
        ? "held"
        : undefined,
    );
    vi.spyOn(machine, "catalogueEntry").mockReturnValue(entry);
    for (const attributes of [{ partitions: 3 }, { delayMs: 7_000 }]) {
      void cluster.leader.broker.setQueueAttributes(context(), "q", { attributes, extra: {} });
      await setImmediate();
      cluster.advance(500);
    }
    expect(bench.stagesOf("q")).toEqual(["sealing", "sealing", "open", "open", "open"]);
    const delayAt = async (node: MemoryNode) =>
      (await bench.run((broker) => broker.describeQueue(context(), "q"), node)).attributes.delayMs;
    expect([await delayAt(cluster.leader), await delayAt(stale)]).toEqual([0, 0]);
  });

  test("dead letters follow a dead-letter queue that leaves the group of its source", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    await bench.create("dead");
    await bench.create("q", { deadLetter: { queue: "dead", maximumReceives: 1 } });
    await bench.set("dead", { partitions: 2 });
    for (const body of ["while it is sealed", "after it is removed"]) {
      await bench.sendEach("q", [body]);
      await bench.receive("q", { visibilityTimeoutMs: 0 });
      bench.awaitTransfers();
      expect(bodiesOf(await bench.drain("dead"))).toEqual([body]);
      bench.awaitRetirement("dead");
    }
  });

  test("is refused while three earlier generations are draining", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    await bench.create("q");
    for (const partitions of [2, 3, 4]) {
      await bench.sendEach("q", [`before ${partitions}`]);
      await bench.set("q", { partitions });
    }
    await bench.sendEach("q", ["last"]);
    await expect(bench.set("q", { partitions: 5 })).rejects.toMatchObject({
      code: "LIMIT_REACHED",
    });
    await bench.set("q", { partitions: 4 });
    expect(await bench.drain("q")).toHaveLength(4);
  });

  test.each(["q", "q.fifo"])("is not blocked by the history of %s, and keeps it", async (name) => {
    const bench = new PartitionBench({ nodes: 1 });
    const isFifo = name !== "q";
    await bench.create(name, { jobs: { historyMs: 86_400_000 }, ...(isFifo && FIFO) });
    for (const partitions of [2, 3, 4, 5, 1]) {
      const body = `before-${partitions}`;
      await bench.send(name, [
        message(body, isFifo ? { groupId: "g", deduplicationId: body } : {}),
      ]);
      await bench.set(name, { partitions });
      expect(await bench.drain(name)).toHaveLength(1);
      bench.cluster.advance(WINDOWS.retryMs + 3_000);
    }
    await bench.set(name, { jobs: { maxMessages: 5, limit: { inFlight: 1 } } });
    const page = await bench.run((broker) =>
      broker.peekMessages(context(), name, {
        state: "finished",
        after: 0,
        limit: 10,
        bodyBytes: 0,
      }),
    );
    expect(page.messages).toHaveLength(5);
  });

  test("is not blocked by long delays, which the refusal of a maximum length names", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    await bench.create("q");
    for (const partitions of [2, 3, 4, 5, 1]) {
      await bench.send("q", [message("later", { delayMs: 900_000 })]);
      await bench.set("q", { partitions });
      bench.cluster.advance(WINDOWS.retryMs + 3_000);
    }
    const limited = bench.set("q", { jobs: { maxMessages: 5 } });
    await expect(limited).rejects.toThrow("delayed messages (5 now)");
  });

  test("moves a paused queue of a migrated cluster out of group 0", async () => {
    const bench = new PartitionBench(BEFORE_GROUPS);
    const { cluster } = bench;
    await bench.create("q");
    const ids = await bench.sendEach("q", BODIES);
    const held = [await receiveOld(bench, "q")];
    await bench.run((broker) => broker.pauseQueue(context(), "q", true));
    migrate(cluster);
    await bench.set("q", { partitions: 1 });
    expect(await bench.sendEach("q", BODIES)).toEqual(ids);
    await bench.sendEach("q", ["new"]);
    const { partitions = [], pausedAtMs } = await bench.describe("q");
    expect(partitions).toMatchObject([
      { raftGroup: 0, available: 11, inFlight: 1 },
      { available: 1 },
    ]);
    expect(pausedAtMs).toBeDefined();
    expect(await bench.drain("q")).toEqual([]);
    await bench.run((broker) => broker.pauseQueue(context(), "q", false));
    cluster.advance(200);
    expect(await bench.drain("q")).toHaveLength(BODIES.length);
    expect(await bench.acknowledge("q", held)).toEqual(["effective"]);
    bench.awaitRetirement("q");
    expect(must((await bench.describe("q")).partitions, "partitions")).toMatchObject([
      { generation: 1 },
    ]);
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    await bench.create("q");
  });
});

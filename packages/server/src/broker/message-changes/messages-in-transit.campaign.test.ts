/** Tests that the next call sees the messages that a call has sent to a queue in another Raft group. */
import { monotonic, nodeId } from "@kqueuey/base";
import { COMMAND } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { bodiesOf, context, FIFO, intercept, message } from "../../../test/partition-bench.ts";
import { Exposition } from "../../observe/metrics/exposition.ts";
import { addLedQueueMetrics } from "../../observe/metrics/queue-metrics.ts";
import type { NewMessage, ReceivedMessage } from "../broker.ts";

/** A cluster in which each delivery between groups takes much longer than a call. */
class TransitBench extends JobBench {
  constructor() {
    super();
    for (const { engine } of this.cluster.nodes) {
      const call = engine.call.bind(engine);
      engine.call = (group, request, done) => {
        if (request.kind !== "command" || request.command[0] !== COMMAND.deliver)
          return call(group, request, done);
        this.cluster.time.after(100, () => call(group, request, done));
        return 0;
      };
    }
  }

  /** Makes all deliveries fail, and returns the function that ends the outage. */
  failDeliveries(): () => void {
    const failure = { kind: "failed", code: "UNAVAILABLE", message: "no quorum" } as const;
    const spies = this.cluster.nodes.map((node) =>
      intercept(node, (_, request) =>
        request.kind === "command" && request.command[0] === COMMAND.deliver ? failure : undefined,
      ),
    );
    return () => {
      for (const spy of spies) spy.end();
    };
  }

  /** Returns all nodes' series about messages in transit. */
  async scrape(): Promise<readonly string[]> {
    const exposition = new Exposition();
    for (const { engine } of this.cluster.nodes) {
      const sources = { engine, monotonicMs: () => monotonic(this.cluster.time.nowMs) };
      await addLedQueueMetrics(exposition, sources, { queuesMax: 0, names: new Set() });
    }
    return (
      exposition
        .bytes()
        .toString()
        .match(/^kqueuey_queue_in_transit.*/gm) ?? []
    );
  }

  async lease(leaseMs?: number): Promise<ReceivedMessage> {
    await this.sendOne("q", "m");
    return this.receiveOne("q", leaseMs);
  }

  /** Sends a follow-up message from `q`, and returns how long that took in virtual time. */
  async followUp(queue: string, sent: NewMessage): Promise<number> {
    const leased = await this.lease();
    const startMs = this.cluster.time.nowMs;
    await this.complete("q", leased, { messages: [{ queue, message: sent }] });
    return this.cluster.time.nowMs - startMs;
  }

  /** Leaves `q.fifo` with an exhausted first message, which the next receive dead-letters. */
  async exhaustFifo(bodies: readonly string[]): Promise<void> {
    await this.create("dead.fifo", FIFO);
    await this.create("q.fifo", {
      deadLetter: { queue: "dead.fifo", maximumReceives: 1 },
      ...FIFO,
    });
    for (const body of bodies) await this.sendOne("q.fifo", body, { groupId: "g" });
    await this.release("q.fifo", await this.receiveOne("q.fifo"));
  }
}

async function setUp(): Promise<TransitBench> {
  const bench = new TransitBench();
  await bench.createWithDeadLetters();
  expect(bench.groupOf("q")).not.toBe(bench.groupOf("dead"));
  return bench;
}

describe("while the target is available", () => {
  test.each([1, 3])(
    "a later send does not overtake a follow-up message in %i partitions",
    async (partitions) => {
      const bench = await setUp();
      await bench.create("t.fifo", { partitions, ...FIFO });
      await bench.followUp("t.fifo", message("old", { groupId: "g" }));
      await bench.sendOne("t.fifo", "new", { groupId: "g" });
      expect(await bench.texts("t.fifo")).toEqual(["old", "new"]);
    },
  );

  test("a follow-up message is deduplicated against a send from before a change of partitions", async () => {
    const bench = await setUp();
    const ids = { groupId: "g", deduplicationId: "d" };
    await bench.create("t.fifo", { partitions: 2, ...FIFO });
    await bench.sendOne("t.fifo", "original", ids);
    await bench.complete("t.fifo", await bench.receiveOne("t.fifo"), { messages: [] });
    await bench.set("t.fifo", { partitions: 3 });
    await bench.followUp("t.fifo", message("duplicate", ids));
    await bench.followUp("t.fifo", message("other", { ...ids, deduplicationId: "e" }));
    expect(await bench.texts("t.fifo")).toEqual(["other"]);
  });

  test("a dead letter can be received at once, whichever call shows that it has left", async () => {
    const bench = await setUp();
    const expire = async (): Promise<string> => {
      const { messageId } = await bench.lease(1_000);
      bench.cluster.advanceUntil("the lease expires", () => {
        const { engine } = bench.cluster.leaderOf(bench.groupOf("q"));
        return engine.replica(bench.groupOf("q"))?.machine.transfers.isIdle === false;
      });
      return messageId;
    };
    const calls: Record<string, () => Promise<unknown>> = {
      release: async () => bench.release("q", await bench.lease()),
      fail: async () => bench.release("q", await bench.lease(), { isFinal: true }),
      extend: async () => {
        const { receiptHandle } = await bench.lease();
        const entries = [{ receiptHandle, visibilityTimeoutMs: 0 }];
        await bench.run((broker) => broker.extend(context(), "q", entries));
      },
      "receive without a lease": () => bench.lease(0),
      "empty receive": () => expire().then(() => bench.receive("q")),
      describe: () => expire().then(() => bench.describe("q")),
      peek: () => expire().then(() => bench.peek("q")),
      result: async () => bench.result("q", await expire()),
    };
    for (const [name, call] of Object.entries(calls)) {
      await call();
      expect([name, await bench.texts("dead")]).toEqual([name, ["m"]]);
    }
  });

  test.each([[[]], [["b"]]])(
    "a FIFO receive that returns %j has delivered its dead letter",
    async (rest) => {
      const bench = new TransitBench();
      await bench.exhaustFifo(["a", ...rest]);
      expect(bodiesOf(await bench.receive("q.fifo"))).toEqual(rest);
      expect(await bench.texts("dead.fifo")).toEqual(["a"]);
    },
  );

  test("a retried dead letter can be received at once", async () => {
    const bench = await setUp();
    await bench.retry("dead", await bench.deadLetter("q", "m"));
    expect(await bench.texts("q")).toEqual(["m"]);
  });

  test("a waiting acknowledgement waits again at the next leader", async () => {
    const bench = await setUp();
    const { receiptHandle } = await bench.lease();
    const leader = bench.cluster.leaderOf(bench.groupOf("q"));
    const recover = bench.failDeliveries();
    const messages = [{ queue: "dead", message: message("next") }];
    const completed = leader.broker.complete(context(), "q", { receiptHandle, messages });
    await bench.finish(new Promise<void>((resolve) => bench.cluster.time.after(50, resolve)));
    const replica = leader.engine.replica(bench.groupOf("q"));
    const term = replica?.role.term;
    replica?.raft.transferLeadership(nodeId((replica.role.leader % 3) + 1));
    bench.cluster.advanceUntil("the term ends", () => replica?.role.term !== term);
    recover();
    await bench.finish(completed);
    expect(await bench.texts("dead")).toEqual(["next"]);
  });
});

describe("while the target is unavailable", () => {
  test("only the first call waits, and calls wait for their messages again after the outage", async () => {
    const bench = await setUp();
    const recover = bench.failDeliveries();
    expect(await bench.followUp("dead", message("a"))).toBeCloseTo(2_000, -3);
    expect(await bench.followUp("dead", message("b"))).toBeLessThan(50);
    recover();
    bench.settle();
    await bench.followUp("dead", message("c"));
    expect(await bench.texts("dead")).toEqual(["a", "b", "c"]);
  });

  test.each([1, 3])(
    "every node describes the messages in transit from %i partitions until they arrive",
    async (partitions) => {
      const bench = new TransitBench();
      await bench.createWithDeadLetters({ partitions }, { partitions });
      const recover = bench.failDeliveries();
      for (const body of ["a", "b"]) await bench.followUp("dead", message(body));
      for (const node of bench.cluster.nodes) {
        const { inTransit } = await bench.run(
          (broker) => broker.describeQueue(context(), "q"),
          node,
        );
        expect(inTransit?.count).toBe(2);
        expect(inTransit?.oldestAgeMs).toBeGreaterThanOrEqual(1_900);
      }
      recover();
      bench.settle();
      expect(await bench.describe("q")).not.toHaveProperty("inTransit");
    },
  );

  test("messages survive the purge and deletion of a partitioned source, whose name is free at once", async () => {
    const bench = new TransitBench();
    await bench.createWithDeadLetters({ partitions: 3 }, { partitions: 2 });
    const recover = bench.failDeliveries();
    await bench.release("q", await bench.lease());
    await bench.followUp("dead", message("a"));
    await bench.run((broker) => broker.purgeQueue(context(), "q"));
    await bench.followUp("dead", message("b"));
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    await bench.create("q");
    recover();
    bench.settle();
    expect((await bench.texts("dead")).toSorted()).toEqual(["a", "b", "m"]);
    expect(await bench.texts("q")).toEqual([]);
  });

  test("the metrics report the messages of a deleted source until they arrive", async () => {
    const bench = await setUp();
    const recover = bench.failDeliveries();
    await bench.followUp("dead", message("a"));
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    expect(await bench.scrape()).toEqual([
      'kqueuey_queue_in_transit_messages{queue="q"} 1',
      expect.stringContaining('kqueuey_queue_in_transit_oldest_seconds{queue="q"} 2'),
    ]);
    recover();
    bench.settle();
    expect(await bench.scrape()).toEqual([]);
  });

  test("a receive waits for only a quarter of its lease", async () => {
    const bench = new TransitBench();
    await bench.exhaustFifo(["a", "b"]);
    bench.failDeliveries();
    const startMs = bench.cluster.time.nowMs;
    await bench.receiveOne("q.fifo", 1_000);
    expect(bench.cluster.time.nowMs - startMs).toBeCloseTo(275, -2);
  });
});

/** Tests dead letters and move tasks between queues in different Raft groups, on a cluster whose leaders crash. */
import { decodeUtf8, encodeUtf8, type GroupId, must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker, MoveTask, ReceivedMessage } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";

const call = { principal: "tester", signal: new CallAborter() };
const BODIES = Array.from({ length: 20 }, (_, i) => `message ${i}`);

/** A cluster with the FIFO queues `jobs.fifo`, its dead-letter queue `dead.fifo`, and `other.fifo`, in three groups. */
class Bench {
  readonly cluster = new MemoryCluster({
    nodes: 4,
    placement: { deadAfterMs: 5_000, handOverAfterMs: 30_000 },
  });

  async createQueues(): Promise<void> {
    const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
    const names = ["jobs.fifo", "dead.fifo", "other.fifo"];
    for (const name of names) {
      const options = { attributes: { fifo }, extra: {}, tags: {} };
      await this.run((broker) => broker.createQueue(call, name, options));
    }
    const attributes = { deadLetter: { queue: "dead.fifo", maximumReceives: 1 } };
    await this.run((broker) =>
      broker.setQueueAttributes(call, "jobs.fifo", { attributes, extra: {} }),
    );
    expect(new Set(names.map((name) => this.groupOf(name))).size).toBe(3);
  }

  /** Calls the broker of a running node, and advances time until the call completes. */
  async run<T>(start: (broker: Broker) => Promise<T>): Promise<T> {
    const result = start(this.#node.broker);
    const ended = result.then(
      () => true,
      () => true,
    );
    const turn = (): Promise<boolean> => new Promise((resolve) => setImmediate(resolve, false));
    while (!(await Promise.race([ended, turn()]))) this.cluster.advance(10);
    return result;
  }

  groupOf(name: string): GroupId {
    return must(this.#node.engine.replica(METADATA_GROUP)?.machine.findQueue(name), "a queue")
      .group;
  }

  async send(queue: string): Promise<void> {
    const attributes = [{ name: "kind", type: "String", value: encodeUtf8("job") }];
    const messages = BODIES.map((text) => {
      return { body: encodeUtf8(text), attributes, groupId: "a", deduplicationId: text.slice(8) };
    });
    await this.run((broker) => broker.send(call, queue, messages));
  }

  async receive(queue: string): Promise<readonly ReceivedMessage[]> {
    const options = { maxMessages: 100, visibilityTimeoutMs: 0 };
    const delivery = await this.run((broker) => broker.receive(call, queue, options));
    delivery.written();
    return delivery.messages;
  }

  /** Crashes the leader of a queue's group, runs `meanwhile`, restarts the node and waits until it has caught up. */
  async crashLeader(name: string, meanwhile: () => unknown): Promise<void> {
    const { cluster } = this;
    const node = cluster.leaderOf(this.groupOf(name));
    cluster.crash(node);
    await meanwhile();
    cluster.restart(node);
    cluster.advanceUntil("the node is ready", () => node.engine.unreadyReason() === undefined);
  }

  waitForTransfers(): void {
    const replicas = () =>
      this.cluster.nodes.filter(({ isUp }) => isUp).flatMap(({ engine }) => [...engine.replicas()]);
    this.cluster.advanceUntil("all transfers have ended", () =>
      replicas().every(
        ({ machine }) => machine.transfers.isIdle && machine.runningMoveSources().length === 0,
      ),
    );
  }

  async lastTask(queue: string): Promise<MoveTask | undefined> {
    return (await this.run((broker) => broker.listMoveTasks(call, queue)))[0];
  }

  get #node(): MemoryCluster["node"] {
    return must(
      this.cluster.nodes.find(({ isUp }) => isUp),
      "a running node",
    );
  }
}

function contentOf(messages: readonly ReceivedMessage[]): unknown {
  return messages.map(({ messageId, body, attributes, groupId, sentAtMs }) => {
    const texts = attributes.map(({ name, value }) => [name, decodeUtf8(value)]);
    return { messageId, body: decodeUtf8(body), texts, groupId, sentAtMs };
  });
}

test("dead letters reach another group and return to their source exactly once and in order, while leaders crash", async () => {
  const bench = new Bench();
  await bench.createQueues();
  await bench.send("jobs.fifo");
  const sent = await bench.receive("jobs.fifo");
  expect(sent.map(({ body }) => decodeUtf8(body))).toEqual(BODIES);
  // The second receive finds the messages exhausted, while their target has no leader.
  await bench.crashLeader("dead.fifo", () => bench.receive("jobs.fifo"));
  await bench.crashLeader("jobs.fifo", () => bench.cluster.advance(50));
  bench.waitForTransfers();
  const dead = await bench.receive("dead.fifo");
  expect(contentOf(dead)).toEqual(contentOf(sent));
  expect(dead[0]).toMatchObject({ receiveCount: 2, deadLetterSource: "jobs.fifo" });

  await bench.run((broker) => broker.startMoveTask(call, "dead.fifo", { messagesPerSecond: 5 }));
  for (const name of ["jobs.fifo", "dead.fifo", "jobs.fifo", "dead.fifo"]) {
    await bench.crashLeader(name, () => bench.cluster.advance(300));
  }
  bench.waitForTransfers();
  expect(await bench.lastTask("dead.fifo")).toMatchObject({ status: "completed", moved: 20 });
  expect(await bench.receive("dead.fifo")).toEqual([]);
  const returned = await bench.receive("jobs.fifo");
  expect(contentOf(returned)).toEqual(contentOf(sent));
  expect(returned[0]).toMatchObject({ receiveCount: 1, deadLetterSource: undefined });
});

test("a task whose destination in another group is deleted fails, names it, and leaves the other messages", async () => {
  const bench = new Bench();
  await bench.createQueues();
  await bench.send("dead.fifo");
  const options = { destination: "other.fifo", messagesPerSecond: 2 };
  await bench.run((broker) => broker.startMoveTask(call, "dead.fifo", options));
  bench.cluster.advance(1_200);
  expect(await bench.receive("other.fifo")).toHaveLength(2);
  await bench.run((broker) => broker.deleteQueue(call, "other.fifo"));
  bench.waitForTransfers();
  const failed = { status: "failed", failure: "queue-gone", destination: "other.fifo", moved: 2 };
  expect(await bench.lastTask("dead.fifo")).toMatchObject(failed);
  const left = await bench.receive("dead.fifo");
  expect(left.map(({ body }) => decodeUtf8(body))).toEqual(BODIES.slice(2));
});

test("a task between groups completes while a dead node's replicas move to another node", async () => {
  const bench = new Bench();
  const { cluster } = bench;
  await bench.createQueues();
  await bench.send("dead.fifo");
  const options = { destination: "other.fifo", messagesPerSecond: 1 };
  await bench.run((broker) => broker.startMoveTask(call, "dead.fifo", options));
  cluster.advance(2_500);
  const group = bench.groupOf("other.fifo");
  const victim = cluster.leaderOf(group);
  const witness = must(
    cluster.nodes.find((node) => node !== victim),
    "another node",
  );
  cluster.crash(victim);
  cluster.advanceUntil("the replica has moved", () => {
    const placement = witness.engine.layout?.groups.find(({ id }) => id === group);
    return placement?.leaving.length === 0 && placement.nodes.every((id) => id !== victim.id);
  });
  expect(await bench.lastTask("dead.fifo")).toMatchObject({ status: "running" });
  bench.waitForTransfers();
  const arrived = await bench.receive("other.fifo");
  expect(arrived.map(({ body }) => decodeUtf8(body))).toEqual(BODIES);
});

/**
 * Tests both ends of the pipe between an edge's broker and an in-memory node. A test can stop the edge from reading,
 * which makes the races between the two processes deterministic.
 */

import { KQueueyError } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import {
  bodiesOf,
  FIFO,
  numbered,
  PartitionBench,
  message as textMessage,
} from "../../test/partition-bench.ts";
import { A, B, envelopeOf, ONLY_A } from "../../test/publish-bench.ts";
import { until } from "../../test/until.ts";
import { leaderOfQueue } from "../api/rpc/leader-hint.ts";
import type { NewKey } from "../auth/keys/key-admin.ts";
import type { NodeAccess } from "../auth/node-access.ts";
import type { Broker, CallContext, NewMessage, ReceivedMessage } from "../broker/broker.ts";
import { CallAborter } from "../broker/call-signal.ts";
import type { MemoryCluster, MemoryClusterOptions } from "../testing/memory-cluster.ts";
import { MemoryEdge } from "../testing/memory-edge.ts";
import type { NodeView } from "./process/node-view.ts";

const ONE = { maxMessages: 1, waitMs: 20_000 };

function context(changes: Partial<CallContext> = {}): CallContext {
  return { principal: "anonymous", signal: new CallAborter(), ...changes };
}

function message(bytes = 1): NewMessage {
  return { body: new Uint8Array(bytes), attributes: [] };
}

/** A node with the queue "q", and an edge that never learns of changes of the node's state. */
class Fixture {
  readonly bench: PartitionBench;
  readonly cluster: MemoryCluster;
  readonly access: NodeAccess;
  readonly edge: Broker;
  readonly view: NodeView;
  readonly process: MemoryEdge;

  static async open(options?: MemoryClusterOptions, partitions = 1): Promise<Fixture> {
    const fixture = new Fixture(new PartitionBench({ nodes: 1, clientUrl: String, ...options }));
    await fixture.bench.create("q", partitions === 1 ? {} : { partitions });
    return fixture;
  }

  constructor(bench: PartitionBench) {
    const { cluster } = bench;
    [this.bench, this.cluster] = [bench, cluster];
    this.access = cluster.node.hosted.access;
    this.process = new MemoryEdge(cluster.node.hosted, { host: cluster.host });
    this.edge = this.process.backend.api.broker;
    this.view = this.process.backend.view;
  }

  /** Authenticates at the edge. */
  async callerOf({ id, secret }: NewKey): Promise<CallContext> {
    const credentials = {
      authorization: `Basic ${btoa(`${id}:${secret}`)}`,
      from: undefined,
      operation: "test",
    };
    return context(await this.process.backend.api.identify(credentials));
  }

  /** Starts a long poll at the edge, and lets the node grant it a message while the edge does not read. */
  async grantUnread(
    caller: CallContext,
  ): Promise<{ readonly poll: ReturnType<Broker["receive"]> }> {
    const poll = this.edge.receive(caller, "q", ONE);
    await this.nextReceiveAdmitted();
    this.process.pipe.pause();
    await this.cluster.broker.send(context(), "q", [message()]);
    await until(() => this.process.pipe.unread > 0);
    return { poll };
  }

  /** Waits until the node has passed a receive to its engine. */
  async nextReceiveAdmitted(): Promise<void> {
    const call = vi.spyOn(this.cluster.node.engine, "call");
    await until(() => call.mock.calls.some(([, { kind }]) => kind === "receive"));
    call.mockRestore();
  }

  /** Waits for the next message, and returns its receive count. */
  async nextReceiveCount(): Promise<number | undefined> {
    return (await this.bench.receive("q", ONE))[0]?.receiveCount;
  }

  /** Receives at the edge until the queue appears empty. */
  async receiveAll(queue: string): Promise<readonly ReceivedMessage[]> {
    const options = { maxMessages: 10, waitMs: 0, visibilityTimeoutMs: 600_000 };
    const { messages } = await this.bench.finish(this.edge.receive(context(), queue, options));
    return messages.length === 0 ? [] : [...messages, ...(await this.receiveAll(queue))];
  }

  /** Acknowledges messages of "q" at the edge, and returns the distinct results. */
  async acknowledge(messages: readonly ReceivedMessage[]): Promise<readonly string[]> {
    const handles = messages.map(({ receiptHandle }) => receiptHandle);
    const results = await this.bench.finish(this.edge.tombstone(context(), "q", handles));
    const names = results.map((each) => {
      if (!each.ok) return each.error.code;
      return each.effective ? "effective" : each.reason;
    });
    return [...new Set(names)];
  }
}

test.each([1, 3])(
  "a grant that crosses the cancellation of its receive is undone, with %i partitions",
  async (partitions) => {
    const node = await Fixture.open({}, partitions);
    const signal = new CallAborter();
    const { poll } = await node.grantUnread(context({ signal }));
    signal.abort();
    await expect(poll).rejects.toMatchObject({ code: "CANCELLED" });
    node.process.pipe.resume();
    expect(await node.nextReceiveCount()).toBe(1);
  },
);

test.each([1, 3])(
  "a delivery that an edge could not write is undone, with %i partitions",
  async (partitions) => {
    const node = await Fixture.open({}, partitions);
    await node.edge.send(context(), "q", [message()]);
    const delivery = await node.edge.receive(context(), "q", {
      visibilityTimeoutMs: 600_000,
      ...ONE,
    });
    expect(delivery.stillFresh()).toBe(true);
    delivery.undelivered();
    expect(await node.nextReceiveCount()).toBe(1);
  },
);

test("an edge issues SQS handles, and deletes with that of an earlier delivery", async () => {
  const { edge } = await Fixture.open();
  await edge.send(context(), "q", [message()]);
  const first = await edge.receive(context(), "q", {
    usesSqsHandles: true,
    visibilityTimeoutMs: 0,
    ...ONE,
  });
  const handles = first.messages.map(({ receiptHandle }) => receiptHandle);
  expect(handles).toEqual([expect.stringMatching(/=$/)]);
  await edge.receive(context(), "q", ONE);
  expect(await edge.tombstone(context(), "q", handles, { acceptsEarlier: true })).toEqual([
    { ok: true, effective: true },
  ]);
});

test("a large response counts against the node's budget until it is written or its edge exits", async () => {
  const node = await Fixture.open();
  const released = vi.spyOn(node.cluster.node.engine, "released");
  await node.edge.send(context(), "q", [message(100_000), message(100_000)]);
  const first = await node.edge.receive(context(), "q", ONE);
  await node.edge.receive(context(), "q", ONE);
  expect(released).not.toHaveBeenCalled();
  first.written();
  await until(() => released.mock.calls.length === 1);
  node.process.kill();
  await until(() => released.mock.calls.length === 2);
});

test("a request that an edge did not authenticate is refused once the cluster is secured", async () => {
  const node = await Fixture.open();
  await node.edge.send(context(), "q", [message()]);
  await node.access.keys.secure("admin", "test");
  const claim = context({ principal: "admin" });
  const refusal = { code: "UNAVAILABLE", message: expect.stringContaining("authentication") };
  await expect(node.edge.send(claim, "q", [message()])).rejects.toMatchObject(refusal);
  await expect(node.edge.deleteQueue(claim, "q")).rejects.toMatchObject(refusal);
});

test("no part of a call with an expired secret runs, whether it makes several engine requests or none", async () => {
  const node = await Fixture.open();
  const key = await node.access.keys.secure("admin", "test");
  const admin = { requestId: "a", ...(await node.callerOf(key)) };
  await node.edge.tombstone(admin, "q", []);
  await node.access.keys.rotate("admin", 0);
  const keyed = [{ ...message(), deduplicationId: "key" }, message()];
  const refusal = { code: "UNAUTHENTICATED" };
  await expect(node.edge.send(admin, "q", keyed)).rejects.toMatchObject(refusal);
  await expect(node.edge.tombstone(admin, "q", [])).rejects.toMatchObject(refusal);
  expect(await node.cluster.broker.describeQueue(context(), "q")).toMatchObject({ available: 0 });
});

test("a child that is sent through an edge needs the right to send to the queue of its parent", async () => {
  const node = await Fixture.open();
  await node.bench.create("parents");
  const [parent] = await node.bench.send("parents", [textMessage("p", { job: { children: 1 } })]);
  await node.access.keys.secure("admin", "test");
  const job = { parent: { queue: "parents", id: parent?.messageId ?? "", index: 0 } };
  const send = async (id: string, allow: readonly string[]) => {
    const caller = await node.callerOf(await node.access.keys.create(id, allow, "test"));
    return node.edge.send(caller, "q", [textMessage("child", { job })]);
  };
  await expect(send("one", ["send:q"])).rejects.toMatchObject({ code: "ACCESS_DENIED" });
  expect(await send("both", ["send:q", "send:parents"])).toMatchObject([{ ok: true }]);
  expect(await node.bench.receive("q")).toMatchObject([{ hasParent: true }]);
});

test.each([1, 3])(
  "a long poll whose key is revoked while it waits gets no message, with %i partitions",
  async (partitions) => {
    const node = await Fixture.open({}, partitions);
    await node.access.keys.secure("admin", "test");
    const worker = await node.callerOf(await node.access.keys.create("worker", ["all"], "test"));
    const poll = node.edge.receive(worker, "q", ONE).catch(KQueueyError.from);
    await node.nextReceiveAdmitted();
    await node.access.keys.revoke("worker");
    await node.cluster.broker.send(context(), "q", [message()]);
    expect(await poll).toMatchObject({ code: "UNAUTHENTICATED" });
    expect(await node.nextReceiveCount()).toBe(1);
  },
);

test.each([
  ["a data group", true, 1],
  ["three partitions", true, 3],
  ["group 0", false, 1],
])(
  "an edge tells retries from two callers with one request id, for a queue in %s",
  async (_group, groups, partitions) => {
    const { edge } = await Fixture.open({ placement: { isDisabled: !groups } }, partitions);
    const [first, retry] = [true, false].map((isFirstTry) =>
      context({ requestId: "a", isFirstTry }),
    );
    const idOf = async (caller = context()): Promise<string | undefined> =>
      (await edge.receive(caller, "q", { maxMessages: 1, waitMs: 0 })).messages[0]?.messageId;
    const bodies = { bytes: new Uint8Array(2), lengths: Uint32Array.of(1, 1) };
    expect(await edge.sendPacked(context(), "q", bodies)).toMatchObject({ count: 2 });
    const received = await idOf(first);
    expect(await idOf(retry)).toBe(received);
    expect([undefined, received]).not.toContain(await idOf(first));
    const [tooLarge] = await edge.send(context(), "q", [message(2_000_000)]);
    expect(tooLarge).toMatchObject({ ok: false, error: expect.any(KQueueyError) });
  },
);

test("an edge with a stale cache sends to a queue that was created again", async () => {
  const { edge, cluster } = await Fixture.open();
  await edge.send(context(), "q", [message()]);
  await cluster.broker.deleteQueue(context(), "q");
  await cluster.broker.createQueue(context(), "q", { attributes: {}, extra: {}, tags: {} });
  await edge.send(context(), "q", [message()]);
  expect(await edge.describeQueue(context(), "q")).toMatchObject({ available: 1 });
});

test("an edge with a stale cache follows a queue through two changes of its partitions", async () => {
  const node = await Fixture.open();
  const { bench, edge } = node;
  const sendEach = async (bodies: readonly string[]): Promise<void> => {
    for (const body of bodies) {
      await bench.finish(edge.send(context({ requestId: body }), "q", [textMessage(body)]));
    }
  };
  const bodies = numbered("m", 12);
  await sendEach(bodies.slice(0, 4));
  await bench.set("q", { partitions: 4 });
  await sendEach(bodies.slice(0, 8));
  await bench.set("q", { partitions: 2 });
  await sendEach(bodies);
  const { partitions = [] } = await bench.finish(edge.describeQueue(context(), "q"));
  expect(partitions.reduce((sum, { available }) => sum + available, 0)).toBe(bodies.length);
  const received = await node.receiveAll("q");
  expect(bodiesOf(received).toSorted()).toEqual(bodies.toSorted());
  expect(await node.acknowledge(received)).toEqual(["effective"]);
  bench.awaitRetirement("q");
  expect(await node.acknowledge(received)).toEqual(["gone"]);
  await sendEach(["after the cached queue is removed"]);
  expect(await node.acknowledge(await node.receiveAll("q"))).toEqual(["effective"]);
});

test.each([1, 2])(
  "an edge rejects the receipt of a queue with %i partitions that it has never used",
  async (partitions) => {
    const node = await Fixture.open({}, 2);
    await node.bench.create("other", { partitions });
    await node.bench.sendEach("other", ["a"]);
    expect(await node.acknowledge(await node.bench.receive("other"))).toEqual(["RECEIPT_INVALID"]);
  },
);

test("an edge returns a result for each message of a FIFO batch that spans partitions", async () => {
  const node = await Fixture.open();
  await node.bench.create("f.fifo", { partitions: 4, ...FIFO });
  const batch = numbered("g", 8).map((groupId) => textMessage(groupId, { groupId }));
  const sent = await node.bench.finish(node.edge.send(context(), "f.fifo", batch));
  const received = await node.receiveAll("f.fifo");
  const idOf = new Map(received.map(({ groupId, messageId }) => [groupId, messageId]));
  expect(sent).toMatchObject(
    batch.map(({ groupId }) => ({ ok: true, messageId: idOf.get(groupId) })),
  );
});

test("an edge names the partitioned queue that a dead letter came from", async () => {
  const node = await Fixture.open();
  const { bench } = node;
  await bench.create("source", { partitions: 2, deadLetter: { queue: "q", maximumReceives: 1 } });
  await bench.sendEach("source", ["a"]);
  await bench.receive("source", { visibilityTimeoutMs: 0 });
  bench.awaitTransfers();
  expect(await node.receiveAll("q")).toMatchObject([{ deadLetterSource: "source" }]);
});

test("an edge names the same leader of a partition as its node", async () => {
  const { view, cluster } = await Fixture.open({ nodes: 3 }, 3);
  cluster.advance(200);
  await view.load("q");
  const keys = numbered("call ", 12);
  const expected = keys.map((key) => String(leaderOfQueue(cluster.node.engine, "q", key)));
  expect(new Set(expected).size).toBeGreaterThan(1);
  expect(keys.map((key) => view.leaderUrl("q", key))).toEqual(expected);
});

test("an edge publishes with the current subscriptions and partitions, and renders envelopes", async () => {
  const fixture = await Fixture.open();
  const { bench, edge } = fixture;
  const publish = () =>
    bench.finish(edge.publish(context(), "t", [textMessage(A), textMessage(B)]));
  await expect(publish()).rejects.toMatchObject({ code: "TOPIC_NOT_FOUND" });
  await bench.run((broker) => broker.createTopic(context(), "t", {}));
  await publish();
  const options = { queue: "q", ifDifferent: "fail", ...ONLY_A } as const;
  await bench.run((broker) => broker.subscribe(context(), "t", options));
  const results = await Promise.all([publish(), publish()]);
  await bench.run((broker) => broker.setTopicAttributes(context(), "t", { partitions: 2 }));
  results.push(await publish());
  const envelopes = (await fixture.receiveAll("q")).map(envelopeOf);
  expect(envelopes).toHaveLength(3);
  for (const [first] of results)
    expect(envelopes).toContainEqual(
      expect.objectContaining({ Message: A, MessageId: first?.ok && first.messageId }),
    );
  await bench.run((broker) => broker.deleteTopic(context(), "t"));
  await expect(publish()).rejects.toMatchObject({ code: "TOPIC_NOT_FOUND" });
});

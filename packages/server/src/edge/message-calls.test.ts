/**
 * Tests both ends of the pipe between an edge's broker and an in-memory node. A test can stop the edge from reading,
 * which makes the races between the two processes deterministic.
 */
import { Duplex } from "node:stream";
import { monotonic } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { until } from "../../test/until.ts";
import { guardBroker } from "../auth/guarded-broker.ts";
import { NodeAccess } from "../auth/node-access.ts";
import type { Broker, CallContext, NewMessage } from "../broker/broker.ts";
import { CallAborter } from "../broker/call-signal.ts";
import { loadConfig } from "../config/load.ts";
import { nodeClock } from "../host/clock.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { Conditions } from "../observe/conditions.ts";
import { createLogger } from "../observe/log.ts";
import { CallMetrics } from "../observe/metrics/call-metrics.ts";
import { MemoryCluster, type MemoryClusterOptions } from "../testing/memory-cluster.ts";
import { Channel, MESSAGE } from "./channel.ts";
import { openEdgeLink } from "./node/edge-link.ts";
import type { NodeServices } from "./node/node-services.ts";
import { StatePublisher } from "./node/state-publisher.ts";
import { createEdgeBroker } from "./process/edge-broker.ts";
import { NodeView } from "./process/node-view.ts";
import { RemoteEngine } from "./process/remote-engine.ts";
import type { EdgeCalls, NodeCalls } from "./protocol.ts";
import { fromPlainError, Rpc } from "./rpc.ts";

const ONE = { maxMessages: 1, waitMs: 20_000 };
const ignore = (): undefined => undefined;

function context(changes: Partial<CallContext> = {}): CallContext {
  return { principal: "anonymous", signal: new CallAborter(), ...changes };
}

function message(bytes = 1): NewMessage {
  return { body: new Uint8Array(bytes), attributes: [] };
}

/** A node with the queue "q", and an edge that never learns of changes of the node's state. */
class Fixture {
  readonly cluster: MemoryCluster;
  readonly access: NodeAccess;
  readonly edge: Broker;
  /** What the edge reports as the secret of its callers. */
  secret: string | undefined;
  readonly nodeEnd: Duplex = this.#pipeTo(() => this.edgeEnd);
  readonly edgeEnd: Duplex = this.#pipeTo(() => this.nodeEnd);

  static async open(options?: MemoryClusterOptions): Promise<Fixture> {
    const fixture = new Fixture(new MemoryCluster(options));
    await fixture.edge.createQueue(context(), "q", { attributes: {}, extra: {}, tags: {} });
    return fixture;
  }

  constructor(cluster: MemoryCluster) {
    this.cluster = cluster;
    const { engine, settings } = cluster.node;
    const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
    const logger = createLogger({ level: "silent", format: "json", fields: {}, write: ignore });
    const conditions = new Conditions(logger, () => 0);
    this.access = new NodeAccess(config, { engine, settings, conditions, logger });
    const { access } = this.access;
    const services: NodeServices = {
      ...{ engine, settings, access, logger, callLog: undefined, nodeRoutes: [] },
      broker: guardBroker(cluster.broker, access),
      calls: new CallMetrics(() => 0),
      adminRoute: () => Promise.reject(new Error("not served")),
      backup: { guard: ignore, handle: ignore },
      clientUrl: () => "",
      directory: () => ({ identity: "", memberUrls: [] }),
    };
    const state = new StatePublisher({ services, urlOfNode: ignore, publish: ignore });
    const monotonicMs = (): ReturnType<typeof monotonic> => monotonic(cluster.time.nowMs);
    const deps = { services, monotonicMs, publishChanges: () => state.publishChanges() };
    openEdgeLink(this.nodeEnd, deps, { socketReceived: ignore, socketClosed: ignore });
    this.edge = this.#startEdge(state.publish());
  }

  /** Starts a long poll at the edge, and lets the node grant it a message while the edge does not read. */
  async grantUnread(
    caller: CallContext,
  ): Promise<{ readonly poll: ReturnType<Broker["receive"]> }> {
    const poll = this.edge.receive(caller, "q", ONE);
    await until(() => this.cluster.node.waiting === 1);
    this.edgeEnd.pause();
    await this.cluster.broker.send(context(), "q", [message()]);
    await until(() => this.edgeEnd.readableLength > 0);
    return { poll };
  }

  /** Waits for the next message, and returns its receive count. */
  async nextReceiveCount(): Promise<number | undefined> {
    return (await this.cluster.broker.receive(context(), "q", ONE)).messages[0]?.receiveCount;
  }

  #startEdge(state: EdgeCalls["update"][0]): Broker {
    const channel = new Channel(this.edgeEnd, {
      schedule: setImmediate,
      onMessage: (kind, payload) =>
        kind === MESSAGE.control ? rpc.onMessage(payload) : void engine.onMessage(kind, payload),
      onClose: ignore,
    });
    const unused = (): never => {
      throw new KQueueyError("UNSUPPORTED", "not served");
    };
    const rpc: Rpc<EdgeCalls, NodeCalls> = new Rpc<EdgeCalls, NodeCalls>(channel, {
      ...{ start: unused, update: unused, renew: unused, closeConnection: unused, goAway: unused },
      ...{ writeHead: unused, write: unused, report: unused, close: unused, sourceQueues: unused },
      refuse: ({ serial, error }) => engine.onRefused(serial, fromPlainError(error)),
    });
    const monotonicMs = nodeClock.monotonicMs.bind(nodeClock);
    const view = new NodeView(state, (name) => rpc.call("lookUp", name));
    const engine: RemoteEngine = new RemoteEngine({
      channel,
      catalogue: view.catalogue,
      monotonicMs,
    });
    return createEdgeBroker({
      ...{ engine, view, rpc, monotonicMs, crc32: nodeCrc32, wallMs: () => nodeClock.nowMs() },
      authenticator: { secretOf: () => this.secret, forget: ignore },
    });
  }

  #pipeTo(other: () => Duplex): Duplex {
    return new Duplex({
      read: ignore,
      write(chunk: Buffer, _encoding, done) {
        setImmediate((copy) => other().push(copy), Buffer.from(chunk));
        done();
      },
    });
  }
}

test("a grant that crosses the cancellation of its receive is undone", async () => {
  const node = await Fixture.open();
  const signal = new CallAborter();
  const { poll } = await node.grantUnread(context({ signal }));
  signal.abort();
  await expect(poll).rejects.toMatchObject({ code: "CANCELLED" });
  node.edgeEnd.resume();
  expect(await node.nextReceiveCount()).toBe(1);
});

test("a delivery that an edge could not write is undone", async () => {
  const node = await Fixture.open();
  await node.edge.send(context(), "q", [message()]);
  (await node.edge.receive(context(), "q", ONE)).undelivered();
  expect(await node.nextReceiveCount()).toBe(1);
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
  node.nodeEnd.destroy();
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
  node.secret = (await node.access.keys.secure("admin", "test")).secret;
  const admin = context({ principal: "admin", requestId: "a" });
  await node.edge.tombstone(admin, "q", []);
  await node.access.keys.rotate("admin", 0);
  const keyed = [{ ...message(), deduplicationId: "key" }, message()];
  const refusal = { code: "UNAUTHENTICATED" };
  await expect(node.edge.send(admin, "q", keyed)).rejects.toMatchObject(refusal);
  await expect(node.edge.tombstone(admin, "q", [])).rejects.toMatchObject(refusal);
  expect(await node.cluster.broker.describeQueue(context(), "q")).toMatchObject({ available: 0 });
});

test("a long poll whose key is revoked while it waits gets no message", async () => {
  const node = await Fixture.open();
  await node.access.keys.secure("admin", "test");
  node.secret = (await node.access.keys.create("worker", ["all"], "test")).secret;
  const poll = node.edge
    .receive(context({ principal: "worker" }), "q", ONE)
    .catch(KQueueyError.from);
  await until(() => node.cluster.node.waiting === 1);
  await node.access.keys.revoke("worker");
  await node.cluster.broker.send(context(), "q", [message()]);
  expect(await poll).toMatchObject({ code: "UNAUTHENTICATED" });
  expect(await node.nextReceiveCount()).toBe(1);
});

test.each([
  ["a data group", true],
  ["group 0", false],
])(
  "an edge tells retries from two callers with one request id, for a queue in %s",
  async (_group, groups) => {
    const { edge } = await Fixture.open({ groups });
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

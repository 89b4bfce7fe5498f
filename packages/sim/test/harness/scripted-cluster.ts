/** A simulated cluster with a synchronous client: a test makes one call at a time, each on a node of its choice. */
import {
  assert,
  ByteWriter,
  type MonotonicMs,
  must,
  type NodeId,
  nodeId,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import {
  asKeyHash,
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodeReceive,
  encodeSend,
  encodeTombstone,
  encodeUndelivered,
  fencingToken,
  type GrantedOutcome,
  NO_REQUEST_ID,
  type QueueAttributes,
  queueId,
  type RequestId,
  sequence,
  withContent,
} from "@kqueuey/queue";
import type {
  Channel,
  CopyPermission,
  EngineReply,
  EngineRequest,
  NodeConfig,
} from "@kqueuey/replica";
import {
  createOf,
  EVERY_MINUTE,
  QUEUE as FIRST_QUEUE,
} from "../../../replica/test/engine-inputs.ts";
import { type ClusterOptions, GROUP, SimCluster } from "../../src/cluster/cluster.ts";
import { HEALTHY_NETWORK } from "../../src/cluster/network.ts";
import { crc32, digest16 } from "../../src/digests.ts";
import { ScriptedNode } from "./scripted-node.ts";

const QUEUE = queueId(5);
const TIMEOUT_MS = 120_000;
const TICK_MS = 10;
const INSTANT = { from: 0, to: 0 };
/** Limits that a test can reach with a few calls. */
export const LOW_LIMITS: Pick<NodeConfig, "limits" | "store" | "callsMax"> = {
  limits: {
    waitingPollsMax: 10,
    proposedBytesMax: 1_048_576,
    checkpointEveryBytes: 65_536,
    slowSyncMs: 600,
  },
  store: { retainedBytesMax: 65_536, cacheBytesMax: 65_536, reserveBytes: 0 },
  callsMax: 100,
};

/** Disks and a network without latency, so that only the engine's own timers make a call take time. */
export const NO_LATENCY: Partial<ClusterOptions> = {
  diskFaults: { readLatencyMs: INSTANT, writeLatencyMs: INSTANT, syncLatencyMs: INSTANT },
  network: { ...HEALTHY_NETWORK, delayMs: INSTANT },
};

/** A frame on its way between two nodes. */
export interface Frame {
  readonly from: ScriptedNode;
  readonly to: ScriptedNode;
  readonly channel: Channel;
  readonly bytes: Uint8Array;
}

interface ScriptOptions extends Partial<ClusterOptions> {
  /** Returns the settings that override the simulator's, whenever a node starts. */
  readonly config?: () => Partial<NodeConfig>;
  /** If true, the test starts the nodes itself. */
  readonly isStopped?: boolean;
}

/** Builds a request id from a name and a number that stands for the request's content. */
export function idOf(name: string, content = 0): RequestId {
  const hash = digest16(new TextEncoder().encode(name));
  return { kind: "hash", hash: withContent(hash, content) };
}

/** Builds the request id of a send with a deduplication key, which is deduplicated for a day. */
export function keyOf(name: string): RequestId {
  return { kind: "hash", hash: asKeyHash(digest16(new TextEncoder().encode(name))) };
}

/** Starts a cluster, by default of three nodes, and waits for its leader. */
export class ScriptedCluster {
  readonly cluster: SimCluster;
  readonly nodes: readonly ScriptedNode[];
  /** Decides whether a frame is delivered. */
  delivers: (frame: Frame) => boolean = () => true;
  acceptsCopies: CopyPermission = () => true;

  constructor(
    options: ScriptOptions = {},
    cluster: SimCluster = new SimCluster({ seed: 5, nodes: 3, ...options }),
  ) {
    this.cluster = cluster;
    this.nodes = cluster.ids.map((id) => new ScriptedNode(cluster, id));
    const acceptsCopies: CopyPermission = (...args) => this.acceptsCopies(...args);
    cluster.createEngine = (config, ports, events) =>
      this.nodeOf(config.id).createEngine(
        { ...config, ...options.config?.() },
        { ...ports, calendar: EVERY_MINUTE, acceptsCopies },
        events,
      );
    cluster.network.relay = (from, to, deliver, { channel, bytes }) => {
      if (this.delivers({ from: this.nodeOf(from), to: this.nodeOf(to), channel, bytes }))
        deliver();
    };
    if (options.isStopped) return;
    cluster.startAll();
    cluster.awaitLeader(30_000);
  }

  /** Creates a cluster with low limits and no latency. The test starts its nodes and checks their logs. */
  static stopped(
    nodes: number,
    changes: Partial<NodeConfig> = {},
    { sleeps = false } = {},
  ): ScriptedCluster {
    const config = (): Partial<NodeConfig> => ({ ...LOW_LIMITS, ...changes });
    const scripted = new ScriptedCluster({ ...NO_LATENCY, nodes, config, sleeps, isStopped: true });
    for (const node of scripted.nodes) node.exitsOnFailure = false;
    return scripted;
  }

  /** Wraps a cluster that has not been started yet. */
  static at(cluster: SimCluster): ScriptedCluster {
    return new ScriptedCluster({}, cluster);
  }

  get leader(): NodeId {
    return must(this.cluster.leader(), "a leader");
  }

  get followers(): NodeId[] {
    return this.cluster.ids.filter((id) => id !== this.leader);
  }

  /** The node that leads group 0, if there is one. */
  get leaderNode(): ScriptedNode | undefined {
    return this.nodes[(this.cluster.leader() ?? 0) - 1];
  }

  get now(): MonotonicMs {
    return this.cluster.monotonicMs(nodeId(1));
  }

  get wall(): WallTimeMs {
    return wallTime(this.cluster.wallMs(nodeId(1)));
  }

  nodeOf(id: number): ScriptedNode {
    return must(this.nodes[id - 1], "a node of the cluster");
  }

  /** Steps the wall clock of all nodes forwards or backwards. */
  stepWall(byMs: number): void {
    for (const { id } of this.nodes) this.cluster.jumpClock(id, byMs);
  }

  /** Advances time tick by tick, and returns true as soon as `until` holds. Throws after a fatal exit. */
  pass(ms: number, until: () => boolean = () => false): boolean {
    const { world, fatalExits } = this.cluster;
    world.runFor(0);
    let leftMs = ms;
    for (; leftMs > 0 && !until(); leftMs -= TICK_MS) world.runFor(TICK_MS);
    assert(fatalExits.length === 0, `a process has exited: ${JSON.stringify(fatalExits)}`);
    return leftMs > 0;
  }

  /** Sends a request to a node and returns the reply, if one arrives within ten seconds. */
  call(node: ScriptedNode, request: EngineRequest, group = GROUP): EngineReply | undefined {
    const replies: EngineReply[] = [];
    node.engine.call(group, request, (reply) => replies.push(reply));
    this.pass(10_000, () => replies.length > 0);
    return replies[0];
  }

  /** Advances time with an occasional send, as in real use, because an idle cluster writes no entries. */
  passTime(ms: number): void {
    const { world } = this.cluster;
    const until = world.nowMs + ms;
    while (world.nowMs < until) {
      world.runFor(Math.min(10_000, until - world.nowMs));
      this.send(this.leader, "other", { delayMs: 3_600_000 });
    }
  }

  /** Crashes the leader and waits for the failover. */
  crashLeader(): void {
    this.cluster.crash(this.leader, "process");
    this.cluster.awaitLeader(30_000);
  }

  /** Crashes and restarts leaders until `node` is elected. */
  makeLeader(node: NodeId): void {
    const { cluster } = this;
    for (let tries = 0; this.leader !== node; tries++) {
      assert(tries < 50, `node ${node} was not elected in 50 failovers`);
      const before = this.leader;
      this.crashLeader();
      cluster.start(before);
      cluster.world.runFor(5_000);
    }
  }

  /** Restarts every node in sequence, as a rolling upgrade does. */
  rollingRestart(): void {
    const { cluster } = this;
    for (const id of cluster.ids) {
      cluster.crash(id, "process");
      cluster.start(id);
      cluster.awaitLeader(30_000);
      cluster.world.runFor(5_000);
    }
  }

  /** Sends a request to a node and advances time until it responds. */
  submit(node: NodeId, request: EngineRequest): EngineReply {
    let response: EngineReply | undefined;
    const engine = must(this.cluster.engine(node), "a running node");
    engine.call(GROUP, request, (reply) => {
      response = reply;
    });
    const { world } = this.cluster;
    assert(
      world.runUntil(() => response !== undefined, TIMEOUT_MS),
      "the node did not respond in time",
    );
    return must(response, "a response");
  }

  command(node: NodeId, encode: (writer: ByteWriter) => void): EngineReply {
    const writer = new ByteWriter();
    encode(writer);
    return this.submit(node, { kind: "command", command: writer.take() });
  }

  createQueue(attributes: Partial<QueueAttributes> = {}): void {
    this.command(this.leader, (writer) =>
      encodeCreateQueue(writer, {
        requestId: NO_REQUEST_ID,
        queueId: QUEUE,
        name: "orders",
        placement: 1,
        attributes: { ...DEFAULT_ATTRIBUTES, ...attributes },
        extra: new Map(),
        tags: new Map(),
      }),
    );
  }

  send(node: NodeId, text: string, more: { id?: RequestId; delayMs?: number } = {}): EngineReply {
    const body = new TextEncoder().encode(text);
    const message = {
      sentAtMs: wallTime(1),
      bodyMd5: digest16(body),
      sender: "",
      traceHeader: undefined,
      attributes: [],
      body,
      delayMs: more.delayMs,
    };
    const requestId = more.id ?? NO_REQUEST_ID;
    return this.command(node, (writer) =>
      encodeSend(writer, { requestId, queueId: QUEUE, messages: [message] }, crc32),
    );
  }

  /** Receives at most one message. */
  receive(
    node: NodeId,
    more: { id?: RequestId; waitMs?: number; leaseMs?: number; claimsLastAttempts?: boolean } = {},
  ): GrantedOutcome {
    const writer = new ByteWriter();
    encodeReceive(writer, {
      requestId: more.id ?? NO_REQUEST_ID,
      queueId: QUEUE,
      limit: 1,
      maxBytes: 1_000_000,
      visibilityTimeoutMs: more.leaseMs,
      claimsLastAttempts: more.claimsLastAttempts,
    });
    const command = writer.take();
    const reply = this.submit(node, { kind: "receive", command, waitMs: more.waitMs ?? 0 });
    assert(reply.kind === "granted", `expected a grant, got ${JSON.stringify(reply)}`);
    return reply.grant;
  }

  /** Undoes a grant, as a node does when its client is gone. */
  undoGrant(node: NodeId, grant: GrantedOutcome): EngineReply {
    return this.#endLeases(node, grant, encodeUndelivered);
  }

  acknowledge(node: NodeId, grant: GrantedOutcome): EngineReply {
    return this.#endLeases(node, grant, encodeTombstone);
  }

  #endLeases(node: NodeId, grant: GrantedOutcome, encode: typeof encodeUndelivered): EngineReply {
    const leases = Array.from(grant.sequences, (at, i) => ({
      sequence: sequence(at),
      token: fencingToken(grant.tokens[i] ?? 0),
    }));
    const command = { requestId: NO_REQUEST_ID, queueId: QUEUE, leases };
    return this.command(node, (writer) => encode(writer, command));
  }
}

/** Bootstraps a three-node cluster with one queue, and returns it with its leader and followers. */
export function runningCluster(
  config: Partial<NodeConfig> = {},
  options: { sleeps?: boolean } = {},
): {
  readonly cluster: ScriptedCluster;
  readonly leader: ScriptedNode;
  readonly followers: readonly [ScriptedNode, ScriptedNode];
} {
  const cluster = ScriptedCluster.stopped(3, config, options);
  const { nodes } = cluster;
  for (const node of nodes) node.start();
  cluster.pass(10_000, () => nodes.every(({ engine }) => engine.unreadyReason() === undefined));
  const leader = cluster.leaderNode;
  const [one, two] = nodes.filter((node) => node !== leader);
  if (leader === undefined || one === undefined || two === undefined)
    throw new Error("the test cluster elected no leader");
  const created = cluster.call(one, createOf(FIRST_QUEUE, "orders"));
  if (created?.kind !== "outcome" || created.outcome.kind !== "done")
    throw new Error("the test queue could not be created");
  for (const node of nodes) node.log.length = 0;
  return { cluster, leader, followers: [one, two] };
}

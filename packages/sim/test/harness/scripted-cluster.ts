/** A simulated cluster with a synchronous client: a test makes one call at a time, each on a node of its choice. */
import { assert, ByteWriter, must, type NodeId, wallTime } from "@kqueuey/base";
import {
  asKeyHash,
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodeReceive,
  encodeSend,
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
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { type ClusterOptions, GROUP, SimCluster } from "../../src/cluster/cluster.ts";
import { crc32, digest16 } from "../../src/digests.ts";

const QUEUE = queueId(5);
const TIMEOUT_MS = 120_000;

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

  constructor(options: Partial<ClusterOptions> = {}, cluster?: SimCluster) {
    this.cluster = cluster ?? new SimCluster({ seed: 5, nodes: 3, ...options });
    this.cluster.startAll();
    this.cluster.awaitLeader(30_000);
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
    more: { id?: RequestId; waitMs?: number; leaseMs?: number } = {},
  ): GrantedOutcome {
    const writer = new ByteWriter();
    encodeReceive(writer, {
      requestId: more.id ?? NO_REQUEST_ID,
      queueId: QUEUE,
      limit: 1,
      maxBytes: 1_000_000,
      visibilityTimeoutMs: more.leaseMs,
    });
    const command = writer.take();
    const reply = this.submit(node, { kind: "receive", command, waitMs: more.waitMs ?? 0 });
    assert(reply.kind === "granted", `expected a grant, got ${JSON.stringify(reply)}`);
    return reply.grant;
  }

  /** Undoes a grant, as a node does when its client is gone. */
  undoGrant(node: NodeId, grant: GrantedOutcome): EngineReply {
    const leases = Array.from(grant.sequences, (at, i) => ({
      sequence: sequence(at),
      token: fencingToken(grant.tokens[i] ?? 0),
    }));
    const command = { requestId: NO_REQUEST_ID, queueId: QUEUE, leases };
    return this.command(node, (writer) => encodeUndelivered(writer, command));
  }
}

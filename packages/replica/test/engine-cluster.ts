/** A test cluster of node engines on in-memory disks. The test drives its clock and its faults. */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import {
  ByteWriter,
  groupId,
  type MonotonicMs,
  monotonic,
  type NodeId,
  nodeId,
  Prng,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodeReceive,
  encodeSend,
  NO_REQUEST_ID,
  type QueueId,
  queueId,
} from "@kqueuey/queue";
import type { StoragePorts } from "@kqueuey/storage";
import { MemoryDisk } from "@kqueuey/storage/testing";
import type { EngineReply, EngineRequest } from "../src/api/engine-request.ts";
import type { NodeConfig } from "../src/api/node-config.ts";
import type { Calendar, Channel, CopyPermission } from "../src/api/ports.ts";
import { NodeEngine } from "../src/node/node.ts";

export const GROUP = groupId(0);
export const CLUSTER: Uint8Array = new Uint8Array(16).fill(7);
/** The queue that `runningCluster` creates. */
export const QUEUE: QueueId = queueId(1);
/** The settings of a cluster with data groups. */
export const WITH_GROUPS: Partial<NodeConfig> = { placement: { isDisabled: false } };
const STEP_MS = 10;
/** The initial wall-clock time, in November 2023. */
const WALL_START_MS = 1_700_000_000_000;

/** A calendar in which every expression matches every minute. */
export const EVERY_MINUTE: Calendar = {
  next: (_cron, _timeZone, afterMs) => (Math.floor(afterMs / 60_000) + 1) * 60_000,
};

/** One node, whose disk outlives its process. */
export class EngineNode {
  readonly id: NodeId;
  disk = new MemoryDisk();
  /** The events reported to the host, one line each. */
  readonly log: string[] = [];
  engine: NodeEngine;
  isWoken = false;
  /** When the engine has asked to run next. */
  dueMs = 0;
  isUp = false;
  /** While true, no disk request completes. */
  isDiskStuck = false;
  /** While true, the process does not run, and its connections stay open. */
  isPaused = false;

  constructor(id: NodeId, make: (node: EngineNode) => NodeEngine) {
    this.id = id;
    this.engine = make(this);
  }

  /** Empties the log and returns the lines that had this prefix. */
  take(prefix: string): string[] {
    return this.log.splice(0).filter((line) => line.startsWith(prefix));
  }
}

/** A frame on its way between two nodes. */
export interface Frame {
  readonly from: EngineNode;
  readonly to: EngineNode;
  readonly channel: Channel;
  readonly bytes: Uint8Array;
}

export class EngineCluster {
  readonly nodes: readonly EngineNode[];
  /** Decides whether a frame is delivered, for tests that lose or delay frames. */
  delivers: (frame: Frame) => boolean = () => true;
  acceptsCopies: CopyPermission = () => true;
  /** If true, a node runs only when it is woken or due, as in a server. Otherwise it runs at every step. */
  letsNodesSleep = false;
  readonly #config: Partial<NodeConfig>;
  readonly #frames: Frame[] = [];
  #wallStartMs = WALL_START_MS;
  #nowMs = 1_000;
  #seed = 0;

  constructor(size: number, config: Partial<NodeConfig> = {}) {
    this.#config = config;
    const ids = Array.from({ length: size }, (_, at) => nodeId(at + 1));
    this.nodes = ids.map((id) => new EngineNode(id, (node) => this.#engineOf(node, ids)));
  }

  get now(): MonotonicMs {
    return monotonic(this.#nowMs);
  }

  /** Steps the wall clock of all nodes forwards or backwards. */
  stepWall(byMs: number): void {
    this.#wallStartMs += byMs;
  }

  get wall(): WallTimeMs {
    return wallTime(this.#wallStartMs + this.#nowMs);
  }

  /** The current leader, if there is one. */
  get leader(): EngineNode | undefined {
    return this.nodes.find(({ isUp, engine }) => isUp && engine.replica(GROUP)?.isLeader === true);
  }

  /** Starts a process on the node's disk and connects it to the running nodes. */
  start(node: EngineNode): void {
    node.disk.crash();
    node.engine = this.#engineOf(
      node,
      this.nodes.map(({ id }) => id),
    );
    node.isUp = true;
    node.engine.open(this.now, this.wall);
    for (const other of this.nodes) {
      if (other === node || !other.isUp) continue;
      other.engine.onPeerUp(node.id, "main");
      node.engine.onPeerUp(other.id, "main");
    }
  }

  /** Stops the node's process, or disconnects it from the others. */
  kill(node: EngineNode): void {
    node.isUp = false;
    for (const other of this.nodes) if (other.isUp) other.engine.onPeerDown(node.id, "main");
  }

  /** Advances the clock by `ms`, stopping early and returning true once `until` holds. */
  pass(ms: number, until: () => boolean = () => false): boolean {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs += STEP_MS) {
      for (const node of this.nodes) {
        const isDue = !this.letsNodesSleep || node.isWoken || this.#nowMs >= node.dueMs;
        node.isWoken = node.isUp && isDue;
      }
      this.#work();
      if (until()) return true;
    }
    return false;
  }

  /** Sends a request to a node and returns the reply, if one arrives within ten seconds. */
  call(node: EngineNode, request: EngineRequest, group = GROUP): EngineReply | undefined {
    let reply: EngineReply | undefined;
    node.engine.call(group, request, (response) => {
      reply = response;
    });
    this.pass(10_000, () => reply !== undefined);
    return reply;
  }

  /** Runs all nodes until there is no more work at the current time. */
  #work(): void {
    for (let busy = true; busy; ) {
      busy = false;
      for (const frame of this.#frames.splice(0)) {
        const { from, to, channel, bytes } = frame;
        if (to.isUp && this.delivers(frame)) to.engine.onFrame(from.id, channel, bytes);
      }
      for (const node of this.nodes) {
        if (!node.isUp || !node.isWoken || node.isPaused) continue;
        node.isWoken = false;
        node.engine.run(this.now, this.wall);
        if (this.letsNodesSleep) node.dueMs = this.#nowMs + node.engine.sleepMs();
        if (!node.isDiskStuck) node.disk.run();
        busy = true;
      }
    }
  }

  #engineOf(node: EngineNode, ids: readonly NodeId[]): NodeEngine {
    this.#seed += 1;
    const random = new Prng(this.#seed);
    const config: NodeConfig = {
      id: node.id,
      clusterId: CLUSTER,
      initialMembers: ids,
      bootstrap: false,
      raft: {},
      limits: {
        waitingPollsMax: 10,
        proposedBytesMax: 1_048_576,
        checkpointEveryBytes: 64 * 1_024,
        slowSyncMs: 600,
      },
      store: { retainedBytesMax: 64 * 1_024, cacheBytesMax: 64 * 1_024, reserveBytes: 0 },
      walSegmentBytes: 256 * 1_024,
      walSyncMode: () => "dsync",
      requestTimeoutMs: 5_000,
      callsMax: 100,
      clientUrl: () => `client://${node.id}`,
      // Most engine tests examine a single group.
      placement: { isDisabled: true },
      ...this.#config,
    };
    const ports = {
      ...storagePortsOf(node.disk, random),
      calendar: EVERY_MINUTE,
      acceptsCopies: (...args: Parameters<CopyPermission>) => this.acceptsCopies(...args),
      randomBytes: (count: number) => new Uint8Array(count).fill(node.id),
      net: {
        send: (id: NodeId, channel: Channel, chunks: readonly Uint8Array[]): boolean => {
          const to = this.nodes.find((each) => each.id === id);
          if (to === undefined || !to.isUp || !node.isUp) return false;
          this.#frames.push({
            from: node,
            to,
            channel,
            bytes: new Uint8Array(Buffer.concat(chunks)),
          });
          return true;
        },
      },
      wake: () => {
        node.isWoken = true;
      },
    };
    return new NodeEngine(config, ports, {
      fatal: (reason) => node.log.push(`fatal ${reason}`),
      openRejected: ({ kind }) => node.log.push(`refused ${kind}`),
      log: (level, event, fields) => node.log.push(`${level} ${event} ${JSON.stringify(fields)}`),
      members: (members) => node.log.push(`members ${members.map(({ id }) => id).join(" ")}`),
      roleChanged: (_group, { role, term }) => node.log.push(`role ${role} ${term}`),
      checkpointing: (_group, running) => node.log.push(`checkpointing ${running}`),
      applied: (_group, { index }) => node.log.push(`applied ${index}`),
      served: ({ callId, result }) => node.log.push(`served ${callId} ${result}`),
    });
  }
}

/** Bootstraps a three-node cluster with one queue, and returns it with its leader and followers. */
export function runningCluster(config: Partial<NodeConfig> = {}): {
  readonly cluster: EngineCluster;
  readonly leader: EngineNode;
  readonly followers: readonly [EngineNode, EngineNode];
} {
  const cluster = new EngineCluster(3, config);
  const { nodes } = cluster;
  for (const node of nodes) cluster.start(node);
  cluster.pass(10_000, () => nodes.every(({ engine }) => engine.unreadyReason() === undefined));
  const { leader } = cluster;
  const [one, two] = nodes.filter((node) => node !== leader);
  if (leader === undefined || one === undefined || two === undefined)
    throw new Error("the test cluster elected no leader");
  const created = cluster.call(one, createOf(QUEUE, "orders"));
  if (created?.kind !== "outcome" || created.outcome.kind !== "done")
    throw new Error("the test queue could not be created");
  for (const node of nodes) node.log.length = 0;
  return { cluster, leader, followers: [one, two] };
}

/** Builds the storage ports for an in-memory disk. */
export function storagePortsOf(
  disk: MemoryDisk,
  random = new Prng(1),
): StoragePorts & { random: Prng } {
  const digest = (bytes: Uint8Array): Uint8Array =>
    new Uint8Array(createHash("md5").update(bytes).digest());
  return { disk, crc32, digest, random };
}

function commandOf(encode: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  encode(writer);
  return writer.take();
}

export function createOf(id: QueueId, name: string): EngineRequest {
  const about = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
  const named = { requestId: NO_REQUEST_ID, queueId: id, name, placement: 1 };
  const command = commandOf((writer) => encodeCreateQueue(writer, { ...named, ...about }));
  return { kind: "command", command };
}

export function sendOf(id: QueueId, bytes = 3): EngineRequest {
  const message = {
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "",
    traceHeader: undefined,
    attributes: [],
    body: new Uint8Array(bytes),
    delayMs: undefined,
  };
  const send = { requestId: NO_REQUEST_ID, queueId: id, messages: [message] };
  return { kind: "command", command: commandOf((writer) => encodeSend(writer, send, crc32)) };
}

export function receiveOf(id: QueueId, waitMs = 0): EngineRequest {
  const receive = { requestId: NO_REQUEST_ID, queueId: id, limit: 10, maxBytes: 1_000_000 };
  const command = commandOf((writer) => encodeReceive(writer, receive));
  return { kind: "receive", command, waitMs };
}

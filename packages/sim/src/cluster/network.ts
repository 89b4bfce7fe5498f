/**
 * The simulated network between nodes. Each direction between two nodes is a separate link that can be cut, slowed or
 * lossy. Frames on a link arrive in order unless a fault reorders them.
 *
 * Each pair of nodes also has a TCP-like connection. A send without a connection fails, and a broken connection loses
 * its in-flight frames and notifies both ends. Cutting a link notifies neither end, because a cut link looks like an
 * idle link. TCP never continues after a gap, so a connection that has dropped a part of a call is reset when the fault
 * ends. The loss of other frames stays unreported, because Raft must tolerate it.
 */
import { must, type NodeId } from "@kqueuey/base";
import type { Channel } from "@kqueuey/replica";
import { stream } from "../random-streams.ts";
import type { World } from "../world.ts";
import { mayBelongToCall, withoutGroups } from "./frame-group.ts";

/** The delay and error rates of all links. */
export interface NetworkFaults {
  /** The range of a frame's delay, in ms. */
  readonly delayMs: { readonly from: number; readonly to: number };
  /** The number of frames lost out of 10,000. */
  readonly lossPer10k: number;
  readonly duplicatePer10k: number;
  /** Whether frames may overtake each other. */
  readonly reorder: boolean;
  /** If absent, a frame's size does not affect its delay. */
  readonly bandwidth?: Bandwidth;
}

/** The capacity of each link. Frames of both channels wait for it in one queue, as they would in socket buffers. */
export interface Bandwidth {
  readonly bytesPerMs: number;
  /** The nodes pace frames above this size. Without it they pace nothing, like the nodes of release 0.6.0. */
  readonly fragmentBytesMin?: number;
}

/** A healthy network with a short delay. */
export const HEALTHY_NETWORK: NetworkFaults = {
  delayMs: { from: 1, to: 2 },
  lossPer10k: 0,
  duplicatePer10k: 0,
  reorder: false,
};

/** The time to establish a connection, and the interval between retries, in ms. */
const CONNECT_MS = 2;
const RETRY_MS = 50;
/** The interval at which a receiver learns that its link is busy with a frame, as in the real transport. */
const PARTIAL_FRAME_MS = 100;

/** The callbacks through which a node receives frames and connection events. */
export interface Receiver {
  onFrame(from: NodeId, channel: Channel, frame: Uint8Array): void;
  onPartialFrame?(from: NodeId): void;
  /** Called when a connection to the peer is established. `onPeerDown` is called when it breaks. */
  onPeerUp?(peer: NodeId): void;
  onPeerDown?(peer: NodeId): void;
}

/** One direction between two nodes. */
interface Link {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly random: ReturnType<typeof stream>;
  /** The number of active cuts. The link carries frames only while this is 0. */
  cuts: number;
  /** The Raft groups whose frames the link drops, once for each active cut. */
  cutGroups: readonly number[];
  slowMs: number;
  /** The arrival time of the last frame on each channel. */
  mainArrivalMs: number;
  bulkArrivalMs: number;
  /** When the link will have transmitted all queued frames. */
  freeAtMs: number;
}

/** A connection between two nodes, in both directions. */
interface Connection {
  readonly a: NodeId;
  readonly b: NodeId;
  up: boolean;
  /** Counts how often the connection has broken. Frames that were sent before the latest break are dropped. */
  epoch: number;
  /** The latest epoch in which a part of a call was dropped. */
  lossEpoch?: number;
  /** Whether a connection attempt is already scheduled. */
  dialling: boolean;
}

/** Delivers frames between nodes under virtual time. */
export class SimNetwork {
  faults: NetworkFaults = HEALTHY_NETWORK;
  /** The total number of frames delivered. */
  delivered = 0;
  /** The total size of those frames. */
  deliveredBytes = 0;
  /** The latest time at which any frame that has been sent arrives. */
  lastArrivalMs = 0;
  /** If set, it is given each frame that arrives, and may hold the frame back before it calls `deliver`. */
  relay:
    | ((
        from: NodeId,
        to: NodeId,
        deliver: () => void,
        frame: { readonly channel: Channel; readonly bytes: Uint8Array },
      ) => void)
    | undefined;
  readonly #world: World;
  readonly #seed: number;
  readonly #receivers = new Map<NodeId, Receiver>();
  /** Keyed by `from * NODES_MAX + to`. */
  readonly #links = new Map<number, Link>();
  readonly #longestSlowMs = new Map<NodeId, number>();
  readonly #connections = new Map<number, Connection>();

  constructor(world: World, seed: number) {
    this.#world = world;
    this.#seed = seed;
  }

  /** Attaches a started node: it connects to the other nodes, and its frames go to `receiver`. */
  attach(id: NodeId, receiver: Receiver): void {
    const connections = [...this.#receivers.keys()].map((other) => this.#connection(id, other));
    for (const connection of connections) {
      // The peer learns only now that the process it was connected to is gone.
      if (connection.up) this.#break(connection);
      this.#dial(connection, CONNECT_MS);
    }
    this.#receivers.set(id, receiver);
  }

  /**
   * Detaches a stopped node and drops the frames in flight to it. After a power loss (`silently`), peers are not
   * notified.
   */
  detach(id: NodeId, silently = false): void {
    this.#receivers.delete(id);
    for (const other of this.#receivers.keys()) {
      const connection = this.#connection(id, other);
      const isReachable = this.#link(id, other).cuts === 0;
      if (connection.up && isReachable && !silently) this.#break(connection);
    }
  }

  /** Cuts one direction between two nodes. The returned function restores it. */
  cut(from: NodeId, to: NodeId): () => void {
    const link = this.#link(from, to);
    link.cuts += 1;
    let cut = true;
    return () => {
      if (cut) link.cuts = Math.max(0, link.cuts - 1);
      cut = false;
    };
  }

  /** Cuts both directions between a node and each node in `others`. */
  isolate(id: NodeId, others: readonly NodeId[]): () => void {
    const undos: (() => void)[] = [];
    for (const other of others) {
      if (other === id) continue;
      undos.push(this.cut(id, other), this.cut(other, id));
    }
    return () => {
      for (const undo of undos) undo();
    };
  }

  /** Drops the frames of one Raft group between a node and each node in `others`, in both directions. */
  isolateInGroup(group: number, id: NodeId, others: readonly NodeId[]): () => void {
    const links = others
      .filter((other) => other !== id)
      .flatMap((other) => [this.#link(id, other), this.#link(other, id)]);
    for (const link of links) link.cutGroups = [...link.cutGroups, group];
    return () => {
      for (const link of links.splice(0)) {
        const at = link.cutGroups.indexOf(group);
        link.cutGroups = link.cutGroups.filter((_, each) => each !== at);
      }
    };
  }

  /** Adds delay to one direction between two nodes, until the returned function is called. */
  slow(from: NodeId, to: NodeId, byMs: number): () => void {
    const link = this.#link(from, to);
    link.slowMs += byMs;
    this.#longestSlowMs.set(to, Math.max(this.longestSlowMs(to), link.slowMs));
    let slow = true;
    return () => {
      if (slow) link.slowMs = Math.max(0, link.slowMs - byMs);
      slow = false;
    };
  }

  /** Returns the longest delay that `slow` has given to any link to the node so far. */
  longestSlowMs(to: NodeId): number {
    return this.#longestSlowMs.get(to) ?? 0;
  }

  /** Restores every cut or slow link. */
  heal(): void {
    for (const link of this.#links.values()) {
      link.cuts = 0;
      link.cutGroups = [];
      link.slowMs = 0;
    }
  }

  /** Resets the node's connections: in-flight frames are lost, both ends are notified, and they reconnect. */
  breakConnections(id: NodeId): void {
    for (const other of this.#receivers.keys()) {
      if (other === id) continue;
      const connection = this.#connection(id, other);
      if (!connection.up) continue;
      this.#break(connection);
      this.#dial(connection, CONNECT_MS);
    }
  }

  send(from: NodeId, to: NodeId, channel: Channel, frame: readonly Uint8Array[]): boolean {
    const connection = this.#connection(from, to);
    if (!connection.up) return false;
    const target = this.#receivers.get(to);
    const link = this.#link(from, to);
    if (target === undefined) return true;
    const { lossPer10k, duplicatePer10k } = this.faults;
    if (link.cuts > 0 || (lossPer10k > 0 && link.random.chance(lossPer10k, 10_000))) {
      this.#drop(link, frame[0]);
      return true;
    }
    const kept = link.cutGroups.length === 0 ? frame : withoutGroups(joined(frame), link.cutGroups);
    if (kept.length === 0) {
      this.#drop(link, frame[0]);
      return true;
    }
    const packet = { channel, bytes: joined(kept), target, epoch: connection.epoch };
    this.#deliver(link, connection, packet);
    if (duplicatePer10k > 0 && link.random.chance(duplicatePer10k, 10_000)) {
      this.#deliver(link, connection, packet);
    }
    return true;
  }

  #drop(link: Link, start: Uint8Array | undefined): void {
    const connection = this.#connection(link.from, link.to);
    if (!mayBelongToCall(start) || connection.lossEpoch === connection.epoch) return;
    connection.lossEpoch = connection.epoch;
    this.#resetAfterFault(connection, connection.epoch);
  }

  /** Resets a connection as soon as it carries all frames again, unless it breaks before that. */
  #resetAfterFault(connection: Connection, epoch: number): void {
    this.#world.schedule(RETRY_MS, () => {
      const { a, b } = connection;
      if (connection.epoch !== epoch || !this.#receivers.has(a) || !this.#receivers.has(b)) return;
      const links = [this.#link(a, b), this.#link(b, a)];
      const isCut = links.some(({ cuts, cutGroups }) => cuts + cutGroups.length > 0);
      if (isCut || this.faults.lossPer10k > 0) this.#resetAfterFault(connection, epoch);
      else {
        this.#break(connection);
        this.#dial(connection, CONNECT_MS);
      }
    });
  }

  #deliver(
    link: Link,
    connection: Connection,
    packet: {
      readonly channel: Channel;
      readonly bytes: Uint8Array;
      readonly target: Receiver;
      readonly epoch: number;
    },
  ): void {
    const { delayMs, reorder, bandwidth } = this.faults;
    const { nowMs } = this.#world;
    const { channel } = packet;
    let arrivalMs = nowMs + link.random.between(delayMs.from, delayMs.to) + link.slowMs;
    if (bandwidth !== undefined) {
      const durationMs = packet.bytes.length / bandwidth.bytesPerMs;
      link.freeAtMs = Math.max(link.freeAtMs, nowMs) + durationMs;
      arrivalMs += Math.floor(link.freeAtMs - nowMs);
      for (let earlyMs = PARTIAL_FRAME_MS; earlyMs < durationMs; earlyMs += PARTIAL_FRAME_MS) {
        this.#world.schedule(arrivalMs - earlyMs - nowMs, () => {
          if (link.cuts === 0 && connection.epoch === packet.epoch)
            packet.target.onPartialFrame?.(link.from);
        });
      }
    }
    if (!reorder) {
      const before = channel === "main" ? link.mainArrivalMs : link.bulkArrivalMs;
      if (before > arrivalMs) arrivalMs = before;
    }
    if (channel === "main") link.mainArrivalMs = arrivalMs;
    else link.bulkArrivalMs = arrivalMs;
    if (arrivalMs > this.lastArrivalMs) this.lastArrivalMs = arrivalMs;
    this.#world.schedule(arrivalMs - nowMs, () => {
      if (link.cuts > 0 && connection.epoch === packet.epoch) this.#drop(link, packet.bytes);
      if (link.cuts > 0 || connection.epoch !== packet.epoch) return;
      if (this.#receivers.get(link.to) !== packet.target) return;
      this.delivered += 1;
      this.deliveredBytes += packet.bytes.length;
      const { target, bytes } = packet;
      if (this.relay === undefined) target.onFrame(link.from, channel, bytes);
      else this.relay(link.from, link.to, () => target.onFrame(link.from, channel, bytes), packet);
    });
  }

  #break(connection: Connection): void {
    const { a, b } = connection;
    connection.up = false;
    connection.epoch += 1;
    this.#link(a, b).freeAtMs = 0;
    this.#link(b, a).freeAtMs = 0;
    this.#receivers.get(a)?.onPeerDown?.(b);
    this.#receivers.get(b)?.onPeerDown?.(a);
  }

  /** Establishes the connection as soon as both nodes are up and both directions work. */
  #dial(connection: Connection, afterMs: number): void {
    if (connection.dialling) return;
    connection.dialling = true;
    this.#world.schedule(afterMs, () => {
      connection.dialling = false;
      const { a, b } = connection;
      const [first, second] = [this.#receivers.get(a), this.#receivers.get(b)];
      if (first === undefined || second === undefined || connection.up) return;
      if (this.#link(a, b).cuts > 0 || this.#link(b, a).cuts > 0) {
        this.#dial(connection, RETRY_MS);
        return;
      }
      connection.up = true;
      first.onPeerUp?.(b);
      second.onPeerUp?.(a);
    });
  }

  #link(from: NodeId, to: NodeId): Link {
    const at = from * NODES_MAX + to;
    let link = this.#links.get(at);
    if (link === undefined) {
      const random = stream(this.#seed, `link ${from} ${to}`);
      const idle = { cuts: 0, cutGroups: [], slowMs: 0, mainArrivalMs: 0, bulkArrivalMs: 0 };
      link = { from, to, random, freeAtMs: 0, ...idle };
      this.#links.set(at, link);
    }
    return link;
  }

  #connection(one: NodeId, other: NodeId): Connection {
    const [a, b] = one < other ? [one, other] : [other, one];
    const at = a * NODES_MAX + b;
    let connection = this.#connections.get(at);
    if (connection === undefined) {
      connection = { a, b, up: false, epoch: 0, dialling: false };
      this.#connections.set(at, connection);
    }
    return connection;
  }
}

/** Greater than any node id. */
const NODES_MAX = 0x1_0000;

function joined(chunks: readonly Uint8Array[]): Uint8Array {
  if (chunks.length === 1) return must(chunks[0], "the only chunk");
  let length = 0;
  for (const chunk of chunks) length += chunk.length;
  const bytes = new Uint8Array(length);
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}

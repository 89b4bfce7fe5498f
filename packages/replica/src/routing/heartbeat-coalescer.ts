/**
 * Joins the heartbeats and heartbeat responses of a steady or quiescent node into one frame per peer and heartbeat
 * interval. The frame is an ordinary `raft` frame with several packets, which every version reads. Messages are only
 * delayed, and never altered or reordered, so Raft's safety does not depend on this class.
 *
 * A response waits for the next Raft message to the same peer. On a steady node it waits until the next tick at most,
 * and on a quiescent node only if that has just sent a heartbeat. There are two exceptions. A response with a new round
 * or term may confirm a read or depose a leader, and the responses of group 0 measure the round-trip time.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { RaftMessage } from "@kqueuey/raft";
import type { Net } from "../api/ports.ts";
import type { Pace } from "../clock/tick-intervals.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import { type OutgoingPacket, raftFrame } from "../wire/frame.ts";

type HeartbeatResponse = Extract<RaftMessage, { kind: "heartbeat-response" }>;

/** The collaborators of {@link HeartbeatCoalescer}. */
export interface HeartbeatCoalescerDeps {
  readonly net: Net;
  /** Reports that a heartbeat of group 0 was sent. */
  heartbeatSent(to: NodeId): void;
}

/** The packets that wait for one peer. */
interface PeerOutbox {
  readonly peer: NodeId;
  readonly lastResponses: Map<GroupId, HeartbeatResponse>;
  packets: OutgoingPacket[];
  /** The number of packets that are heartbeats of group 0. */
  timedCount: number;
  /** True if the packets must be sent at the end of the current run. */
  isUrgent: boolean;
  heartbeatAtMs: number;
}

/** Collects the Raft messages of all groups on one node. */
export class HeartbeatCoalescer {
  readonly #heartbeatMs: number;
  readonly #deps: HeartbeatCoalescerDeps;
  /** Undefined while the node is ticking. */
  #outboxes: Map<NodeId, PeerOutbox> | undefined;
  #isQuiescent = false;
  #nowMs = 0;

  constructor(heartbeatMs: number, deps: HeartbeatCoalescerDeps) {
    this.#heartbeatMs = heartbeatMs;
    this.#deps = deps;
  }

  /** Call it before the replicas run. When the node starts ticking, it sends the packets that are still waiting. */
  begin(nowMs: number, pace: Pace): void {
    this.#nowMs = nowMs;
    this.#isQuiescent = pace === "quiescent";
    if (pace !== "ticking") this.#outboxes ??= new Map();
    else if (this.#outboxes !== undefined) {
      for (const outbox of this.#outboxes.values()) this.#send(outbox);
      this.#outboxes = undefined;
    }
  }

  /** Takes the packet that encodes `message`. Returns false if the caller must send the packet itself. */
  add(message: RaftMessage, packet: OutgoingPacket): boolean {
    if (this.#outboxes === undefined) return false;
    const outbox = this.#outboxes.get(message.to) ?? addOutbox(this.#outboxes, message.to);
    const { group } = packet;
    if (message.kind === "heartbeat") {
      outbox.isUrgent = true;
      outbox.heartbeatAtMs = this.#nowMs;
      if (group === METADATA_GROUP) outbox.timedCount += 1;
    } else if (message.kind === "heartbeat-response") {
      const last = outbox.lastResponses.get(group);
      const isRepeated = last?.term === message.term && last.round === message.round;
      if (!isRepeated) outbox.lastResponses.set(group, message);
      if (!isRepeated || group === METADATA_GROUP) outbox.isUrgent = true;
    } else {
      this.#send(outbox);
      return false;
    }
    outbox.packets.push(packet);
    return true;
  }

  /** Sends the packets that cannot wait. Call it after the replicas have run. */
  flush(hasTicked: boolean): void {
    if (this.#outboxes === undefined) return;
    for (const outbox of this.#outboxes.values()) {
      const isDue = this.#isQuiescent
        ? this.#nowMs - outbox.heartbeatAtMs >= this.#heartbeatMs
        : hasTicked;
      if (isDue || outbox.isUrgent) this.#send(outbox);
    }
  }

  /** Discards the packets for a peer whose connection has closed, like those that were already in flight. */
  forget(peer: NodeId): void {
    this.#outboxes?.delete(peer);
  }

  #send(outbox: PeerOutbox): void {
    const { peer, packets, timedCount } = outbox;
    if (packets.length === 0) return;
    outbox.packets = [];
    outbox.timedCount = 0;
    outbox.isUrgent = false;
    if (!this.#deps.net.send(peer, "main", raftFrame(packets))) return;
    for (let i = 0; i < timedCount; i++) this.#deps.heartbeatSent(peer);
  }
}

function addOutbox(outboxes: Map<NodeId, PeerOutbox>, peer: NodeId): PeerOutbox {
  const outbox: PeerOutbox = {
    peer,
    lastResponses: new Map(),
    packets: [],
    timedCount: 0,
    isUrgent: false,
    heartbeatAtMs: Number.NEGATIVE_INFINITY,
  };
  outboxes.set(peer, outbox);
  return outbox;
}

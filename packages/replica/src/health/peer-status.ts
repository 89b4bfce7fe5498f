/** Tracks the status that each peer last reported, for operators and load balancers. No guarantee depends on it. */

import type { LogIndex, MonotonicMs, NodeId, Term } from "@kqueuey/base";
import { logIndex, term } from "@kqueuey/base";
import type { RaftStatus } from "@kqueuey/raft";
import type { NodeRole } from "../wire/frame.ts";
import type { DiskSpace } from "./disk-space.ts";
import { LostEntriesDetector } from "./lost-entries.ts";
import { RoundTripTimes } from "./round-trip-times.ts";
import { DISK_FULL } from "./transfer-rules.ts";

/** The interval at which every node sends its status to its peers. */
export const STATUS_EVERY_MS = 500;
/** A node that has not reported for this long is unhealthy. */
const HEALTHY_WITHIN_MS = 2_000;

/** The latest known status of one node. */
export interface NodeReport {
  readonly id: NodeId;
  readonly role: NodeRole;
  readonly term: Term;
  readonly applied: LogIndex;
  readonly clientUrl: string;
  readonly healthy: boolean;
  /** The names of the node's active health problems, such as `disk.tight`. Undefined if it does not report them. */
  readonly conditions: readonly string[] | undefined;
  /** The round-trip time to the node. Only the leader measures it. */
  readonly roundTripMs?: number | undefined;
  /** Opaque information for operators from the node's host, or an empty string. */
  readonly nodeInfo: string;
}

interface ReportedStatus {
  readonly role: NodeRole;
  readonly term: Term;
  readonly applied: LogIndex;
  readonly clientUrl: string;
  readonly atMs: MonotonicMs;
}

/** The last reported status of every peer. */
export class PeerStatusTracker {
  readonly trips: RoundTripTimes = new RoundTripTimes();
  readonly diskSpace: DiskSpace;
  readonly #statuses = new Map<NodeId, ReportedStatus>();
  readonly #conditions = new Map<NodeId, readonly string[]>();
  readonly #full = new Set<NodeId>();
  readonly #nodeInfo = new Map<NodeId, string>();
  /** The peers whose replica is open on the current connection. Before that, they do not respond to heartbeats. */
  readonly #open = new Set<NodeId>();
  readonly #lostEntries = new LostEntriesDetector();

  constructor(diskSpace: DiskSpace) {
    this.diskSpace = diskSpace;
  }

  /** Records a peer's status frame. */
  onStatus(from: NodeId, status: Omit<ReportedStatus, "atMs">, nowMs: MonotonicMs): void {
    this.#statuses.set(from, { atMs: nowMs, ...status });
    if (status.role !== "unknown") this.#open.add(from);
  }

  /** A live view of the peers whose disks are full. */
  get full(): ReadonlySet<NodeId> {
    return this.#full;
  }

  /** Records a peer's conditions, including whether its disk is full. */
  onConditions(from: NodeId, names: readonly string[]): void {
    if (names.includes(DISK_FULL)) this.#full.add(from);
    else this.#full.delete(from);
    this.#conditions.set(from, names);
  }

  /** Records a peer's opaque node information. */
  onNodeInfo(from: NodeId, text: string): void {
    this.#nodeInfo.set(from, text);
  }

  /** Starts timing a heartbeat if the peer is able to respond. */
  onHeartbeatSent(to: NodeId, nowMs: MonotonicMs): void {
    if (this.#open.has(to)) this.trips.sent(to, nowMs);
  }

  /** Forgets the peer's per-connection state, because its next process may be a version that does not report it. */
  onDown(peer: NodeId): void {
    this.#open.delete(peer);
    this.#conditions.delete(peer);
    this.#full.delete(peer);
    this.diskSpace.onDown(peer);
    this.trips.forget(peer);
    this.#nodeInfo.delete(peer);
  }

  /** Returns the fields of a log event if this node leads group 0 and lacks entries that a peer has applied. */
  findLostEntries(
    status: Pick<RaftStatus, "role" | "term" | "lastIndex">,
  ): Readonly<Record<string, string | number>> | undefined {
    return this.#lostEntries.find(status, this.#statuses);
  }

  /** Returns the latest known status of a peer. */
  report(id: NodeId, nowMs: MonotonicMs): NodeReport {
    const status = this.#statuses.get(id);
    if (status === undefined) {
      const nothing = { term: term(0), applied: logIndex(0), clientUrl: "" };
      const unreported = { conditions: undefined, nodeInfo: "" };
      return { id, role: "unknown", ...nothing, healthy: false, ...unreported };
    }
    const healthy = nowMs - status.atMs <= HEALTHY_WITHIN_MS;
    const { role, term: at, applied, clientUrl } = status;
    const conditions = healthy ? this.#conditions.get(id) : undefined;
    const roundTripMs = this.trips.minMs(id);
    const nodeInfo = this.#nodeInfo.get(id) ?? "";
    const known = { term: at, applied, clientUrl, healthy, conditions, roundTripMs, nodeInfo };
    return { id, role: healthy ? role : "unknown", ...known };
  }
}

/** Returns the role that a node reports for itself. */
export function roleOf(
  status: Pick<RaftStatus, "id" | "probation" | "role" | "membership">,
): NodeRole {
  if (status.probation) return "probation";
  if (status.role === "leader") return "leader";
  const member = status.membership.members.find(({ id }) => id === status.id);
  if (member?.role !== "voter") return "learner";
  return status.role === "follower" ? "follower" : "candidate";
}

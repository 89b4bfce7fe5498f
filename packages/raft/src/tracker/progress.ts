/**
 * The leader's record of one follower's replication progress, and its states.
 *
 *     probe ---- accepted ---> replicate
 *       ^  \                     |
 *       |   `-- log compacted ->  snapshot
 *       `--- rejected, disconnected, restarted, snapshot done or failed
 */
import type { Incarnation, NodeId } from "@kqueuey/base";
import { Inflights } from "./inflights.ts";

/** The follower's log is not known to match at `next - 1`, so the leader sends one append at a time. */
export interface Probe {
  readonly kind: "probe";
  /** True while a probe is in flight. The next one follows its response or a later heartbeat response. */
  paused: boolean;
}

/** The logs match, so the leader pipelines appends up to the flow-control window. */
export interface Replicate {
  readonly kind: "replicate";
  readonly inflights: Inflights;
  /**
   * The value of `match` at the last heartbeat response, if appends were in flight. If `match` is the same at the next
   * response, an append may have been lost.
   */
  waitingAt: number | undefined;
}

/** The follower needs compacted entries, so the leader is sending a snapshot. */
export interface Snapshotting {
  readonly kind: "snapshot";
  /** The lowest acceptable snapshot index. */
  readonly indexMin: number;
}

/** How the leader currently replicates to a follower. */
export type ProgressState = Probe | Replicate | Snapshotting;

/**
 * Describes a follower whose responses the leader ignores because it may have lost its state. The times are those of
 * the first and the latest ignored response.
 */
export interface Suspicion {
  readonly sinceMs: number;
  readonly lastMs: number;
  /** The boot number and the incarnation in the latest ignored response. */
  readonly boot: number;
  readonly incarnation: Incarnation;
}

/** The leader's state for one follower. */
export interface Progress {
  readonly id: NodeId;
  /** The incarnation that acknowledged `match`. */
  readonly incarnation: Incarnation;
  state: ProgressState;
  /** The highest index that is durable on the follower and matches this log. It never decreases. */
  match: number;
  /** The index of the next entry to send. It is at least `match + 1`. */
  next: number;
  /** When the last trusted response arrived. */
  heardMs: number;
  /** When the last probe was sent. */
  probedMs: number;
  /**
   * True if the connection closed after the last response. The peer still counts for check-quorum until it times out.
   */
  isDisconnected: boolean;
  /** The follower's boot number, or 0 until it responds. */
  boot: number;
  /** The follower's previous boot number, or 0. Delayed messages from that boot are ignored. */
  previousBoot: number;
  /** The latest ReadIndex round that the follower confirmed. */
  round: number;
  /** True while entries for the follower are being read from storage. */
  reading: boolean;
  suspicion: Suspicion | undefined;
  /**
   * True if an uncommitted entry removes the follower. Replication continues so that the follower learns of its
   * removal.
   */
  leaving: boolean;
}

/** Creates the progress of a follower about which nothing is known yet. */
export function createProgress(
  member: { readonly id: NodeId; readonly incarnation: Incarnation },
  next: number,
  nowMs: number,
): Progress {
  return {
    id: member.id,
    incarnation: member.incarnation,
    state: { kind: "probe", paused: false },
    match: 0,
    next,
    heardMs: nowMs,
    probedMs: Number.NEGATIVE_INFINITY,
    isDisconnected: false,
    boot: 0,
    previousBoot: 0,
    round: 0,
    reading: false,
    suspicion: undefined,
    leaving: false,
  };
}

/** Enters the probe state, starting at index `next`. */
export function becomeProbe(progress: Progress, next: number): void {
  progress.state = { kind: "probe", paused: false };
  progress.next = next;
}

/** Enters the replicate state, starting after the match index. */
export function becomeReplicate(progress: Progress): void {
  progress.state = {
    kind: "replicate",
    inflights: new Inflights(),
    waitingAt: undefined,
  };
  progress.next = progress.match + 1;
}

/** Enters the snapshot state, which pauses appends. */
export function becomeSnapshot(progress: Progress, indexMin: number): void {
  progress.state = { kind: "snapshot", indexMin };
}

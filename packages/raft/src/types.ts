/**
 * Raft's persistent data types: entries, hard state and membership. They are plain data that storage writes and the
 * wire carries. An entry's bytes are shared rather than copied, so the caller must not modify them after passing them
 * to Raft.
 */
import type { Incarnation, LogIndex, MonotonicMs, NodeId, Term } from "@kqueuey/base";

/**
 * The kind of a log entry. `commands` entries go to the state machine, a `noop` entry starts a leader's term (paper
 * §8), and a `membership` entry holds an encoded {@link Membership} that Raft itself reads.
 */
export type EntryKind = "noop" | "commands" | "membership";

/** The byte that encodes each kind on disk and on the wire. These values must never change. */
export const ENTRY_KIND_CODES: Readonly<Record<EntryKind, number>> = {
  noop: 0,
  commands: 1,
  membership: 2,
};

/** Decodes an entry kind. Returns undefined for an unknown code. */
export function entryKindOf(code: number): EntryKind | undefined {
  switch (code) {
    case 0:
      return "noop";
    case 1:
      return "commands";
    case 2:
      return "membership";
    default:
      return undefined;
  }
}

/** One entry of the replicated log. (index, term) identifies it uniquely and permanently within its group. */
export interface Entry {
  /** The term of the leader that created the entry, at least 1. */
  readonly term: Term;
  /** The position in the log. Indexes start at 1 and have no gaps. */
  readonly index: LogIndex;
  readonly kind: EntryKind;
  /** Immutable, because it is shared with the WAL, the peers and the state machine. Empty for `noop`. */
  readonly data: Uint8Array;
}

/**
 * The state that must be durable before a message that depends on it is sent (paper figure 2, "persistent state"). A
 * change of `commit` alone never forces a write: it is only a hint that lets a restarted node apply entries early.
 */
export interface HardState {
  readonly term: Term;
  /** The node that this node voted for in `term`, or 0 if it has not voted. */
  readonly vote: NodeId | 0;
  /** The incarnation under which this node acknowledges and votes, or 0 during probation. */
  readonly incarnation: Incarnation;
  /** A lower bound of the commit index. */
  readonly commit: LogIndex;
}

/**
 * A `voter` counts in quorums. A `learner` receives the log but never counts. A `joining` member is a learner that the
 * leader promotes to voter automatically once it has caught up.
 */
export type MemberRole = "voter" | "learner" | "joining";

/** One incarnation of a node in a group. A node whose disk was wiped keeps its id and gets a higher incarnation. */
export interface Member {
  readonly id: NodeId;
  /** At least 1. */
  readonly incarnation: Incarnation;
  readonly role: MemberRole;
}

/**
 * The members of a group. While `outgoing` is not empty, the group is in joint consensus, and a decision needs both a
 * majority of the voters in `members` and a majority of `outgoing` (paper §6).
 */
export interface Membership {
  /** Ordered by id, without duplicates. */
  readonly members: readonly Member[];
  /** The voters before the change, ordered by id. Empty except during joint consensus. */
  readonly outgoing: readonly Member[];
  /** The highest incarnation ever assigned in this group, which ensures that none is reused. */
  readonly lastIncarnation: Incarnation;
}

/** A membership and the index of its entry. It takes effect as soon as that entry is appended. */
export interface MembershipAt {
  /** 0 for the bootstrap membership. */
  readonly index: LogIndex;
  readonly membership: Membership;
}

/** Describes a snapshot or checkpoint, which replaces all entries up to `index`. */
export interface SnapshotMeta {
  readonly index: LogIndex;
  /** The term of the entry at `index`. It is 0 only for index 0. */
  readonly term: Term;
  /** The membership in effect at `index`. */
  readonly membership: MembershipAt;
  /** The match records up to `index`. A node that installs the snapshot never sees the entries that held them. */
  readonly recorded: readonly RecordedMatch[];
}

/** A log index and the term of its entry. */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

/** A run of entries with the same term, from `from` up to the next run. */
export interface TermRun {
  readonly from: LogIndex;
  readonly term: Term;
}

/**
 * Identifies the sender of a vote or an acknowledgement, so that the recipient can detect a node whose disk was lost or
 * restored from an old copy. See readmission.ts.
 */
export interface Identity {
  readonly incarnation: Incarnation;
  /** The sender's boot number. See {@link RaftInitial.boot}. */
  readonly boot: number;
  /** The last index of the sender's log when it started. */
  readonly bootLastIndex: LogIndex;
}

/** Records that a member acknowledged `match` during boot `boot`, so no later boot may have a shorter log. */
export interface RecordedMatch {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly boot: number;
  readonly match: LogIndex;
}

/** The state that storage recovered at startup. The log contains the entries after `base.index` up to `lastIndex`. */
export interface RaftInitial {
  readonly hardState: HardState;
  /** The position just before the first entry, or (0, 0) if the log starts at index 1. */
  readonly base: LogPosition;
  /** The terms of the entries after `base.index`, in order. Empty if the log is empty. */
  readonly termRuns: readonly TermRun[];
  /** Equal to `base.index` if the log is empty. */
  readonly lastIndex: LogIndex;
  /** The newest entries, if storage has them in memory. They are contiguous and end at `lastIndex`. */
  readonly tail: readonly Entry[];
  /** The state machine's applied index, between `base.index` and `lastIndex`. Applying resumes after it. */
  readonly applied: LogIndex;
  /** The membership in effect at `applied`, from the checkpoint. */
  readonly membership: MembershipAt;
  /** All `membership` entries after `applied`, in order. Earlier ones are ignored. */
  readonly membershipEntries: readonly Entry[];
  /**
   * The boot number, which identifies this process start, from 1 to 2^53 - 1. It is stored in the data directory and
   * increased at every start by a random step of 1 to 2^32; an empty directory also starts at a random value. Unlike a
   * counter, random steps distinguish two starts from copies of the same directory.
   */
  readonly boot: number;
  /**
   * True if the data directory is empty, corrupt or provably stale. The node then does not vote or campaign, and its
   * acknowledgements do not count, until the leader readmits it. Probation is persisted as incarnation 0, so it
   * survives a restart.
   */
  readonly probation: boolean;
  /** True if this node has just created the group as its only voter. It then campaigns at the first tick. */
  readonly isFounder?: boolean;
  /** The match records up to `applied`, from the checkpoint. */
  readonly recorded: readonly RecordedMatch[];
  /** The newest match vector after `applied`, committed or not, and the index of its entry. */
  readonly newestVector?:
    | { readonly index: LogIndex; readonly vector: readonly RecordedMatch[] }
    | undefined;
  readonly nowMs: MonotonicMs;
}

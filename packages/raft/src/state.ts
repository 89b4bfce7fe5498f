/**
 * The mutable Raft state of one node in one group, and the functions that manage its election timer. The package's
 * other modules operate on this state. Only raft.ts holds an instance, and the package does not export it.
 */
import {
  assert,
  between,
  type Incarnation,
  incarnation,
  type LogIndex,
  logIndex,
  type MonotonicMs,
  must,
  type NodeId,
  type Random,
  type Term,
  term,
} from "@kqueuey/base";
import { findVoter } from "./confchange/change.ts";
import { decodeMembership } from "./confchange/codec.ts";
import { MembershipLog } from "./confchange/membership-log.ts";
import type { RaftConfig } from "./config.ts";
import { RaftLog } from "./log.ts";
import { MatchRecords, provenMatches } from "./match-records.ts";
import { Outbox } from "./outbox.ts";
import { voterSets } from "./quorum/joint.ts";
import type { ReadIndexQueue } from "./read-index.ts";
import type { ProgressTracker } from "./tracker/tracker.ts";
import type {
  HardState,
  Identity,
  Membership,
  RaftInitial,
  RecordedMatch,
  SnapshotMeta,
} from "./types.ts";
import { Unstable } from "./unstable.ts";

/** A response to a vote or pre-vote request. It counts only for the incarnation that cast it. */
export interface Vote {
  readonly granted: boolean;
  readonly incarnation: Incarnation;
}

/** The responses that a candidate has received, by voter. */
export type Votes = Map<NodeId, Vote>;

/** A leadership transfer in progress (dissertation §3.10). */
export interface Transfer {
  readonly to: NodeId;
  readonly deadlineMs: number;
  /** True once TimeoutNow has been sent. */
  sent: boolean;
  /** If true, the leader steps down at the deadline even if `to` has not taken over. */
  readonly stepDown: boolean;
}

/** A new incarnation that the leader has assigned to one boot of a new or readmitted node. */
export interface Admission {
  readonly incarnation: Incarnation;
  /** Undefined until a newly added member first responds, because its boot number is unknown before that. */
  boot: number | undefined;
  /** The index of the membership entry that assigns the incarnation. */
  readonly index: number;
}

/** The state that only a leader has. It is discarded on step-down. */
export interface LeaderState {
  readonly tracker: ProgressTracker;
  readonly reads: ReadIndexQueue;
  readonly admissions: Map<NodeId, Admission>;
  /** The index of this term's no-op entry. Reads and membership changes wait until it is committed. */
  readonly firstIndex: number;
  heartbeatDueMs: number;
  /** Check-quorum is suspended before this time. See stall.ts. */
  checkQuorumFromMs: number;
  transfer: Transfer | undefined;
  /** True if there may be new appends to send. `ready()` checks and clears it. */
  appendsDue: boolean;
  /** The bytes of this leader's entries that are not committed yet. */
  uncommittedBytes: number;
}

/** The current role and the state that is specific to it. */
export type Role =
  | { readonly kind: "follower" }
  | { readonly kind: "pre-candidate"; readonly votes: Votes; repeatDueMs: number }
  | { readonly kind: "candidate"; readonly votes: Votes }
  | { readonly kind: "leader"; readonly lead: LeaderState };

/** The complete Raft state of one node. */
export interface RaftCore {
  readonly config: RaftConfig;
  readonly random: Random;
  readonly boot: number;
  readonly bootLastIndex: LogIndex;
  readonly log: RaftLog;
  readonly unstable: Unstable;
  readonly memberships: MembershipLog;
  readonly records: MatchRecords;
  /** The nodes whose latest vote or vote request was ignored because they lost acknowledged entries. */
  readonly amnesiacs: Set<NodeId>;
  /** The rivals for which this node has postponed its campaign in the current election. See split-votes.ts. */
  readonly deferredTo: Set<NodeId>;
  readonly outbox: Outbox;

  /** The nodes in the order in which they campaign when the leader disconnects. See failover-rank.ts. */
  failoverOrder: readonly NodeId[];
  nowMs: MonotonicMs;
  term: Term;
  vote: NodeId | 0;
  incarnation: Incarnation;
  leader: NodeId | 0;
  /** The last leader if its connection closed and no leader has been known since, and otherwise 0. */
  disconnectedLeader: NodeId | 0;
  role: Role;
  commit: number;
  /** The applied index, as reported by the driver. */
  applied: number;
  /** The highest committed index that was passed to the driver to apply. */
  applying: number;
  /** The highest index known to match the current leader's log. A follower never commits beyond it. */
  verified: number;
  /** The highest index that was acknowledged to the current leader. */
  acknowledged: number;
  /** When the leader was last heard from. Vote requests are ignored for a while after that. */
  leaderHeardMs: number;
  /** Randomised on each role change, so that nodes do not campaign simultaneously. */
  electionTimeoutMs: number;
  electionDueMs: number;
  /** A TimeoutNow that is read before this time may have waited through a stall, and its transfer may have ended. */
  obeysTransfersFromMs: number;
  /** The snapshot being installed, if any. Appending and applying pause meanwhile. */
  installing: SnapshotMeta | undefined;
  /** This node's current identity. It is rebuilt when the incarnation changes. */
  identity: Identity;
}

/**
 * Returns the match vector in `entry`, capped at the index that is known to be committed. The cap is needed even if the
 * entry itself is committed. A leader that lacked the entry may have overwritten, on a healthy node, some entries that
 * the vector covers, and a later leader may have committed the entry after all. That healthy node may then have
 * restarted with a shorter log than the vector records.
 */
export function provenRecords(
  vector: readonly RecordedMatch[],
  entry: { readonly index: number; readonly term: number },
  { log, memberships, commit, term }: Pick<RaftCore, "log" | "memberships" | "commit" | "term">,
): readonly RecordedMatch[] {
  return provenMatches(vector, {
    voters: voterSets(memberships.at(entry.index).membership),
    isFromVectorTerm: (at) => log.termAt(at) === entry.term,
    // The commit index cannot be used if the entry was replaced in this log, or if a later leader may have lacked the
    // entry.
    committed:
      log.matches(entry.index, entry.term) && log.hasEveryTermAfter(entry.term, term) ? commit : 0,
  });
}

/** Creates the state of a recovered node: a follower that knows no leader. */
export function createCore(config: RaftConfig, initial: RaftInitial, random: Random): RaftCore {
  const { hardState } = initial;
  const ownIncarnation = initial.probation ? incarnation(0) : hardState.incarnation;
  const log = new RaftLog(initial.base, initial.termRuns, {
    index: initial.lastIndex,
    tail: initial.tail,
  });
  const memberships = new MembershipLog(initial.membership);
  assert(
    initial.membership.index <= initial.applied,
    "the initial membership must not be newer than the applied index",
  );
  for (const entry of initial.membershipEntries) {
    if (entry.index <= initial.applied) continue;
    const membership = must(
      decodeMembership(entry.data),
      "a valid membership entry in the local log",
    );
    memberships.push({ index: entry.index, membership });
  }
  assert(initial.applied >= log.baseIndex, "the log has a gap after the applied index");
  assert(initial.applied <= log.lastIndex, "the applied index is beyond the end of the log");
  assert(Number.isSafeInteger(initial.boot) && initial.boot > 0, "boot must be 1 or more");
  const commit = Math.max(initial.applied, Math.min(hardState.commit, log.lastIndex));
  // If corruption lost the hard state, the term must still be at least that of the last entry.
  const ownTerm = term(Math.max(hardState.term, log.lastTerm));
  const records = new MatchRecords(initial.recorded);
  const { newestVector } = initial;
  if (newestVector !== undefined) {
    const { index, vector } = newestVector;
    const entry = {
      index,
      term: must(log.termAt(index), "the term of the newest match vector's entry"),
    };
    records.merge(provenRecords(vector, entry, { log, memberships, commit, term: ownTerm }));
  }
  const core: RaftCore = {
    config,
    random,
    boot: initial.boot,
    bootLastIndex: initial.lastIndex,
    log,
    unstable: new Unstable(log.lastIndex, hardState),
    memberships,
    records,
    amnesiacs: new Set(),
    deferredTo: new Set(),
    outbox: new Outbox(),
    failoverOrder: [],
    nowMs: initial.nowMs,
    term: ownTerm,
    vote: ownTerm === hardState.term ? hardState.vote : 0,
    incarnation: ownIncarnation,
    leader: 0,
    disconnectedLeader: 0,
    role: { kind: "follower" },
    commit,
    applied: initial.applied,
    applying: initial.applied,
    verified: 0,
    acknowledged: 0,
    leaderHeardMs: Number.NEGATIVE_INFINITY,
    electionTimeoutMs: config.electionTimeoutMaxMs,
    electionDueMs: initial.nowMs,
    obeysTransfersFromMs: initial.nowMs,
    installing: undefined,
    identity: { incarnation: ownIncarnation, boot: initial.boot, bootLastIndex: initial.lastIndex },
  };
  resetElectionTimer(core);
  if (initial.isFounder === true) core.electionDueMs = core.nowMs;
  return core;
}

/** Returns the current in-memory hard state. */
export function hardStateOf(core: RaftCore): HardState {
  return {
    term: core.term,
    vote: core.vote,
    incarnation: core.incarnation,
    commit: logIndex(core.commit),
  };
}

/** Returns true while this node has no incarnation, and therefore neither votes nor counts towards a quorum. */
export function inProbation(core: RaftCore): boolean {
  return core.incarnation === 0;
}

/**
 * Returns true if this node may become leader, which requires it to be a voter under its current incarnation. It also
 * may while the entry that demotes or removes it is uncommitted, without counting its own vote: it may have the only
 * up-to-date log, and the group then needs it to complete the change (dissertation §4.2.2).
 */
export function isPromotable(core: RaftCore): boolean {
  const { latest } = core.memberships;
  if (isOwnVoter(core, latest.membership)) return true;
  if (latest.index <= core.commit) return false;
  return isOwnVoter(core, core.memberships.at(latest.index - 1).membership);
}

function isOwnVoter(core: RaftCore, membership: Membership): boolean {
  return findVoter(membership, core.config.id)?.incarnation === core.incarnation;
}

/** The maximum time that slow disks may add to the election timeout. */
const DISK_ALLOWANCE_MS_MAX = 5_000;

/**
 * Restarts the election timer with a new random timeout. A vote needs two writes before it counts, one on the candidate
 * and one on the voter, so the deadline is extended by twice the recent write latency.
 */
export function resetElectionTimer(core: RaftCore): void {
  const { electionTimeoutMinMs, electionTimeoutMaxMs } = core.config;
  core.electionTimeoutMs = between(core.random, electionTimeoutMinMs, electionTimeoutMaxMs);
  const diskAllowanceMs = Math.min(2 * core.unstable.writeMs(core.nowMs), DISK_ALLOWANCE_MS_MAX);
  core.electionDueMs = core.nowMs + core.electionTimeoutMs + diskAllowanceMs;
}

/** Restarts the election timer after hearing from the leader. */
export function recordLeaderContact(core: RaftCore): void {
  core.leaderHeardMs = core.nowMs;
  core.disconnectedLeader = 0;
  if (core.deferredTo.size > 0) core.deferredTo.clear();
  core.electionDueMs = core.nowMs + core.electionTimeoutMs;
}

/** Returns true if a leader was heard from so recently that vote requests must be ignored (dissertation §4.2.3). */
export function hasRecentLeader(core: RaftCore): boolean {
  if (core.role.kind === "leader") return true;
  return core.leader !== 0 && core.nowMs - core.leaderHeardMs < core.config.electionTimeoutMinMs;
}

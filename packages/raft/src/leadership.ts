/** The transition to leader, and the building blocks of the leader's heartbeats, transfers and membership changes. */
import type { LogIndex, NodeId, Term } from "@kqueuey/base";
import { encodeMembership } from "./confchange/codec.ts";
import { jointHolds, voterSets } from "./quorum/joint.ts";
import { ReadIndexQueue } from "./read-index.ts";
import { appendAsLeader } from "./replication.ts";
import { send } from "./role.ts";
import type { LeaderState, RaftCore } from "./state.ts";
import type { Progress } from "./tracker/progress.ts";
import { ProgressTracker } from "./tracker/tracker.ts";
import type { Membership } from "./types.ts";

/** The number of heartbeat intervals for which a peer may be silent and still count as responding promptly. */
const PROMPT_HEARTBEATS = 3;

const NO_DATA = new Uint8Array(0);

/** Becomes leader and appends a no-op entry, whose commit establishes the commit index for this term (paper §8). */
export function becomeLeader(core: RaftCore): LeaderState {
  const tracker = new ProgressTracker({
    id: core.config.id,
    durableTo: () => core.unstable.durableTo,
  });
  const lead: LeaderState = {
    tracker,
    reads: new ReadIndexQueue(core.config.readsMax),
    admissions: new Map(),
    firstIndex: core.log.lastIndex + 1,
    heartbeatDueMs: core.nowMs,
    checkQuorumFromMs: core.nowMs,
    transfer: undefined,
    appendsDue: true,
    uncommittedBytes: 0,
  };
  tracker.applyMembership(core.memberships.latest.membership, core.log.lastIndex, core.nowMs);
  core.role = { kind: "leader", lead };
  core.leader = core.config.id;
  core.disconnectedLeader = 0;
  appendAsLeader(core, lead, { kind: "noop", data: NO_DATA });
  return lead;
}

/** Appends a membership entry, which takes effect immediately (paper §6). */
export function appendMembership(
  core: RaftCore,
  lead: LeaderState,
  membership: Membership,
): { readonly index: LogIndex; readonly term: Term } {
  const before = core.log.lastIndex;
  const entry = appendAsLeader(core, lead, {
    kind: "membership",
    data: encodeMembership(membership),
  });
  core.memberships.push({ index: entry.index, membership });
  lead.tracker.applyMembership(membership, before, core.nowMs);
  return { index: entry.index, term: entry.term };
}

/** Returns true if the latest membership entry is committed. */
export function membershipIsCommitted(core: RaftCore): boolean {
  return core.memberships.latest.index <= core.commit;
}

/** Sends a heartbeat to every peer. Each heartbeat carries the number of the latest ReadIndex round. */
export function broadcastHeartbeats(core: RaftCore, lead: LeaderState): void {
  for (const progress of lead.tracker.peers) {
    send(core, {
      kind: "heartbeat",
      from: core.config.id,
      to: progress.id,
      term: core.term,
      commit: heartbeatCommit(core, progress),
      round: lead.reads.roundNumber,
    });
  }
}

/** Sends TimeoutNow once the transfer target has the whole log. It is called again after each acknowledgement. */
export function tryTransfer(core: RaftCore, lead: LeaderState): void {
  const { transfer } = lead;
  if (transfer === undefined || transfer.sent) return;
  const progress = lead.tracker.get(transfer.to);
  if (progress === undefined || progress.match < core.log.lastIndex) return;
  transfer.sent = true;
  sendTimeoutNow(core, transfer.to);
}

/** Tells `to` to start an election immediately. */
export function sendTimeoutNow(core: RaftCore, to: NodeId): void {
  send(core, { kind: "timeout-now", from: core.config.id, to, term: core.term });
}

/** Returns the connected, recently active voter with the highest match index, if there is one. */
export function bestSuccessor(core: RaftCore, lead: LeaderState): Progress | undefined {
  let best: Progress | undefined;
  for (const { id } of lead.tracker.voters.incoming) {
    const progress = lead.tracker.get(id);
    if (progress === undefined || progress.isDisconnected || !isActive(core, progress)) continue;
    if (best === undefined || progress.match > best.match) best = progress;
  }
  return best;
}

/** Returns true if the peer responded within the maximum election timeout. */
export function isActive(core: RaftCore, progress: Progress): boolean {
  return core.nowMs - progress.heardMs < core.config.electionTimeoutMaxMs;
}

/** Returns true if the reachable voters form a quorum of `membership`, so that a change to it can commit. */
export function hasReachableQuorum(
  core: RaftCore,
  lead: LeaderState,
  membership: Membership,
): boolean {
  return jointHolds(voterSets(membership), (member) => {
    if (member.id === core.config.id) return true;
    const progress = lead.tracker.get(member.id);
    if (progress === undefined || progress.suspicion !== undefined) return false;
    return !progress.isDisconnected && isActive(core, progress);
  });
}

/**
 * Returns true if a quorum of `membership` has acknowledged an entry of this leader and responded to its last few
 * heartbeats. A node that has lost power counts as reachable for a whole election timeout.
 */
export function hasPromptQuorum(
  core: RaftCore,
  lead: LeaderState,
  membership: Membership,
): boolean {
  const sinceMs = core.nowMs - PROMPT_HEARTBEATS * core.config.heartbeatMs;
  return jointHolds(voterSets(membership), ({ id }) => {
    const progress = lead.tracker.get(id);
    if (progress === undefined) return id === core.config.id;
    return progress.match > 0 && progress.heardMs >= sinceMs;
  });
}

function heartbeatCommit(core: RaftCore, progress: Progress): LogIndex {
  return Math.min(core.commit, progress.match) as LogIndex;
}

/** The leader's handlers for follower responses, clock ticks, proposals, reads and administrative requests. */
import { logIndex, type NodeId } from "@kqueuey/base";
import { applyChange, findVoter, isJoint, leaveJoint } from "./confchange/change.ts";
import {
  appendMembership,
  bestSuccessor,
  broadcastHeartbeats,
  hasPromptQuorum,
  hasReachableQuorum,
  isActive,
  membershipIsCommitted,
  sendTimeoutNow,
  tryTransfer,
} from "./leadership.ts";
import type { AppendAccepted, AppendRejected, HeartbeatResponse } from "./message.ts";
import { acceptIdentity, expectNewMember, proposeReadmission } from "./readmission.ts";
import {
  advanceCommit,
  appendAsLeader,
  recordAccepted,
  recordRejected,
  resumeAfterHeartbeat,
} from "./replication.ts";
import type {
  MembershipChange,
  MembershipChangeResult,
  ProposeResult,
  ReadIndexResult,
  StepDownReason,
  TransferResult,
} from "./results.ts";
import { becomeFollower } from "./role.ts";
import type { LeaderState, RaftCore } from "./state.ts";
import { becomeProbe, type Progress } from "./tracker/progress.ts";
import type { Member } from "./types.ts";

/** Handles an acknowledged append, which may advance the commit index or complete a transfer. */
export function handleAppendAccepted(
  core: RaftCore,
  lead: LeaderState,
  message: AppendAccepted,
): void {
  const progress = trustedSender(core, lead, message);
  if (progress === undefined || message.match > core.log.lastIndex) return;
  recordAccepted(lead, progress, message);
  maybeCommit(core, lead);
  if (core.role.kind === "leader") tryTransfer(core, lead);
}

/** Handles a rejected append by probing from an earlier index. */
export function handleAppendRejected(
  core: RaftCore,
  lead: LeaderState,
  message: AppendRejected,
): void {
  const progress = trustedSender(core, lead, message);
  if (progress !== undefined) recordRejected(core, { lead, progress }, message);
}

/** Handles a heartbeat response, which confirms leadership for pending reads and resumes stalled replication. */
export function handleHeartbeatResponse(
  core: RaftCore,
  lead: LeaderState,
  message: HeartbeatResponse,
): void {
  const progress = trustedSender(core, lead, message);
  if (progress === undefined) return;
  if (message.round <= lead.reads.roundNumber) {
    progress.round = Math.max(progress.round, message.round);
  }
  finishReads(core, lead);
  resumeAfterHeartbeat(core, lead, progress);
}

/** Advances the commit index if possible, then continues any membership change that was waiting for it. */
export function maybeCommit(core: RaftCore, lead: LeaderState): void {
  if (advanceCommit(core, lead)) advanceMembership(core, lead);
}

/** Runs the leader's timers: check-quorum, the transfer deadline, slow-disk detection and heartbeats. */
export function tickLeader(core: RaftCore, lead: LeaderState): void {
  const { config } = core;
  const hasQuorum = lead.tracker.quorumHolds((progress) => isActive(core, progress));
  if (!hasQuorum && core.nowMs >= lead.checkQuorumFromMs) {
    // Check-quorum: a leader that cannot reach a majority would only block clients (dissertation §6.2).
    becomeFollower(core, core.term, 0);
    return;
  }
  if (lead.transfer !== undefined && core.nowMs >= lead.transfer.deadlineMs) {
    const { stepDown } = lead.transfer;
    lead.transfer = undefined;
    if (stepDown) {
      stepDownNow(core, lead);
      return;
    }
  }
  const waitingSinceMs = core.unstable.waitingSinceMs;
  if (waitingSinceMs !== undefined && core.nowMs - waitingSinceMs > config.electionTimeoutMaxMs) {
    transferToBestSuccessor(core, lead, "slow-disk");
  }
  if (core.nowMs >= lead.heartbeatDueMs) {
    lead.heartbeatDueMs = core.nowMs + config.heartbeatMs;
    broadcastHeartbeats(core, lead);
  }
  // Pending reads may be waiting for a peer that has since been removed. No response would complete them, so check
  // here.
  finishReads(core, lead);
  advanceMembership(core, lead);
}

/** Appends one `commands` entry per item of `batch`, unless a transfer or the uncommitted limit prevents it. */
export function propose(
  core: RaftCore,
  lead: LeaderState,
  batch: readonly Uint8Array[],
): ProposeResult {
  if (lead.transfer !== undefined) return { ok: false, reason: "transferring" };
  if (lead.uncommittedBytes >= core.config.uncommittedBytesMax)
    return { ok: false, reason: "full" };
  const firstIndex = logIndex(core.log.lastIndex + 1);
  for (const data of batch) appendAsLeader(core, lead, { kind: "commands", data });
  return { ok: true, firstIndex, term: core.term };
}

/** Queues a linearizable read for the next heartbeat round. */
export function readIndex(lead: LeaderState, context: number): ReadIndexResult {
  return lead.reads.add(context) ? { ok: true } : { ok: false, reason: "full" };
}

/** Starts a heartbeat round for the queued reads, provided that an entry of this term is committed. */
export function beginReads(core: RaftCore, lead: LeaderState): void {
  if (!lead.reads.roundDue || core.commit < lead.firstIndex) return;
  lead.reads.beginRound(core.commit);
  broadcastHeartbeats(core, lead);
  finishReads(core, lead);
}

/** Returns true if `beginReads` would start a round. */
export function readsAreDue(core: RaftCore, lead: LeaderState): boolean {
  return lead.reads.roundDue && core.commit >= lead.firstIndex;
}

/** Starts a leadership transfer to voter `to` (dissertation §3.10). */
export function transferLeadership(core: RaftCore, lead: LeaderState, to: NodeId): TransferResult {
  if (lead.transfer !== undefined) return { ok: false, reason: "transferring" };
  if (to === core.config.id) return { ok: true, to };
  const isVoter = lead.tracker.voters.incoming.some((member) => member.id === to);
  if (!isVoter) return { ok: false, reason: "not-a-voter" };
  beginTransfer(core, lead, { to, stepDown: false });
  return { ok: true, to };
}

/** Transfers leadership to the best successor. Except on shutdown, the leader steps down even if the transfer fails. */
export function transferToBestSuccessor(
  core: RaftCore,
  lead: LeaderState,
  reason: StepDownReason,
): TransferResult {
  if (lead.transfer !== undefined) return { ok: false, reason: "transferring" };
  // A transfer helps only if the followers' disks are faster. The evidence is that they have committed entries that are
  // not yet durable on this node.
  if (reason === "slow-disk" && core.commit <= core.unstable.durableTo)
    return { ok: false, reason: "no-target" };
  const best = bestSuccessor(core, lead);
  if (best === undefined) return { ok: false, reason: "no-target" };
  beginTransfer(core, lead, { to: best.id, stepDown: reason !== "shutdown" });
  return { ok: true, to: best.id };
}

/** Validates a membership change and appends its entry. Only one change may be in progress. */
export function changeMembership(
  core: RaftCore,
  lead: LeaderState,
  change: MembershipChange,
  canWait: boolean,
): MembershipChangeResult {
  const reject = (
    reason: Exclude<MembershipChangeResult, { readonly ok: true }>["reason"],
    detail: string,
  ): MembershipChangeResult => ({ ok: false, reason, detail });
  if (lead.transfer !== undefined)
    return reject("transferring", "a leadership transfer is in progress");
  const { membership } = core.memberships.latest;
  // The dissertation's original algorithm lacked this check, which made single-server changes unsafe.
  if (core.commit < lead.firstIndex)
    return reject("not-ready", "the leader has not committed an entry in its term yet");
  if (!membershipIsCommitted(core) || isJoint(membership)) {
    return reject("in-progress", "the previous membership change is still in progress");
  }
  const outcome = applyChange(membership, change);
  if (!outcome.ok) return reject("invalid", outcome.detail);
  const laggard = change.find(
    (step) => step.kind === "promote" && !hasCaughtUp(core, lead, step.id),
  );
  if (laggard !== undefined) return reject("lagging", `node ${laggard.id} has not caught up`);
  const isPrompt = !canWait || hasPromptQuorum(core, lead, outcome.membership);
  if (!isPrompt || !hasReachableQuorum(core, lead, outcome.membership)) {
    return reject("unhealthy", "too few of the resulting voters are reachable to form a quorum");
  }
  const { index, term } = appendMembership(core, lead, outcome.membership);
  for (const step of change) {
    if (step.kind === "add" || step.kind === "add-learner") expectNewMember(core, lead, step.id);
  }
  return { ok: true, index, term, joint: isJoint(outcome.membership) };
}

/** Handles a closed connection to a follower. Appends in flight are lost, so the leader goes back to probing. */
export function handlePeerDisconnected(lead: LeaderState, id: NodeId): void {
  const progress = lead.tracker.get(id);
  if (progress === undefined) return;
  progress.isDisconnected = true;
  if (progress.state.kind !== "replicate") return;
  becomeProbe(progress, progress.match + 1);
  progress.state = { kind: "probe", paused: true };
}

/**
 * Performs the leader's automatic membership steps, one at a time: leaving joint consensus, stepping down after its own
 * removal, readmitting a node and promoting a joining member.
 */
function advanceMembership(core: RaftCore, lead: LeaderState): void {
  if (core.commit < lead.firstIndex || !membershipIsCommitted(core)) return;
  lead.tracker.dropLeaving();
  const { membership } = core.memberships.latest;
  if (isJoint(membership)) {
    appendMembership(core, lead, leaveJoint(membership));
    return;
  }
  if (findVoter(membership, core.config.id) === undefined) {
    stepDownNow(core, lead);
    return;
  }
  if (lead.transfer !== undefined) return;
  if (!proposeReadmission(core, lead)) promoteJoining(core, lead);
}

function promoteJoining(core: RaftCore, lead: LeaderState): void {
  const { membership } = core.memberships.latest;
  const ready = membership.members.find(
    (member) => member.role === "joining" && hasCaughtUp(core, lead, member.id),
  );
  if (ready === undefined) return;
  const members = membership.members.map(
    (member): Member => (member === ready ? { ...member, role: "voter" } : member),
  );
  appendMembership(core, lead, { ...membership, members });
}

function hasCaughtUp(core: RaftCore, lead: LeaderState, id: NodeId): boolean {
  const progress = lead.tracker.get(id);
  if (progress?.state.kind !== "replicate" || !isActive(core, progress)) return false;
  // The leader ignores a suspect peer's responses, so as a voter the peer would only raise the quorum size.
  if (progress.suspicion !== undefined) return false;
  if (progress.match < lead.firstIndex) return false;
  return progress.match + core.config.promotionLagEntriesMax >= core.log.lastIndex;
}

/** Steps down after this node was removed or became unfit to lead, and asks the best successor to campaign. */
function stepDownNow(core: RaftCore, lead: LeaderState): void {
  const best = bestSuccessor(core, lead);
  if (best !== undefined) sendTimeoutNow(core, best.id);
  becomeFollower(core, core.term, 0);
  // Delay this node's own candidacy so that another node wins.
  core.electionDueMs += core.config.electionTimeoutMaxMs;
}

function beginTransfer(
  core: RaftCore,
  lead: LeaderState,
  target: { readonly to: NodeId; readonly stepDown: boolean },
): void {
  const deadlineMs = core.nowMs + core.config.electionTimeoutMaxMs;
  lead.transfer = { ...target, deadlineMs, sent: false };
  tryTransfer(core, lead);
}

function finishReads(core: RaftCore, lead: LeaderState): void {
  const open = lead.reads.openRound;
  if (open === undefined) return;
  if (!lead.tracker.quorumHolds((progress) => progress.round >= open)) return;
  lead.reads.finishRound(core.outbox.readStates);
}

/** Returns the sender's progress if its response counts: it is a member with the right incarnation and intact state. */
function trustedSender(
  core: RaftCore,
  lead: LeaderState,
  message: AppendAccepted | AppendRejected | HeartbeatResponse,
): Progress | undefined {
  const progress = lead.tracker.get(message.from);
  if (progress === undefined) return undefined;
  return acceptIdentity(core, { lead, progress }, message.identity) ? progress : undefined;
}

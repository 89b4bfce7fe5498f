/**
 * Prevents split votes by the order of messages, which holds however late the nodes run. Staggered timers alone do not
 * suffice, because a node that is short of CPU may notice a failure later than the next node's turn. These rules only
 * change when a node campaigns, so safety does not depend on them.
 */
import { failoverDelayMs } from "./failover-rank.ts";
import type { PreVoteRequest } from "./message.ts";
import { voterSets } from "./quorum/joint.ts";
import type { RaftCore, Votes } from "./state.ts";

/**
 * Postpones this node's own campaign, because it grants the pre-vote `request`. A node defers to each rival only once
 * per election, so a rival that can send but cannot win does not block the group.
 */
export function deferToRival(core: RaftCore, request: PreVoteRequest): void {
  const { role, deferredTo } = core;
  if (role.kind === "candidate" || deferredTo.has(request.from)) return;
  if (role.kind === "pre-candidate" && outranks(core, role.votes, request)) return;
  deferredTo.add(request.from);
  core.role = { kind: "follower" };
  const dueMs = core.nowMs + core.electionTimeoutMs / 2;
  core.electionDueMs = role.kind === "follower" ? Math.max(core.electionDueMs, dueMs) : dueMs;
}

/**
 * Decides which of two pre-candidates continues. The other one receives the winner's request before the winner's
 * pre-vote, so it withdraws before that pre-vote can count. Ties go to the lower id, because the nodes may disagree
 * about the failover order.
 */
function outranks({ config, log, term }: RaftCore, votes: Votes, rival: PreVoteRequest): boolean {
  if (votes.get(rival.from)?.granted === false || rival.term > term + 1) return false;
  const isSameLog = rival.lastTerm === log.lastTerm && rival.lastIndex === log.lastIndex;
  return isSameLog && config.id < rival.from;
}

/**
 * Makes the next election due soon if only the disconnected leader's vote could decide this one. That can still happen
 * with five or more voters, or with a rival of an earlier version.
 */
export function retryIfSplit(core: RaftCore, votes: Votes): void {
  const lost = core.disconnectedLeader;
  if (lost === 0) return;
  const { incoming, outgoing } = voterSets(core.memberships.latest.membership);
  if (![...incoming, ...outgoing].every(({ id }) => id === lost || votes.has(id))) return;
  if ([...votes.values()].every(({ granted }) => granted)) return;
  const delayMs = failoverDelayMs(core, lost);
  if (delayMs !== undefined)
    core.electionDueMs = Math.min(core.electionDueMs, core.nowMs + delayMs);
}

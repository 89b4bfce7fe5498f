/** Message handlers for the pre-candidate and candidate roles. */
import { campaign, recordVote } from "./election.ts";
import type { PreVoteResponse, VoteResponse } from "./message.ts";
import type { RaftCore } from "./state.ts";

/** Counts a pre-vote. A granted pre-vote carries the requested term; a rejection carries the voter's own term. */
export function handlePreVoteResponse(core: RaftCore, message: PreVoteResponse): void {
  const { role } = core;
  if (role.kind !== "pre-candidate") return;
  if (message.granted && message.term !== core.term + 1) return;
  recordVote(core, role.votes, message);
}

/** Counts a vote if this node is still a candidate in the term of the response. */
export function handleVoteResponse(core: RaftCore, message: VoteResponse): void {
  const { role } = core;
  if (role.kind !== "candidate" || message.term !== core.term) return;
  recordVote(core, role.votes, message);
}

/**
 * Starts the election for a leadership transfer. The election skips the pre-vote, and voters may grant their vote even
 * though they heard from the leader recently. After an aborted transfer, it would only depose a working leader.
 */
export function handleTimeoutNow(core: RaftCore): void {
  if (core.nowMs >= core.obeysTransfersFromMs) campaign(core, true);
}

/** Message handlers for the pre-candidate and candidate roles. */
import { campaign, takeVote } from "./election.ts";
import type { PreVoteResponse, VoteResponse } from "./message.ts";
import type { Core } from "./state.ts";

/** Counts a pre-vote. A granted pre-vote carries the requested term; a rejection carries the voter's own term. */
export function takePreVoteResponse(core: Core, message: PreVoteResponse): void {
  const { role } = core;
  if (role.kind !== "pre-candidate") return;
  if (message.granted && message.term !== core.term + 1) return;
  takeVote(core, role.votes, message);
}

/** Counts a vote if this node is still a candidate in the term of the response. */
export function takeVoteResponse(core: Core, message: VoteResponse): void {
  const { role } = core;
  if (role.kind !== "candidate" || message.term !== core.term) return;
  takeVote(core, role.votes, message);
}

/**
 * Starts the election of a leadership transfer. It skips the pre-vote, and voters ignore the leader's recent activity.
 */
export function takeTimeoutNow(core: Core): void {
  campaign(core, true);
}

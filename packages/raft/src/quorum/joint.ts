/**
 * Quorum calculations for a membership. During joint consensus, a decision needs separate majorities of the incoming
 * and the outgoing voters (paper §6).
 */
import type { Member, Membership } from "../types.ts";
import { majorityHolds, majorityIndex, majorityVote, type VoteResult } from "./majority.ts";

/** The two sets of voters that must agree. `outgoing` is empty except during joint consensus. */
export interface VoterSets {
  readonly incoming: readonly Member[];
  readonly outgoing: readonly Member[];
}

/** Returns the incoming and outgoing voters of a membership. */
export function voterSets(membership: Membership): VoterSets {
  return {
    incoming: membership.members.filter((member) => member.role === "voter"),
    outgoing: membership.outgoing,
  };
}

/** Returns the highest index that a majority of each set has replicated. */
export function jointIndex(sets: VoterSets, matchOf: (member: Member) => number): number {
  return Math.min(majorityIndex(sets.incoming, matchOf), majorityIndex(sets.outgoing, matchOf));
}

/** Returns true if a majority of each set satisfies `test`. */
export function jointHolds(sets: VoterSets, test: (member: Member) => boolean): boolean {
  return majorityHolds(sets.incoming, test) && majorityHolds(sets.outgoing, test);
}

/** Tallies an election. It is won when both sets are won, and lost as soon as either is lost. */
export function jointVote(
  sets: VoterSets,
  voteOf: (member: Member) => boolean | undefined,
): VoteResult {
  const incoming = majorityVote(sets.incoming, voteOf);
  const outgoing = majorityVote(sets.outgoing, voteOf);
  if (incoming === "lost" || outgoing === "lost") return "lost";
  return incoming === "won" && outgoing === "won" ? "won" : "pending";
}

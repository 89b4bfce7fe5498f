/**
 * Majority calculations over one set of voters. An empty set counts as agreeing to everything, so joint.ts can always
 * combine two sets, even when the group is not in joint consensus.
 */
import type { Member } from "../types.ts";

/** The state of an election. */
export type VoteResult = "won" | "lost" | "pending";

/** Returns the size of a majority of `count` voters. */
export function majoritySize(count: number): number {
  return Math.floor(count / 2) + 1;
}

/**
 * Returns the highest index that a majority of `voters` has replicated, or infinity if there are no voters. The
 * algorithm is quadratic in the small number of voters and does not allocate.
 */
export function majorityIndex(
  voters: readonly Member[],
  matchOf: (member: Member) => number,
): number {
  if (voters.length === 0) return Number.POSITIVE_INFINITY;
  const needed = majoritySize(voters.length);
  let best = 0;
  for (const voter of voters) {
    const candidate = matchOf(voter);
    if (candidate <= best) continue;
    let have = 0;
    for (const other of voters) if (matchOf(other) >= candidate) have += 1;
    if (have >= needed) best = candidate;
  }
  return best;
}

/** Returns true if a majority of `voters` satisfies `test`, or if there are no voters. */
export function majorityHolds(
  voters: readonly Member[],
  test: (member: Member) => boolean,
): boolean {
  if (voters.length === 0) return true;
  let have = 0;
  for (const voter of voters) if (test(voter)) have += 1;
  return have >= majoritySize(voters.length);
}

/** Tallies an election. `voteOf` returns undefined for a voter that has not responded. */
export function majorityVote(
  voters: readonly Member[],
  voteOf: (member: Member) => boolean | undefined,
): VoteResult {
  if (voters.length === 0) return "won";
  let granted = 0;
  let missing = 0;
  for (const voter of voters) {
    const vote = voteOf(voter);
    if (vote === undefined) missing += 1;
    else if (vote) granted += 1;
  }
  const needed = majoritySize(voters.length);
  if (granted >= needed) return "won";
  return granted + missing >= needed ? "pending" : "lost";
}

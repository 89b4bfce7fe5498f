/** Decides whether a grant (the leases that one receive created) has enough time left to be delivered to the caller. */
import type { ClusterTimeMs } from "@kqueuey/base";
import { earliestDeadline, type GrantedOutcome } from "@kqueuey/queue";

/**
 * Returns true if at least half of every lease remains. A grant that was delayed for longer, for example by a paused
 * node, should be undone instead. Without a cluster time, the age of the grant is unknown, so it is not fresh.
 */
export function isFreshGrant(grant: GrantedOutcome, now: ClusterTimeMs | undefined): boolean {
  if (grant.count === 0 || grant.leaseMs === 0) return true;
  if (now === undefined) return false;
  const earliest = earliestDeadline(grant);
  return earliest - now >= grant.leaseMs / 2;
}

/** Lists the work of a leader whose retries and pauses report no deadline, so that it needs every tick. */
import type { QueueMachine } from "@kqueuey/queue";
import type { Leadership } from "../leader/leadership.ts";

/** Returns true if the replica is the leader and has such work in progress. */
export function hasLeaderWork(leadership: Leadership | undefined, machine: QueueMachine): boolean {
  if (leadership === undefined) return false;
  const { isReady, proposals, heldLeases, results } = leadership;
  if (!isReady || proposals.hasOpen || proposals.inFlight > 0) return true;
  const { transfers, history, jobs, remoteQueues } = machine;
  if (!transfers.isIdle || history.hasPending || heldLeases.size + results.size > 0) return true;
  return jobs.registry.lanes.size + remoteQueues.unconfirmed.size + remoteQueues.draining.size > 0;
}

/**
 * Ranks the queues by their failures, the age of their backlog and their lack of workers. `kqueuey doctor` and the
 * console's overview both show these lists, because no set of rules recognises every incident.
 */
import { diagnoseBacklog, isOldBacklog } from "./backlog.ts";
import { nameOf } from "./diagnosis-facts.ts";
import { ownerOfManagedQueue } from "./managed-queues.ts";
import type { DiagnosedStats } from "./queue-evidence.ts";

/** The lists, each with its most urgent queue first. */
export interface QueueRankings<T> {
  readonly failures: readonly T[];
  readonly oldest: readonly T[];
  readonly withoutWorkers: readonly T[];
}

/** The number of queues that are shown of each list. */
export const RANKED_QUEUES_SHOWN = 5;
/** Failures are isolated, and not listed, if they are below both this count and this part of the attempts. */
const ISOLATED = { count: 10, part: 0.05 };

/**
 * Builds the lists. Dead letters and audit records are never a backlog. `deadLetterQueues` names the queues that the
 * caller knows to hold dead letters, apart from those that one of `queues` names.
 */
export function rankQueues<T extends DiagnosedStats>(
  queues: readonly T[],
  deadLetterQueues: Iterable<string>,
): QueueRankings<T> {
  const stores = new Set([...deadLetterQueues, ...queues.map((stats) => stats.deadLetterQueue)]);
  const owners = queues.filter((stats) => ownerOfManagedQueue(nameOf(stats)) === undefined);
  const ofJobs = owners.filter((stats) => !stores.has(nameOf(stats)) && !stats.isAuditQueue);
  return {
    failures: owners.filter(hasNotableFailures).sort(byFailures),
    oldest: ofJobs.filter(hasBacklog).sort((a, b) => Number(b.oldestMs) - Number(a.oldestMs)),
    withoutWorkers: ofJobs.filter(lacksWorkers).sort((a, b) => b.available - a.available),
  };
}

function hasNotableFailures(stats: DiagnosedStats): boolean {
  const { recentFailures = 0, recentDeliveries = 0, failedPerSecond = 0 } = stats;
  // A replica that has just started has no recent counts yet.
  if (recentFailures === 0) return failedPerSecond > 0;
  return recentFailures >= Math.min(ISOLATED.count, ISOLATED.part * recentDeliveries);
}

function byFailures(a: DiagnosedStats, b: DiagnosedStats): number {
  return (
    (b.recentFailures ?? 0) - (a.recentFailures ?? 0) ||
    (b.failedPerSecond ?? 0) - (a.failedPerSecond ?? 0)
  );
}

/** Messages that are being processed, or that workers are about to receive, are normal traffic. */
function hasBacklog(stats: DiagnosedStats): boolean {
  if (stats.available + stats.inFlight === 0) return false;
  return isOldBacklog(stats) || lacksWorkers(stats) || (stats.isPaused && stats.available > 0);
}

function lacksWorkers(stats: DiagnosedStats): boolean {
  if (stats.available === 0 || stats.isPaused) return false;
  return (
    (stats.workers ?? 0) + stats.inFlight + stats.receivesWaiting === 0 ||
    diagnoseBacklog({ ...stats, queue: nameOf(stats) }) === "unconsumed"
  );
}

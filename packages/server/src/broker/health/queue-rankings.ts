/**
 * Ranks the queues by their failures, their dead letters, the age of their backlog and their lack of workers.
 * `kqueuey doctor` and the console's overview show these lists, because no set of rules recognises every incident.
 */
import { ownerOfManagedQueue } from "@kqueuey/contract";
import type { QueueRankings } from "../health-api.ts";
import { diagnoseBacklog, isOldBacklog } from "./backlog.ts";
import {
  countHeldLetters,
  countMessages,
  countRetries,
  type DiagnosedStats,
} from "./diagnosis-facts.ts";

/** The number of queues in each list. */
const RANKED_QUEUES_MAX = 5;
/** Failures are isolated, and not listed, if they are below both this count and this part of the attempts. */
const ISOLATED = { count: 10, part: 0.05 };

/** Builds the lists. Dead letters and audit records are never a backlog. */
export function rankQueues(queues: readonly DiagnosedStats[]): QueueRankings {
  const ofJobs = queues.filter((stats) => !stats.isDeadLetterQueue && !stats.isAuditQueue);
  const stores = queues.filter((stats) => countHeldLetters(stats) > 0);
  return {
    failures: firstOf(queues.filter(hasNotableFailures), byFailures),
    deadLetters: firstOf(stores, (a, b) => countHeldLetters(b) - countHeldLetters(a)),
    oldest: firstOf(ofJobs.filter(hasBacklog), (a, b) => b.oldestMs - a.oldestMs),
    withoutWorkers: firstOf(ofJobs.filter(lacksWorkers), (a, b) => b.available - a.available),
  };
}

function firstOf(
  queues: DiagnosedStats[],
  compare: (a: DiagnosedStats, b: DiagnosedStats) => number,
): QueueRankings["failures"] {
  queues.sort((a, b) => compare(a, b) || (a.queue < b.queue ? -1 : 1));
  return { queues: queues.slice(0, RANKED_QUEUES_MAX), count: queues.length };
}

function hasNotableFailures(stats: DiagnosedStats): boolean {
  const { recentFailures = 0, recentDeliveries = 0, failedPerSecond } = stats;
  if (ownerOfManagedQueue(stats.queue) !== undefined) return false;
  if (recentFailures > 0) return isNotable(recentFailures, recentDeliveries);
  // A replica that has just started has no recent counts yet, and a retry may wait for longer than they cover.
  return failedPerSecond > 0 || isNotable(countRetries(stats), countMessages(stats));
}

function isNotable(count: number, total: number): boolean {
  return count > 0 && count >= Math.min(ISOLATED.count, ISOLATED.part * total);
}

function byFailures(a: DiagnosedStats, b: DiagnosedStats): number {
  return (
    (b.recentFailures ?? 0) - (a.recentFailures ?? 0) ||
    b.failedPerSecond - a.failedPerSecond ||
    countRetries(b) - countRetries(a)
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
    stats.workers + stats.inFlight + stats.receivesWaiting === 0 ||
    diagnoseBacklog(stats) === "unconsumed"
  );
}

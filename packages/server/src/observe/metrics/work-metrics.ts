/** Collects the per-queue metrics of workers and run times. Workers' names are unbounded, and are never labels. */

import type { QueueStats } from "@kqueuey/queue";
import { type Replica, RUN_TIME_BOUNDS_MS } from "@kqueuey/replica";
import type { Exposition } from "./exposition.ts";

/** A failing queue is reported for this long after its last failure, which is the window of its alert. */
const FAILING_MS = 3_600_000;

/** Adds the series of one queue or partition. Counters start at 0, so that Prometheus sees their first increase. */
export function addWorkMetrics(
  exposition: Exposition,
  { work }: Pick<Replica, "work">,
  load: QueueStats,
  labels: Readonly<Record<string, string>>,
): void {
  // The replica may have stepped down during the scrape.
  if (work === undefined) return;
  const { workers, oldestRunningMs, longestRunMs, runCounts, runSumMs } = work.metricsOf(load.id);
  exposition.add("kqueuey_queue_workers", workers, labels);
  exposition.add("kqueuey_queue_running_oldest_seconds", oldestRunningMs / 1_000, labels);
  exposition.add("kqueuey_queue_longest_run_seconds", longestRunMs / 1_000, labels);
  let count = 0;
  const all = runCounts.map((inBucket, at) => {
    const boundMs = RUN_TIME_BOUNDS_MS[at];
    count += inBucket;
    return { upTo: boundMs === undefined ? "+Inf" : String(boundMs / 1_000), count };
  });
  // Most dead-letter queues never deliver a message, and need no finite buckets.
  const buckets = () => (load.granted === 0 ? all.slice(-1) : all);
  exposition.addHistogram(
    "kqueuey_queue_run_seconds",
    { buckets, sumSeconds: runSumMs / 1_000 },
    labels,
  );
}

/** Whether most recent attempts have failed, or the queue has jobs and has not finished any for minutes. */
export function mayBeFailingOrStalled({ work }: Pick<Replica, "work">, load: QueueStats): boolean {
  const hasJobs = load.available + load.inFlight > 0;
  if (work === undefined || load.granted === 0) return hasJobs;
  const { finished, failed, consecutiveFailures, failedAgoMs } = work.outcomesOf(load.id);
  if (finished > 0) return failed > finished;
  return hasJobs || (consecutiveFailures > 0 && (failedAgoMs[0] ?? 0) < FAILING_MS);
}

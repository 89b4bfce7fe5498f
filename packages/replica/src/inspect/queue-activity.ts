/** Reports the failures, the workers, the limits and the stalled parents that accompany a page of queue statistics. */
import type { QueueId, QueueMachine } from "@kqueuey/queue";
import type {
  ActiveLimit,
  GroupActivity,
  PartitionedWorkers,
  QueueActivity,
} from "../api/inspect-query.ts";
import type { WorkerCounts } from "../workers/worker-estimates.ts";
import type { QueueCounters } from "./queue-rates.ts";
import { forEachSlice, type Sliced } from "./sliced-work.ts";

/** The data from which the activity is built. */
export interface ActivitySources {
  readonly machine: QueueMachine;
  readonly all: readonly QueueCounters[];
  /** Returns the combined rate of a counter over the last 5 to 10 seconds, in thousandths per second. */
  rateOf(counter: "failures" | "limitHits", queues: readonly QueueCounters[]): number;
  workersOf(queue: QueueId): WorkerCounts;
}

/** A rate limit with more time between deliveries may not have been reached in the period that the rates cover. */
const SLOW_RATE_INTERVAL_MS = 2_500;

/** Returns the totals of a Raft group, and the activity of those `listed` queues and partitions that have any. */
export function* groupActivity(
  sources: ActivitySources,
  listed: readonly { readonly id: QueueId }[],
): Sliced<GroupActivity> {
  const ids = new Set(listed.map(({ id }) => id));
  const queues: QueueActivity[] = [];
  const partitions: PartitionedWorkers[] = [];
  let totalWorkers = 0;
  let totalFailed = 0;
  let totalStalled = 0;
  const visit = (queue: QueueCounters): void => {
    const { id, parent } = queue;
    const { recent: workers, watching: waiting } = sources.workersOf(id);
    if (parent === undefined) totalWorkers += workers;
    else if (workers > 0) partitions.push({ parent, workers, waiting });
    const stalled = sources.machine.jobs.counts(id)?.stalledParents ?? 0;
    totalStalled += stalled;
    if (!ids.has(id)) return;
    const failed = sources.rateOf("failures", [queue]);
    const limit = activeLimitOf(queue, sources);
    const isEmpty = queue.available + queue.inFlight + queue.delayed === 0;
    const failedMessages = isEmpty ? 0 : sources.machine.backlog(id).failed;
    const pausedBacklog = sources.machine.jobs.pausedBacklog(id);
    const isQuiet = failed + workers + stalled + failedMessages === 0;
    if (isQuiet && (limit ?? pausedBacklog) === undefined) return;
    const counts = { ...stalledField(stalled), ...(failedMessages > 0 && { failedMessages }) };
    queues.push({ id, failed, workers, limit, ...counts, ...(pausedBacklog && { pausedBacklog }) });
  };
  yield* forEachSlice(sources.all, (slice) => {
    for (const queue of slice) visit(queue);
    totalFailed += sources.rateOf("failures", slice);
  });
  const totals = { failed: totalFailed, workers: totalWorkers, ...stalledField(totalStalled) };
  return { queues, partitions, ...totals };
}

function stalledField(stalledParents: number): Pick<QueueActivity, "stalledParents"> {
  return stalledParents === 0 ? {} : { stalledParents };
}

/**
 * Returns the limit that holds back a queue's available messages. A queue at its limit falls below it for a moment with
 * every acknowledgement or new token, so a limit that a receive has reached recently counts as well.
 */
function activeLimitOf(queue: QueueCounters, sources: ActivitySources): ActiveLimit | undefined {
  const { machine } = sources;
  const { id, available, inFlight } = queue;
  if (available === 0 || !machine.jobs.isLimited(id)) return undefined;
  const { inFlight: inFlightMax = 0, rate } = machine.attributes(id)?.jobs?.limit ?? {};
  if (inFlightMax > 0 && inFlight >= inFlightMax) return "in_flight";
  if ((machine.jobs.counts(id)?.limitedGroups ?? 0) > 0) return "group";
  if (sources.rateOf("limitHits", [queue]) > 0) {
    if (rate !== undefined) return "rate";
    if (inFlightMax > 0) return "in_flight";
    return machine.jobs.mayLimitGroups(id) ? "group" : undefined;
  }
  const isSlow = rate !== undefined && rate.perMs / rate.count > SLOW_RATE_INTERVAL_MS;
  return isSlow && machine.receivable(id) === 0 ? "rate" : undefined;
}

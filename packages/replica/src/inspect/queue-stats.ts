/**
 * Lists the statistics of all queues. There may be thousands of queues, so the leader filters, sorts and paginates
 * them, and builds the full statistics only for the requested page.
 */
import { PartialSort } from "@kqueuey/base";
import { isManagedQueue, type QueueId, type QueueMachine, type QueueStats } from "@kqueuey/queue";
import type {
  GroupDetails,
  GroupOverview,
  InspectResult,
  PartitionStatsRow,
  QueueStatsRow,
  QueueStatsSortKey,
  RecentFailures,
  StatsQuery,
} from "../api/inspect-query.ts";
import type { Rates } from "./queue-rates.ts";
import { forEachSlice, type Sliced } from "./sliced-work.ts";

/** The data from which queue statistics are built. */
export interface QueueStatsSources {
  readonly all: readonly QueueStats[];
  /** Returns the combined rates of these queues. */
  ratesOf(queues: readonly QueueStats[]): Rates;
  oldestSecond(queue: QueueId): number | undefined;
  waiting(queue: QueueId): number;
  recentFailures(queue: QueueStats): RecentFailures | undefined;
}

type StatsResult = Extract<InspectResult, { kind: "stats" }>;

/** Returns one page of queue statistics and the totals of all queues. */
export function* listQueueStats(
  sources: QueueStatsSources,
  query: StatsQuery,
): Sliced<StatsResult> {
  const { sort, offset, limit } = query;
  const direction = query.descending ? -1 : 1;
  const nameDirection = sort === "name" ? direction : 1;
  const first = new PartialSort<{ readonly queue: QueueStats; readonly value: number }>(
    offset + limit,
    (a, b) => (a.value - b.value) * direction || byName(a.queue, b.queue) * nameDirection,
  );
  const matches = filterOf(query);
  let [found, queueCount] = [0, 0];
  yield* forEachSlice(sources.all, (slice) => {
    for (const queue of slice) {
      if (queue.parent !== undefined) continue;
      queueCount += 1;
      if (!matches(queue)) continue;
      found += 1;
      first.add({ queue, value: sortValueOf(queue, sort, sources) });
    }
  });
  const queues: QueueStatsRow[] = [];
  yield* forEachSlice(first.sorted().slice(offset), (slice) => {
    for (const { queue } of slice) queues.push(statsOf(queue, sources));
  });
  return { kind: "stats", queues, found, total: yield* totalOf(sources), queueCount };
}

/** Returns the statistics of all partitions that match the query's filter. */
export function* listPartitionStats(
  sources: QueueStatsSources,
  query: StatsQuery,
): Sliced<readonly PartitionStatsRow[]> {
  const matches = filterOf(query);
  const rows: PartitionStatsRow[] = [];
  yield* forEachSlice(sources.all, (slice) => {
    for (const queue of slice) {
      const { parent } = queue;
      if (parent !== undefined && matches(queue)) rows.push({ parent, ...statsOf(queue, sources) });
    }
  });
  return rows;
}

/** Returns the overview that accompanies the `listed` queues and partitions, or undefined if it would be empty. */
export function* groupOverview(
  sources: QueueStatsSources,
  query: StatsQuery,
  listed: readonly QueueStatsRow[],
): Sliced<GroupOverview | undefined> {
  const ids = new Set(listed.map(({ id }) => id));
  const failing: GroupOverview["failing"][number][] = [];
  const owners: QueueStats[] = [];
  yield* forEachSlice(sources.all, (slice) => {
    for (const queue of slice) {
      const recent = ids.has(queue.id) ? sources.recentFailures(queue) : undefined;
      if (recent !== undefined) failing.push({ id: queue.id, ...recent });
      if (query.kind === "ownerStats" && !isManagedQueue(queue.name)) owners.push(queue);
    }
  });
  if (query.kind === "ownerStats")
    return { failing, ownerTotal: yield* totalOf({ ...sources, all: owners }) };
  return failing.length === 0 ? undefined : { failing, ownerTotal: undefined };
}

function filterOf(query: StatsQuery): (queue: QueueStats) => boolean {
  const target = query.search.toLowerCase();
  const names = new Set(query.names);
  return ({ name }) =>
    name.toLowerCase().includes(target) &&
    (names.size === 0 || names.has(name)) &&
    (query.kind === "stats" || !isManagedQueue(name));
}

/** Returns the details that accompany a page of statistics in a cluster with data groups. */
export function groupDetails(
  machine: QueueMachine,
  page: readonly QueueStatsRow[],
  partitions: readonly PartitionStatsRow[],
): GroupDetails {
  const all = machine.expiries();
  const ids = new Set([...page, ...partitions].map(({ id }) => id));
  const partitionedQueues = machine.remoteQueues.partitionedCount;
  const count = all.reduce((sum, queue) => sum + queue.count, 0);
  return {
    dataGroups: [...machine.remoteQueues.counts.keys()].sort((a, b) => a - b),
    expiries: all.filter(({ id }) => ids.has(id)),
    expired: { count, lastAtMs: all[0]?.lastAtMs ?? 0 },
    moveSources: machine.runningMoveSources(),
    ...(partitions.length > 0 && { partitions }),
    ...(partitionedQueues > 0 && { partitionedQueues }),
  };
}

function statsOf(queue: QueueStats, sources: QueueStatsSources): QueueStatsRow {
  const { id, name, deadLetterQueue, available, inFlight, delayed } = queue;
  const { sent, received, deleted } = sources.ratesOf([queue]);
  return {
    id,
    name,
    deadLetterQueue,
    available,
    inFlight,
    delayed,
    waiting: sources.waiting(id),
    oldestSecond: sources.oldestSecond(id),
    sent,
    received,
    deleted,
  };
}

function byName(a: QueueStats, b: QueueStats): number {
  return a.name < b.name ? -1 : 1;
}

/**
 * Returns the value by which a queue is sorted. In ascending order of age, empty queues come first, followed by the
 * other queues from the youngest to the oldest waiting message.
 */
function sortValueOf(
  queue: QueueStats,
  sort: QueueStatsSortKey,
  sources: QueueStatsSources,
): number {
  switch (sort) {
    case "name":
      return 0;
    case "oldest":
      return -(sources.oldestSecond(queue.id) ?? Number.MAX_VALUE);
    case "available":
    case "delayed":
      return queue[sort];
    case "in_flight":
      return queue.inFlight;
    case "failed":
      return sources.recentFailures(queue)?.failures ?? 0;
    case "sent":
    case "received":
    case "deleted":
      return sources.ratesOf([queue])[sort];
  }
}

function* totalOf(sources: QueueStatsSources): Sliced<StatsResult["total"]> {
  const sums = {
    available: 0,
    inFlight: 0,
    delayed: 0,
    waiting: 0,
    sent: 0,
    received: 0,
    deleted: 0,
  };
  let oldest = Number.POSITIVE_INFINITY;
  yield* forEachSlice(sources.all, (slice) => {
    for (const queue of slice) {
      sums.available += queue.available;
      sums.inFlight += queue.inFlight;
      sums.delayed += queue.delayed;
      sums.waiting += sources.waiting(queue.id);
      oldest = Math.min(oldest, sources.oldestSecond(queue.id) ?? oldest);
    }
    const rates = sources.ratesOf(slice);
    sums.sent += rates.sent;
    sums.received += rates.received;
    sums.deleted += rates.deleted;
  });
  return { oldestSecond: Number.isFinite(oldest) ? oldest : undefined, ...sums };
}

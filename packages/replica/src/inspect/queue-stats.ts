/**
 * Lists the statistics of all queues. There may be thousands of queues, so the leader filters, sorts and paginates
 * them, and builds the full statistics only for the requested page.
 */
import { isManagedQueue, type QueueId, type QueueMachine, type QueueStats } from "@kqueuey/queue";
import type {
  GroupDetails,
  InspectResult,
  PartitionStatsRow,
  QueueStatsRow,
  QueueStatsSortKey,
  StatsQuery,
} from "../api/inspect-query.ts";
import { sortedPage } from "./partial-sort.ts";
import type { Rates } from "./queue-rates.ts";

/** The data from which queue statistics are built. */
export interface QueueStatsSources {
  readonly all: readonly QueueStats[];
  /** Returns the combined rates of these queues. */
  ratesOf(queues: readonly QueueStats[]): Rates;
  oldestSecond(queue: QueueId): number | undefined;
  waiting(queue: QueueId): number;
}

/** Returns one page of queue statistics and the totals of all queues. */
export function listQueueStats(
  sources: QueueStatsSources,
  query: StatsQuery,
): Extract<InspectResult, { kind: "stats" }> {
  const all = sources.all.filter(({ parent }) => parent === undefined);
  const { sort, descending, offset, limit } = query;
  const found = all.filter(filterOf(query));
  const compare = comparatorFor(sort, sources);
  const page = sortedPage(
    found,
    { from: offset, to: offset + limit },
    (a, b) => (descending ? compare(b, a) : compare(a, b)) || byName(a, b),
  );
  return {
    kind: "stats",
    queues: page.map((queue) => statsOf(queue, sources)),
    found: found.length,
    total: totalOf(sources),
    queueCount: all.length,
  };
}

/** Returns the statistics of all partitions that match the query's filter. */
export function listPartitionStats(
  sources: QueueStatsSources,
  query: StatsQuery,
): readonly PartitionStatsRow[] {
  const matches = filterOf(query);
  return sources.all.flatMap((queue) => {
    const { parent } = queue;
    return parent !== undefined && matches(queue) ? { parent, ...statsOf(queue, sources) } : [];
  });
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
 * Returns the ascending comparator for `sort`. When sorting by age, empty queues come first, followed by the other
 * queues from the youngest to the oldest waiting message.
 */
function comparatorFor(
  sort: QueueStatsSortKey,
  { ratesOf, oldestSecond }: QueueStatsSources,
): (a: QueueStats, b: QueueStats) => number {
  switch (sort) {
    case "name":
      return byName;
    case "oldest": {
      const secondOf = memoized(({ id }) => oldestSecond(id) ?? Number.MAX_VALUE);
      return (a, b) => secondOf(b) - secondOf(a);
    }
    case "available":
      return (a, b) => a.available - b.available;
    case "in_flight":
      return (a, b) => a.inFlight - b.inFlight;
    case "delayed":
      return (a, b) => a.delayed - b.delayed;
    case "sent":
    case "received":
    case "deleted": {
      const rateOf = memoized((queue) => ratesOf([queue])[sort]);
      return (a, b) => rateOf(a) - rateOf(b);
    }
  }
}

/** Memoizes a sort key, because sorting requests each one many times. */
function memoized(compute: (queue: QueueStats) => number): (queue: QueueStats) => number {
  const known = new Map<QueueId, number>();
  return (queue) => {
    let value = known.get(queue.id);
    if (value === undefined) {
      value = compute(queue);
      known.set(queue.id, value);
    }
    return value;
  };
}

function totalOf(sources: QueueStatsSources): Extract<InspectResult, { kind: "stats" }>["total"] {
  let [available, inFlight, delayed, waiting] = [0, 0, 0, 0];
  let oldest = Number.POSITIVE_INFINITY;
  for (const queue of sources.all) {
    available += queue.available;
    inFlight += queue.inFlight;
    delayed += queue.delayed;
    waiting += sources.waiting(queue.id);
    oldest = Math.min(oldest, sources.oldestSecond(queue.id) ?? oldest);
  }
  const { sent, received, deleted } = sources.ratesOf(sources.all);
  const oldestSecond = Number.isFinite(oldest) ? oldest : undefined;
  return { available, inFlight, delayed, waiting, oldestSecond, sent, received, deleted };
}

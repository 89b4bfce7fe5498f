/**
 * Lists the statistics of the queues of all Raft groups. The leader of each group filters and sorts its own queues, and
 * this node merges their pages. If any group that has queues does not respond, the call fails, because totals and pages
 * that omit a group would look complete.
 */
import type { GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { PausedBacklog, QueueId } from "@kqueuey/queue";
import type {
  Expired,
  InspectQuery,
  InspectResult,
  PartitionedWorkers,
  QueueActivity,
  QueueStatsRow,
  QueueStatsSortKey,
} from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallSignal } from "../call-signal.ts";
import { callEngine, unexpectedReply } from "../calls/engine-call.ts";
import { holdersOf } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { type DirectoryEngine, QueueDirectory } from "../calls/queue-directory.ts";
import { readTallies, withLetterCounts } from "../dead-letters/statistics.ts";
import { readSources } from "../dead-letters/store-counts.ts";
import type { QueueStats, QueueStatsPage } from "../inspect-api.ts";

type StatsQuery = Extract<InspectQuery, { kind: "stats" | "ownerStats" }>;
type StatsResult = Extract<InspectResult, { kind: "stats" }>;

/** The page of one group. Its total leaves out the workers of partitions. */
export interface GroupPage extends QueueStatsPage {
  /** All partitions that match the filter. */
  readonly partitions: readonly QueueStats[];
  readonly partitionWorkers: readonly PartitionedWorkers[];
}

/** The collaborators of `listQueueStats`. */
export interface QueueStatsDeps {
  readonly calls: Pick<QueueCalls, "engine" | "directory" | "host">;
  isPaused(queue: QueueId): boolean;
  clusterNow(group: GroupId): number | undefined;
}

/** The number of queues per request to a leader. Each request visits all queues, but a reply is read in one step. */
export const QUEUES_PER_REQUEST = 2_500;

/** The value by which each order sorts. Queues with equal values are sorted by name. */
export const SORT_VALUES: Readonly<Record<QueueStatsSortKey, (stats: QueueStats) => number>> = {
  name: () => 0,
  available: (stats) => stats.available,
  in_flight: (stats) => stats.inFlight,
  delayed: (stats) => stats.delayed,
  // Each request measures ages at its own time, and the leader knows them only to the second.
  oldest: (stats) => Math.ceil(stats.oldestMs / 1_000),
  sent: (stats) => stats.sentPerSecond,
  received: (stats) => stats.receivedPerSecond,
  deleted: (stats) => stats.deletedPerSecond,
  failed: (stats) => stats.recentFailures ?? 0,
};

/** Returns one page of statistics and the totals of the whole cluster. */
export async function listQueueStats(
  deps: QueueStatsDeps,
  query: StatsQuery,
  signal: CallSignal,
): Promise<QueueStatsPage> {
  const page = await readPage(deps, query, signal);
  const sizes = new Map(page.queues.map((stats) => [stats.queue, sizeOf(stats)]));
  const targets = new Set(page.queues.flatMap(({ deadLetterQueue }) => deadLetterQueue ?? []));
  // A dead-letter queue may be in any group, and may have partitions.
  const names = [...targets].filter((name) => !sizes.has(name));
  if (names.length > 0) {
    const order = { sort: "name", descending: false, offset: 0, limit: names.length } as const;
    const others = await readPage(deps, { kind: "stats", search: "", names, ...order }, signal);
    for (const stats of others.queues) sizes.set(stats.queue, sizeOf(stats));
  }
  const { calls } = deps;
  const tallies = await readTallies(calls, sizes, (holders) =>
    readSources(calls.engine, holders, signal),
  );
  return { ...page, queues: page.queues.map((stats) => withLetterCounts(stats, sizes, tallies)) };
}

/** Counts the messages of a queue in all states. */
export function sizeOf({ available, inFlight, delayed }: QueueStats): number {
  return available + inFlight + delayed;
}

/** Returns a page without the numbers of dead letters. */
async function readPage(
  deps: QueueStatsDeps,
  query: StatsQuery,
  signal: CallSignal,
): Promise<QueueStatsPage> {
  const first = await askLeader(deps.calls.engine, METADATA_GROUP, query, signal);
  // The list comes from the leader, because the local replica may not know yet that a group has its first queue.
  const dataGroups = first.details?.dataGroups ?? [];
  if (dataGroups.length === 0) return withoutPartitions(toPage(deps, METADATA_GROUP, first));
  const pages = await Promise.all([
    query.offset === 0
      ? toPage(deps, METADATA_GROUP, first)
      : readHead(deps, METADATA_GROUP, query, signal),
    ...dataGroups.map((group) => readHead(deps, group, query, signal)),
  ]);
  const { queues, partitionedCount, twiceCount, partitionedWorkers } = mergePages(deps, pages);
  const sorted = queues.sort(comparatorOf(query));
  const uncounted = (first.details?.partitionedQueues ?? 0) - twiceCount;
  const owners = pages.flatMap(({ ownerTotal }) => ownerTotal ?? []);
  const summed = totalOf(pages.map(({ total }) => total));
  const workers = summed.workers + partitionedWorkers;
  return {
    queues: sorted.slice(query.offset, query.offset + query.limit),
    total: { ...summed, workers },
    ...(owners.length === pages.length && {
      ownerTotal: ownerTotalOf(owners, { ...summed, workers }),
    }),
    found: pages.reduce((sum, { found }) => sum + found, partitionedCount - twiceCount),
    queueCount: pages.reduce((sum, { queueCount }) => sum + queueCount, uncounted),
  };
}

/** The queues of the pages of several groups. */
interface MergedPages {
  readonly queues: QueueStats[];
  readonly partitionedCount: number;
  /** The number of partitioned queues that a page has also listed as a whole queue. */
  readonly twiceCount: number;
  readonly partitionedWorkers: number;
}

/** Combines the pages of several groups, and adds up the partitions of each queue. */
export function mergePages(deps: QueueStatsDeps, pages: readonly GroupPage[]): MergedPages {
  const partitioned = sumByQueue(pages.flatMap(({ partitions }) => partitions));
  const all = pages.flatMap(({ queues }) => queues);
  // For a moment after a queue's first change, its former location still lists it as a whole queue.
  const whole = all.filter(({ queue }) => !partitioned.has(queue));
  const twice = all.filter(({ queue }) => partitioned.has(queue));
  const sums = sumByQueue([...partitioned.values(), ...twice]);
  let partitionedWorkers = 0;
  for (const [id, { workers }] of countWorkers(pages.flatMap((page) => page.partitionWorkers))) {
    partitionedWorkers += workers;
    const stats = sums.get(deps.calls.directory.nameOf(id) ?? "");
    if (stats !== undefined) sums.set(stats.queue, { ...stats, workers });
  }
  return {
    queues: [...whole, ...Array.from(sums.values(), withoutHealthyDeliveries)],
    partitionedCount: sums.size,
    twiceCount: twice.length,
    partitionedWorkers,
  };
}

function withoutPartitions({
  queues,
  found,
  total,
  ownerTotal,
  queueCount,
}: GroupPage): QueueStatsPage {
  const owners = ownerTotal && { ownerTotal: ownerTotalOf([ownerTotal], total) };
  return { queues, found, total, queueCount, ...owners };
}

/** Adds up the messages and the traffic of the queues that are not managed. The rest of `total` are dead letters. */
export function ownerTotalOf(owners: readonly QueueStats[], total: QueueStats): QueueStats {
  const sum = totalOf(owners);
  const { workers, failedPerSecond, expired, lastExpiredAtMs, stalledParents } = total;
  const deadLetters = sizeOf(total) - sizeOf(sum);
  return {
    ...sum,
    workers,
    failedPerSecond,
    expired,
    lastExpiredAtMs,
    deadLetters,
    ...(stalledParents !== undefined && { stalledParents }),
  };
}

/** Counts the workers of each partitioned queue. A worker visits many partitions, but waits at only one of them. */
function countWorkers(
  partitions: readonly PartitionedWorkers[],
): ReadonlyMap<QueueId, { readonly workers: number }> {
  const byQueue = new Map<QueueId, { readonly workers: number; readonly waiting: number }>();
  for (const partition of partitions) {
    const known = byQueue.get(partition.parent) ?? { workers: 0, waiting: 0 };
    const waiting = known.waiting + partition.waiting;
    const workers = Math.max(known.workers, partition.workers, waiting);
    byQueue.set(partition.parent, { workers, waiting });
  }
  return byQueue;
}

/** Adds up the statistics that have the same queue. */
function sumByQueue(all: readonly QueueStats[]): Map<string, QueueStats> {
  const sums = new Map<string, QueueStats>();
  for (const stats of all) {
    const { queue, isPaused, deadLetterQueue } = stats;
    const known = sums.get(queue);
    if (known === undefined) {
      sums.set(queue, stats);
      continue;
    }
    const sum = totalOf([known, stats]);
    const workers = Math.max(known.workers, stats.workers);
    const limitedBy = known.limitedBy ?? stats.limitedBy;
    const limit = limitedBy === undefined ? {} : { limitedBy };
    const recent = {
      recentFailures: (known.recentFailures ?? 0) + (stats.recentFailures ?? 0),
      recentDeliveries: (known.recentDeliveries ?? 0) + (stats.recentDeliveries ?? 0),
      recentExpiries: (known.recentExpiries ?? 0) + (stats.recentExpiries ?? 0),
    };
    const failedMessages = (known.failedMessages ?? 0) + (stats.failedMessages ?? 0);
    const failed = failedMessages === 0 ? {} : { failedMessages };
    sums.set(queue, {
      ...sum,
      ...limit,
      ...recent,
      ...failed,
      ...sumOfPaused(known.pausedBacklog, stats.pausedBacklog),
      queue,
      isPaused,
      deadLetterQueue,
      workers,
    });
  }
  return sums;
}

function sumOfPaused(
  one: PausedBacklog | undefined,
  other: PausedBacklog | undefined,
): Pick<QueueStats, "pausedBacklog"> {
  const first = one ?? other;
  if (one === undefined || other === undefined) return first ? { pausedBacklog: first } : {};
  const groupIds = [...new Set([...one.groupIds, ...other.groupIds])].sort();
  const hasMore = one.hasMore || other.hasMore;
  return { pausedBacklog: { available: one.available + other.available, groupIds, hasMore } };
}

/** Returns, for each Raft group that holds messages of `queue`, the names of its queues with a running move task. */
export async function runningMoveSources(
  engine: DirectoryEngine,
  queue: string,
  signal: CallSignal,
): Promise<readonly (readonly string[])[]> {
  const machine = engine.replica(METADATA_GROUP)?.machine;
  const local = machine?.runningMoveSources() ?? [];
  const location = await new QueueDirectory(engine).findAtLeader(queue, signal);
  if (location.group === METADATA_GROUP) return [local];
  const order = { sort: "name", descending: false, offset: 0, limit: 0 } as const;
  const query = { kind: "stats", search: "", names: [queue], ...order } as const;
  const groups = new Set(holdersOf(location).map(({ group }) => group));
  const results = await Promise.all(
    [...groups].map((group) => askLeader(engine, group, query, signal)),
  );
  return results.map(({ details }) => [...new Set(details?.moveSources)]);
}

/** Adds up statistics. */
export function totalOf(all: readonly QueueStats[]): QueueStats {
  const sum = (select: (stats: QueueStats) => number): number =>
    all.reduce((total, stats) => total + select(stats), 0);
  const lastExpiredAtMs = all.reduce(
    (last, stats) => Math.max(last, stats.lastExpiredAtMs ?? 0),
    0,
  );
  const stalledParents = sum((stats) => stats.stalledParents ?? 0);
  return {
    queue: "",
    available: sum(({ available }) => available),
    inFlight: sum(({ inFlight }) => inFlight),
    delayed: sum(({ delayed }) => delayed),
    oldestMs: all.reduce((oldest, { oldestMs }) => Math.max(oldest, oldestMs), 0),
    sentPerSecond: sum(({ sentPerSecond }) => sentPerSecond),
    receivedPerSecond: sum(({ receivedPerSecond }) => receivedPerSecond),
    deletedPerSecond: sum(({ deletedPerSecond }) => deletedPerSecond),
    failedPerSecond: sum(({ failedPerSecond }) => failedPerSecond),
    receivesWaiting: sum(({ receivesWaiting }) => receivesWaiting),
    workers: sum(({ workers }) => workers),
    deadLetters: 0,
    expired: sum(({ expired }) => expired),
    lastExpiredAtMs: lastExpiredAtMs === 0 ? undefined : lastExpiredAtMs,
    isPaused: false,
    ...(stalledParents > 0 && { stalledParents }),
  };
}

/** Reads a group's queues from the start of the order to the end of the page, because any of them may be on it. */
async function readHead(
  deps: QueueStatsDeps,
  group: GroupId,
  query: StatsQuery,
  signal: CallSignal,
): Promise<GroupPage> {
  const end = query.offset + query.limit;
  // The order may change between two requests, so a queue may be returned twice.
  const queues = new Map<string, QueueStats>();
  for (let offset = 0; ; offset += QUEUES_PER_REQUEST) {
    const limit = Math.min(end - offset, QUEUES_PER_REQUEST);
    const result = await askLeader(deps.calls.engine, group, { ...query, offset, limit }, signal);
    const page = toPage(deps, group, result);
    for (const stats of page.queues) queues.set(stats.queue, stats);
    if (offset + limit >= Math.min(end, page.found))
      return { ...page, queues: [...queues.values()] };
  }
}

/** Sends a query for statistics to the leader of a group. */
export async function askLeader(
  engine: DirectoryEngine,
  group: GroupId,
  query: StatsQuery,
  signal: CallSignal,
): Promise<StatsResult> {
  const request = { kind: "inspect", query, caller: signal } as const;
  const reply = await callEngine(engine, group, request).catch((error: unknown) => {
    if (group === METADATA_GROUP || !KQueueyError.is(error) || error.code !== "UNAVAILABLE")
      throw error;
    const text = `the statistics of the queues in group ${group} are unavailable: ${error.message}`;
    throw new KQueueyError("UNAVAILABLE", text);
  });
  if (reply.kind !== "inspected" || reply.result.kind !== "stats") throw unexpectedReply(reply);
  return reply.result;
}

/** Converts a leader's ids, rates and cluster times to names, rates per second and ages. */
export function toPage(deps: QueueStatsDeps, group: GroupId, result: StatsResult): GroupPage {
  const { engine, directory } = deps.calls;
  const nowMs = deps.clusterNow(group) ?? 0;
  // Every replica counts expiries itself, so those of group 0 do not depend on the leader's version.
  const expiries = result.details?.expiries ?? engine.replica(group)?.machine.expiries() ?? [];
  const expiriesById = new Map(expiries.map((queue) => [queue.id, queue]));
  const allExpired = result.details?.expired ?? {
    count: expiries.reduce((sum, { count }) => sum + count, 0),
    lastAtMs: expiries[0]?.lastAtMs ?? 0,
  };
  const activityById = new Map(result.activity?.queues.map((queue) => [queue.id, queue]));
  const { failing, ownerTotal } = result.overview ?? {};
  const recentById = new Map(
    failing?.map(({ id, failures, deliveries, expiries = 0 }) => [
      id,
      { recentFailures: failures, recentDeliveries: deliveries, recentExpiries: expiries },
    ]),
  );
  const statsOf = (
    seen: StatsResult["total"],
    expired: Expired | undefined,
    activity: Pick<QueueActivity, "failed" | "workers" | "stalledParents"> | undefined,
  ): Omit<QueueStats, "queue"> => ({
    available: seen.available,
    inFlight: seen.inFlight,
    delayed: seen.delayed,
    oldestMs: seen.oldestSecond === undefined ? 0 : Math.max(0, nowMs - seen.oldestSecond * 1_000),
    sentPerSecond: seen.sent / 1_000,
    receivedPerSecond: seen.received / 1_000,
    deletedPerSecond: seen.deleted / 1_000,
    failedPerSecond: (activity?.failed ?? 0) / 1_000,
    receivesWaiting: seen.waiting,
    workers: activity?.workers ?? 0,
    deadLetters: 0,
    expired: expired?.count ?? 0,
    lastExpiredAtMs: expired?.count === 0 ? undefined : expired?.lastAtMs,
    isPaused: false,
    ...(activity?.stalledParents ? { stalledParents: activity.stalledParents } : {}),
  });
  const rowOf = (seen: QueueStatsRow & { readonly parent?: QueueId }): QueueStats => ({
    queue: seen.name,
    ...statsOf(seen, expiriesById.get(seen.id), activityById.get(seen.id)),
    ...optionalFieldsOf(activityById.get(seen.id)),
    ...recentById.get(seen.id),
    isPaused: deps.isPaused(seen.parent ?? seen.id),
    deadLetterQueue:
      seen.deadLetterQueue === 0 ? undefined : directory.nameOf(seen.deadLetterQueue),
  });
  return {
    queues: result.queues.map(rowOf),
    partitions: result.details?.partitions?.map(rowOf) ?? [],
    partitionWorkers: result.activity?.partitions ?? [],
    total: { queue: "", ...statsOf(result.total, allExpired, result.activity) },
    ...(ownerTotal && { ownerTotal: { queue: "", ...statsOf(ownerTotal, undefined, undefined) } }),
    found: result.found,
    queueCount: result.queueCount,
  };
}

/** Every partition reports its deliveries, but they matter only if some partition has failures or expiries. */
function withoutHealthyDeliveries(stats: QueueStats): QueueStats {
  const { recentFailures = 0, recentExpiries = 0, recentDeliveries: _, ...others } = stats;
  return recentFailures + recentExpiries > 0 ? stats : others;
}

function optionalFieldsOf(
  activity: QueueActivity | undefined,
): Pick<QueueStats, "limitedBy" | "failedMessages" | "pausedBacklog"> {
  const { limit, failedMessages, pausedBacklog } = activity ?? {};
  return {
    ...(limit && { limitedBy: limit }),
    ...(pausedBacklog && { pausedBacklog }),
    ...(failedMessages !== undefined && { failedMessages }),
  };
}

/** Returns the order in which each leader sorts its own queues. Only a sort by name reverses the names. */
function comparatorOf({ sort, descending }: StatsQuery): (a: QueueStats, b: QueueStats) => number {
  const direction = descending ? -1 : 1;
  const sortValue = SORT_VALUES[sort];
  return (a, b) =>
    (sortValue(a) - sortValue(b)) * direction ||
    (a.queue < b.queue ? -1 : 1) * (sort === "name" ? direction : 1);
}

/**
 * Finds the queues whose messages are not being delivered, so that the console and `kqueuey doctor` report the same
 * ones. A backlog counts as stalled only once it is old. A scan therefore lists the queues by the age of their oldest
 * message and stops at the first young one: empty queues and queues whose consumers keep up are never transferred.
 */
import { isFifoQueueName } from "./ids.ts";

/** The statistics of a queue that the diagnosis needs. */
export interface Backlog {
  readonly queue: string;
  readonly available: number;
  readonly inFlight: number;
  readonly oldestMs: number | bigint;
  readonly receivedPerSecond: number;
  readonly receivesWaiting: number;
  readonly isPaused: boolean;
  /** The highest number of concurrent receives in the last minute. */
  readonly workers?: number | undefined;
  /** The limit that holds back the available messages. It is empty or absent if none does. */
  readonly limitedBy?: string | undefined;
}

/** The reasons why available messages are not delivered, most urgent first. */
const PROBLEMS = ["blocked", "unconsumed", "paused", "limited"] as const;
/** `blocked` applies to a FIFO message group. A dead-letter queue is normally `unconsumed`. `limited` is no fault. */
export type BacklogProblem = (typeof PROBLEMS)[number];

const LIMIT_NAMES: ReadonlyMap<string, string> = new Map([
  ["rate", "its rate limit"],
  ["in_flight", "its concurrency limit"],
  ["group", "the limit or hold of a message group"],
]);

/** A backlog can count as stalled once its oldest message has this age. */
const STALLED_MS = 60_000;
/** A queue with fewer receives is idle. The rate need not be 0, because an idle leader averages over a long time. */
const IDLE_PER_SECOND = 0.05;
/** The number of queues that a scan requests at a time, which is the API's maximum. */
const PAGE_QUEUES = 1_000;

/** How many of the most urgent backlogs are examined for dead letters, at the cost of one peek each. */
export const BACKLOGS_EXAMINED_MAX = 50;

/** Returns why the queue's available messages are not being delivered, or undefined if nothing is wrong. */
export function diagnoseBacklog(backlog: Backlog): BacklogProblem | undefined {
  const { queue, available, inFlight, receivedPerSecond, receivesWaiting } = backlog;
  if (available === 0) return undefined;
  if (backlog.isPaused) return "paused";
  if (!isOldBacklog(backlog)) return undefined;
  const isIdle = receivedPerSecond < IDLE_PER_SECOND;
  const isUnattended = isIdle && inFlight === 0 && receivesWaiting === 0;
  // Under a slow rate limit, a worker that polls without waiting shows only in the number of workers.
  if ((backlog.limitedBy ?? "") !== "")
    return isUnattended && (backlog.workers ?? 0) === 0 ? "unconsumed" : "limited";
  if (isUnattended) return "unconsumed";
  // A receive waits despite available messages only if their groups are held back by earlier messages.
  return isFifoQueueName(queue) && (isIdle || receivesWaiting > 0) ? "blocked" : undefined;
}

/** Names the limit of a `limited` backlog, to complete the sentence "The queue is held back by ...". */
export function describeBacklogLimit({ limitedBy }: Pick<Backlog, "limitedBy">): string {
  return LIMIT_NAMES.get(limitedBy ?? "") ?? "a limit";
}

/** Whether the queue's oldest message is old enough for the backlog to count as stalled. */
export function isOldBacklog({ oldestMs }: Pick<Backlog, "oldestMs">): boolean {
  return oldestMs >= STALLED_MS;
}

/** Returns the queues that have a problem, by urgency and then by size. Of two entries for a queue, the last counts. */
export function rankBacklogs<T extends Backlog>(backlogs: readonly T[]): readonly T[] {
  const latest = new Map(backlogs.map((backlog) => [backlog.queue, backlog]));
  return [...latest.values()]
    .flatMap((backlog) => {
      const problem = diagnoseBacklog(backlog);
      return problem === undefined ? [] : [{ backlog, rank: PROBLEMS.indexOf(problem) }];
    })
    .sort((a, b) => a.rank - b.rank || b.backlog.available - a.backlog.available)
    .map(({ backlog }) => backlog);
}

/** A request for one page of queue statistics, starting with the queue that has the oldest message. */
export interface BacklogPageRequest {
  readonly sort: "oldest";
  readonly descending: true;
  readonly offset: number;
  readonly limit: number;
}

/** One page of a scan. */
export interface BacklogPage<T> {
  /** The queues of this page that have a problem. */
  readonly backlogs: readonly T[];
  readonly isLast: boolean;
}

/**
 * Scans all queues with old messages, after skipping the `skipped` oldest. Each page costs the leader a pass over all
 * queues, so the caller should pause between pages.
 */
export async function* scanBacklogs<T extends Backlog>(
  listPage: (request: BacklogPageRequest) => Promise<readonly T[]>,
  skipped = 0,
): AsyncGenerator<BacklogPage<T>> {
  for (let offset = skipped; ; offset += PAGE_QUEUES) {
    const page = await listPage({ sort: "oldest", descending: true, offset, limit: PAGE_QUEUES });
    const isLast = page.length < PAGE_QUEUES || !page.every(isOldBacklog);
    yield { backlogs: page.filter((each) => diagnoseBacklog(each) !== undefined), isLast };
    if (isLast) return;
  }
}

/**
 * Returns the queues that have the cluster's `total` stalled parents. A waiting parent counts as delayed and has no
 * age, so `scanBacklogs` can miss its queue.
 */
export async function scanStalledParents<
  T extends { readonly delayed: number; readonly stalledParents?: number | undefined },
>(
  total: number,
  listPage: (
    request: Omit<BacklogPageRequest, "sort"> & { readonly sort: "delayed" },
  ) => Promise<readonly T[]>,
): Promise<T[]> {
  const found: T[] = [];
  for (let offset = 0, missing = total; missing > 0; offset += PAGE_QUEUES) {
    const page = await listPage({ sort: "delayed", descending: true, offset, limit: PAGE_QUEUES });
    for (const stats of page) {
      if (!stats.stalledParents) continue;
      found.push(stats);
      missing -= stats.stalledParents;
    }
    if (page.length < PAGE_QUEUES || page.at(-1)?.delayed === 0) break;
  }
  return found;
}

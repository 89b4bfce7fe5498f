/** Combines what the leaders of several partitions or queues have seen of the same workers. */
import { must } from "@kqueuey/base";
import {
  hostInName,
  LISTED_HOSTS_MAX,
  type Outcomes,
  type PartitionWork,
  type PartitionWorkers,
  type RunningJob,
  type WorkerActivity,
  type WorkerCrash,
} from "@kqueuey/replica";
import type { HostWork, QueueWork } from "../worker-api.ts";

/** Two leaders' estimates of the start of one process differ by less than this. */
const START_TOLERANCE_MS = 1_000;
/** The largest count that the API can carry. Workers report their own counts, so a sum can exceed it. */
const COUNT_MAX = 2 ** 32 - 1;

type Row = WorkerActivity & { readonly queues: string[] };

/** Returns each worker once, sorted by name. */
export function mergeWorkers(lists: readonly PartitionWorkers[]): Row[] {
  const rows = lists.flatMap(({ queue, workers }) =>
    workers.map((worker) => ({ ...worker, queues: [queue] })),
  );
  return groupBy(rows, ({ name }) => name)
    .map((own) => addRows(groupBy(own, ({ queues }) => queues.join()).map(mergePartitions)))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
}

/** A report covers the whole queue. Each leader assumes that its own partition's jobs fill the free handlers. */
function mergePartitions(rows: readonly Row[]): Row {
  const { concurrency, aborted, queues } = newest(rows, (row) => row.reportedAgoMs);
  const total = addRows(rows);
  const handlers = Math.max(
    (concurrency ?? COUNT_MAX) - aborted,
    ...rows.map((row) => (row.concurrency === undefined ? 0 : row.running)),
  );
  return { ...total, concurrency, aborted, queues, running: Math.min(total.running, handlers) };
}

function addRows(rows: readonly Row[]): Row {
  const reported = newest(rows, (row) => row.reportedAgoMs);
  const { lastFailure, lastFailedAgoMs } = newest(rows, (row) => row.lastFailedAgoMs);
  return {
    ...reported,
    lastSeenAgoMs: newest(rows, (row) => row.lastSeenAgoMs).lastSeenAgoMs,
    isBusy: rows.some((row) => row.isBusy),
    concurrency:
      reported.concurrency === undefined ? undefined : sum(rows, (row) => row.concurrency ?? 0),
    queues: rows.flatMap((row) => row.queues).sort(),
    running: sum(rows, (row) => row.running),
    aborted: sum(rows, (row) => row.aborted),
    oldestJob: oldestJobOf(rows),
    recentFailures: sum(rows, (row) => row.recentFailures),
    lastFailure,
    lastFailedAgoMs,
  };
}

/** Returns the work of a queue. `workers` is the result of `mergeWorkers` for the same partitions. */
export function mergeWork(
  partitions: readonly { list: PartitionWorkers; work: PartitionWork }[],
  workers: readonly Row[],
): QueueWork {
  const parts = partitions.map(({ work }) => work);
  const runs = parts.reduce((all, part) => all + part.runs, 0);
  const crashes = withReportedHosts(workers, parts.map((part) => part.crashes).reduce(addCrashes));
  const outcomes = withReportedHosts(
    workers,
    parts.flatMap((part) => part.hosts),
  );
  const hosts = [...new Set([...outcomes, ...crashes].map(({ host }) => host))].map((host) => {
    const isOwn = (each: { readonly host: string }): boolean => each.host === host;
    return hostWork(host, outcomes.filter(isOwn), crashes.filter(isOwn));
  });
  hosts.sort((one, other) => other.crashes - one.crashes || other.failed - one.failed);
  const unlisted = sum(
    partitions,
    ({ work, list }) => work.running - sum(list.workers, (row) => row.running),
  );
  const totals = parts.map((part) => part.total);
  return {
    observedMs: Math.max(...parts.map((part) => part.observedMs)),
    meanRunMs: runs === 0 ? undefined : parts.reduce((all, part) => all + part.runSumMs, 0) / runs,
    longestRunMs: runs === 0 ? undefined : Math.max(...parts.map((part) => part.longestRunMs)),
    running: unlisted + sum(workers, (row) => row.running),
    oldestJob: oldestJobOf(parts),
    total: hostWork("", totals, crashes),
    hosts: hosts.slice(0, LISTED_HOSTS_MAX),
  };
}

/** A report may reach only one partition, and the others then derive the host from the worker's name. */
function withReportedHosts<T extends { readonly host: string }>(
  workers: readonly Row[],
  items: readonly T[],
): T[] {
  const hosts = new Map(workers.map(({ name, host }) => [hostInName(name, true), host]));
  for (const { host } of workers) hosts.delete(host);
  return items.map((item) => ({ ...item, host: hosts.get(item.host) ?? item.host }));
}

function addCrashes(
  known: readonly WorkerCrash[],
  more: readonly WorkerCrash[],
): readonly WorkerCrash[] {
  const isNew = ({ worker, startedAgoMs }: WorkerCrash): boolean =>
    known.every(
      (each) =>
        each.worker !== worker ||
        (startedAgoMs !== undefined &&
          Math.abs((each.startedAgoMs ?? startedAgoMs) - startedAgoMs) >= START_TOLERANCE_MS),
    );
  return [...known, ...more.filter(isNew)];
}

function hostWork(
  host: string,
  parts: readonly Outcomes[],
  crashes: readonly WorkerCrash[],
): HostWork {
  const lastFinishedAgoMs = least(parts.map((part) => part.lastFinishedAgoMs));
  const lastFailedAgoMs = least(parts.map((part) => part.failedAgoMs[0]));
  const streakOf = ({ failedAgoMs, consecutiveFailures: own }: Outcomes): number => {
    const later = failedAgoMs.findIndex((agoMs) => agoMs > (lastFinishedAgoMs ?? agoMs));
    return later < 0 ? own : Math.min(own, later);
  };
  return {
    host,
    finished: sum(parts, (part) => part.finished),
    failed: sum(parts, (part) => part.failed),
    crashes: crashes.length,
    consecutiveFailures: sum(parts, streakOf),
    failingJobs: sum(parts, (part) => Math.min(part.failingJobs, streakOf(part))),
    lastFailure: parts.find((part) => part.failedAgoMs[0] === lastFailedAgoMs)?.lastFailure ?? "",
    lastFinishedAgoMs,
    lastFailedAgoMs,
    lastCrashedAgoMs: least(crashes.map((crash) => crash.agoMs)),
  };
}

function oldestJobOf(parts: readonly Pick<Row, "oldestJob">[]): RunningJob | undefined {
  const jobs = parts.flatMap((part) => part.oldestJob ?? []);
  return jobs.sort((one, other) => other.runningMs - one.runningMs)[0];
}

function newest(rows: readonly Row[], ageOf: (row: Row) => number | undefined): Row {
  const ages = rows.map(ageOf);
  return must(rows[ages.indexOf(least(ages))], "a worker's newest row");
}

function least(values: readonly (number | undefined)[]): number | undefined {
  return values.filter((value) => value !== undefined).sort((one, other) => one - other)[0];
}

function sum<T>(items: readonly T[], countOf: (item: T) => number): number {
  return items.reduce((total, item) => Math.min(COUNT_MAX, total + countOf(item)), 0);
}

function groupBy(rows: readonly Row[], keyOf: (row: Row) => string): Row[][] {
  const groups = new Map<string, Row[]>(rows.map((row) => [keyOf(row), []]));
  for (const row of rows) groups.get(keyOf(row))?.push(row);
  return [...groups.values()];
}

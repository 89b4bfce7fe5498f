/** The part of `kqueuey queue show` that needs the `receive` right: the workers, and the reach of the history. */
import type { ClusterClient, PeekedPage, QueueDescription, WorkerList } from "@kqueuey/client";
import { ignoreUnlessCancelled } from "../../cluster/queue-stats.ts";
import { describeReach } from "../../render/finished-messages.ts";
import type { Pair } from "../../render/jobs.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { formatCount, renderTable } from "../../render/table.ts";

/** An unavailable partition must not delay the description for long. */
const TIMEOUT_MS = 3_000;
const WORKER_ROWS_MAX = 20;

/** Each field is undefined if it is unavailable. */
export interface Activity {
  /** The estimated number of workers. */
  readonly workers: number | undefined;
  readonly workerList: WorkerList | undefined;
  readonly history: PeekedPage["history"];
}

/** Reads the names of the workers if there may be any, and the reach of the history if the queue keeps one. */
export async function readActivity(
  client: ClusterClient,
  { name, inFlight, attributes }: QueueDescription,
  workers: number | undefined,
  signal: AbortSignal,
): Promise<Activity> {
  const options = { signal, timeoutMs: TIMEOUT_MS };
  const query = { state: "finished", limit: 1, bodyBytes: 0, ...options } as const;
  const [workerList, page] = await Promise.all([
    workers === 0 && inFlight === 0
      ? { workers: [], hasMore: false }
      : client.listWorkers(name, options).catch(ignoreUnlessCancelled),
    attributes.historyMs === undefined
      ? undefined
      : client.peekMessages(name, query).catch(ignoreUnlessCancelled),
  ]);
  // The estimate for a partitioned queue can miss workers that use different partitions.
  const count =
    workerList === undefined ? workers : Math.max(workers ?? 0, workerList.workers.length);
  return { workers: count, workerList, history: page?.history };
}

/** Returns the row with the number of workers. */
export function workerPairs({ workers, workerList }: Activity): readonly Pair[] {
  if (workers === undefined) return [];
  const isLowerBound = workerList?.hasMore === true;
  return [
    [
      "workers",
      isLowerBound ? `at least ${formatCount(Math.max(1, workers))}` : formatCount(workers),
    ],
  ];
}

/** Adds the actual reach to the row of the history setting. */
export function withReach(settings: readonly Pair[], { history }: Activity): readonly Pair[] {
  return settings.map(([label, value]) => [
    label,
    label === "history" && history !== undefined ? `${value}, ${describeReach(history)}` : value,
  ]);
}

/** Renders the table of workers, or nothing if none is known. */
export function renderWorkers({ workerList }: Activity): string {
  const workers = workerList?.workers ?? [];
  if (workers.length === 0) return "";
  const rows = workers
    .slice(0, WORKER_ROWS_MAX)
    .map(({ name, isBusy, lastSeenAgoMs }) => [
      name,
      isBusy ? "busy" : "idle",
      `${formatShortDuration(lastSeenAgoMs)} ago`,
    ]);
  const table = renderTable(
    [{ title: "worker" }, { title: "state" }, { title: "last receive" }],
    rows,
  );
  const rest = workers.length - rows.length;
  return `\n${table}${rest === 0 ? "" : `--json lists ${formatCount(rest)} more\n`}`;
}

/** The part of `kqueuey queue show` that needs the `inspect` right: the workers, diagnosis and history's reach. */
import type { ClusterClient, PeekedPage, QueueDescription, WorkerList } from "@kqueuey/client";
import { readDiagnoses } from "../../cluster/queue-diagnoses.ts";
import { ignoreUnlessCancelled } from "../../cluster/queue-stats.ts";
import type { QueueRow } from "../../render/dead-letters.ts";
import { diagnosisLines, type QueueDiagnosis } from "../../render/diagnoses.ts";
import { describeReach } from "../../render/finished-messages.ts";
import type { Pair } from "../../render/jobs.ts";
import { escapeControls, formatCount } from "../../render/table.ts";
import { renderWorkerTable } from "../../render/workers.ts";

/** An unavailable partition must not delay the description for long. */
const TIMEOUT_MS = 3_000;
const WORKER_ROWS_MAX = 20;

/** Each field is undefined if it is unavailable. */
export interface Activity {
  /** The estimated number of workers. */
  readonly workers: number | undefined;
  readonly workerList: WorkerList | undefined;
  readonly diagnosis: QueueDiagnosis | undefined;
  /** Says why the health of the queue is unknown, if it is. */
  readonly unknownHealth: string | undefined;
  readonly history: PeekedPage["history"];
}

/** Reads the names of the workers if there may be any, and the reach of the history if the queue keeps one. */
export async function readActivity(
  client: ClusterClient,
  { name, inFlight, attributes }: QueueDescription,
  stats: QueueRow | undefined,
  signal: AbortSignal,
): Promise<Activity> {
  const workers = stats && (stats.workers ?? 0);
  const options = { signal, timeoutMs: TIMEOUT_MS };
  const query = { state: "finished", limit: 1, bodyBytes: 0, ...options } as const;
  const [workerList, page, { diagnoses, notes }] = await Promise.all([
    stats !== undefined && workers === 0 && inFlight === 0
      ? { workers: [], hasMore: false }
      : client.listWorkers(name, options).catch(ignoreUnlessCancelled),
    attributes.historyMs === undefined
      ? undefined
      : client.peekMessages(name, query).catch(ignoreUnlessCancelled),
    readDiagnoses(client, { queue: name }, { queueCount: 1, signal }),
  ]);
  // The estimate for a partitioned queue can miss workers that use different partitions.
  const count =
    workerList === undefined ? workers : Math.max(workers ?? 0, workerList.workers.length);
  const [diagnosis] = diagnoses.map(({ queue: _, ...each }) => each);
  return { workers: count, workerList, diagnosis, unknownHealth: notes[0], history: page?.history };
}

/** Renders the diagnosis or the reason why there is none, followed by an empty line, or nothing for a healthy queue. */
export function renderHealth(queue: string, { diagnosis, unknownHealth }: Activity): string {
  if (diagnosis !== undefined) return `${diagnosisLines(queue, diagnosis).join("\n")}\n\n`;
  return unknownHealth === undefined ? "" : `${escapeControls(unknownHealth)}\n\n`;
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
  const rows = workers.slice(0, WORKER_ROWS_MAX);
  const rest = workers.length - rows.length;
  return `\n${renderWorkerTable(rows)}${rest === 0 ? "" : `--json lists ${formatCount(rest)} more\n`}`;
}

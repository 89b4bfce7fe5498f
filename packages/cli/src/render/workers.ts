/** Renders workers and the holders of messages. */
import type { JobHolder, ListedWorker } from "@kqueuey/client";
import { formatNames, stateOfWorker } from "@kqueuey/contract";
import { formatShortDuration } from "./progress.ts";
import { formatCount, renderTable } from "./table.ts";

/** How many characters of an error the table shows. */
const ERROR_LENGTH = 40;

/** The columns of the table of workers. A column that is empty in every row is left out. */
const COLUMNS: Readonly<Record<string, (worker: ListedWorker) => string | undefined>> = {
  worker: ({ name }) => name,
  state: (worker) => {
    const state = stateOfWorker(worker);
    if (!worker.aborted || state === "silent") return state;
    return `busy, ${formatCount(worker.aborted)} aborted`;
  },
  "last seen": ({ lastSeenAgoMs }) => formatAgo(lastSeenAgoMs),
  host: ({ host }) => host,
  started: ({ startedAgoMs }) => formatAgo(startedAgoMs),
  queues: ({ queues = [] }) => formatNames(queues),
  running: ({ running, concurrency }) => [running ?? [], concurrency ?? []].flat().join(" of "),
  "oldest job": ({ oldestJob: job }) =>
    job && `${formatShortDuration(job.runningMs)} (${job.queue} ${job.messageId})`,
  "recent failures": ({ recentFailures: count, lastFailure = "" }) => {
    const error =
      lastFailure.slice(0, ERROR_LENGTH) + (lastFailure.length > ERROR_LENGTH ? "…" : "");
    return count && error ? `${count} (${error})` : count?.toString();
  },
};

/** Renders one row per worker. */
export function renderWorkerTable(workers: readonly ListedWorker[]): string {
  const columns = Object.entries(COLUMNS).filter(([, cellOf]) => workers.some(cellOf));
  return renderTable(
    columns.map(([title]) => ({ title })),
    workers.map((worker) => columns.map(([, cellOf]) => cellOf(worker) || "-")),
  );
}

/** Describes the holder of a message: "running for 3h 5m on web-2:41". */
export function describeHolder({
  worker = "an unknown worker",
  runningMs,
  isWaiting,
  isCancelled,
}: JobHolder): string {
  const state = isWaiting
    ? "waiting for a handler"
    : `running for ${formatShortDuration(runningMs)}`;
  return `${isCancelled ? "cancelled, but still " : ""}${state} on ${worker}`;
}

function formatAgo(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : `${formatShortDuration(ms)} ago`;
}

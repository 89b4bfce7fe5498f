/** Names the state of a listed worker, for the server's diagnoses, the command line and the console. */

/** A worker, from the server, the client or a protobuf message. */
interface SeenWorker {
  readonly lastSeenAgoMs: number | bigint;
  readonly isBusy: boolean;
}

/** A worker that still polls is seen within this time, which exceeds the longest wait of a receive. */
const LIVE_MS = 25_000;
/** A worker that holds a job is marked after this long without a call, so that a page shows that within a minute. */
const SILENT_MS = 50_000;

/** Whether a worker holds a job or still polls. */
export function isLiveWorker(worker: SeenWorker): boolean {
  return worker.isBusy || worker.lastSeenAgoMs < LIVE_MS;
}

/**
 * Names a worker's state. A process that has ended stays listed for up to a minute as `not polling`, or as `silent`
 * until its leases expire. A silent worker may also be alive, because an SQS consumer need not call during a job.
 */
export function stateOfWorker(worker: SeenWorker): string {
  if (worker.isBusy) return worker.lastSeenAgoMs < SILENT_MS ? "busy" : "silent";
  return isLiveWorker(worker) ? "idle" : "not polling";
}

/** Converts the descriptions of workers and their jobs to the public types. */
import type * as proto from "@kqueuey/contract";
import type {
  HostWork,
  JobHolder,
  ListedWorker,
  QueueWork,
  RunningJob,
} from "../api/worker-list-types.ts";

/** Converts a worker. */
export function listedWorkerOf({
  $typeName,
  $unknown,
  ...worker
}: proto.QueueWorker): ListedWorker {
  const lastSeenAgoMs = Number(worker.lastSeenAgoMs);
  const oldestJob = worker.oldestJob && runningJobOf(worker.oldestJob);
  return { ...worker, lastSeenAgoMs, startedAgoMs: numberOf(worker.startedAgoMs), oldestJob };
}

/** Converts what the leader has seen of a queue's jobs. */
export function queueWorkOf({ $typeName, $unknown, ...work }: proto.QueueWork): QueueWork {
  return {
    ...work,
    observedMs: Number(work.observedMs),
    lastFinishedAgoMs: numberOf(work.lastFinishedAgoMs),
    meanRunMs: numberOf(work.meanRunMs),
    longestRunMs: numberOf(work.longestRunMs),
    oldestJob: work.oldestJob && runningJobOf(work.oldestJob),
    total: work.total && hostWorkOf(work.total),
    hosts: work.hosts.map(hostWorkOf),
  };
}

/** Converts the holder of a message. */
export function jobHolderOf({
  worker,
  runningMs,
  isWaiting,
  isCancelled,
}: proto.JobHolder): JobHolder {
  return { worker, runningMs: Number(runningMs), isWaiting, ...(isCancelled && { isCancelled }) };
}

function hostWorkOf({ $typeName, $unknown, ...host }: proto.HostWork): HostWork {
  const lastCrashedAgoMs = numberOf(host.lastCrashedAgoMs);
  return { ...host, lastCrashedAgoMs, lastFailedAgoMs: numberOf(host.lastFailedAgoMs) };
}

function runningJobOf({ queue, messageId, runningMs }: proto.RunningJob): RunningJob {
  return { queue, messageId, runningMs: Number(runningMs) };
}

function numberOf(value: bigint | undefined): number | undefined {
  return value === undefined ? undefined : Number(value);
}

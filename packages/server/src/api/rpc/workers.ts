/** The native API's lists of workers. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { HostWorkSchema, QueueWorkerSchema, QueueWorkSchema } from "@kqueuey/contract";
import type { HostWork, QueueWork, QueueWorker } from "../../broker/worker-api.ts";
import { contextFor } from "./caller.ts";
import type { Handlers } from "./handler-types.ts";

/** The handlers of ListWorkers and ListClusterWorkers. */
export const WORKER_HANDLERS: Handlers<"listWorkers" | "listClusterWorkers"> = {
  async listWorkers(broker, caller, { queue }) {
    const context = contextFor(caller, queue, "");
    const { workers, hasMore, work } = await broker.listWorkers(context, queue);
    return { workers: workers.map(toWorker), hasMore, work: work && toWork(work) };
  },
  async listClusterWorkers(broker, caller, { after }) {
    const page = await broker.listClusterWorkers(caller, { after });
    return { ...page, workers: page.workers.map(toWorker) };
  },
};

/** Converts a running job or a holder to its protobuf form. */
export function toRunning<T extends { readonly runningMs: number }>(
  job: T | undefined,
): (Omit<T, "runningMs"> & { runningMs: bigint }) | undefined {
  return job && { ...job, runningMs: BigInt(job.runningMs) };
}

function toWorker(worker: QueueWorker): MessageInitShape<typeof QueueWorkerSchema> {
  return {
    ...worker,
    lastSeenAgoMs: BigInt(worker.lastSeenAgoMs),
    startedAgoMs: optionalMs(worker.startedAgoMs),
    oldestJob: toRunning(worker.oldestJob),
  };
}

function toWork({ total, ...work }: QueueWork): MessageInitShape<typeof QueueWorkSchema> {
  return {
    observedMs: BigInt(work.observedMs),
    lastFinishedAgoMs: optionalMs(total.lastFinishedAgoMs),
    meanRunMs: optionalMs(work.meanRunMs),
    longestRunMs: optionalMs(work.longestRunMs),
    running: work.running,
    oldestJob: toRunning(work.oldestJob),
    total: toHost(total),
    hosts: work.hosts.map(toHost),
  };
}

function toHost(host: HostWork): MessageInitShape<typeof HostWorkSchema> {
  return {
    ...host,
    lastCrashedAgoMs: optionalMs(host.lastCrashedAgoMs),
    lastFailedAgoMs: optionalMs(host.lastFailedAgoMs),
  };
}

function optionalMs(ms: number | undefined): bigint | undefined {
  return ms === undefined ? undefined : BigInt(Math.round(ms));
}

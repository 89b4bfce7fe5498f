/** The lists of workers that the broker returns. They mirror inspect.proto, which describes the fields. */
import type { Outcomes, RunningJob, WorkerActivity } from "@kqueuey/replica";

/** A worker. */
export type QueueWorker = WorkerActivity & { readonly queues?: string[] };

/** The recent attempts and crashes of a host, or of all hosts. */
export interface HostWork extends Omit<Outcomes, "failedAgoMs"> {
  readonly crashes: number;
  readonly lastFailedAgoMs: number | undefined;
  readonly lastCrashedAgoMs: number | undefined;
}

/** What the leaders have seen of a queue's jobs. */
export interface QueueWork {
  readonly observedMs: number;
  readonly meanRunMs: number | undefined;
  readonly longestRunMs: number | undefined;
  readonly running: number;
  readonly oldestJob: RunningJob | undefined;
  readonly total: HostWork;
  readonly hosts: readonly HostWork[];
}

/** The workers of a queue. */
export interface QueueWorkers {
  readonly workers: readonly QueueWorker[];
  readonly hasMore: boolean;
  readonly work?: QueueWork;
}

/** One page of the workers of all queues. */
export interface ClusterWorkers {
  readonly workers: readonly QueueWorker[];
  readonly nextAfter: string | undefined;
  readonly isIncomplete: boolean;
}

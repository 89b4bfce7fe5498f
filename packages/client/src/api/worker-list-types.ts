/** Public types of the lists of workers. "Recent" means the last five to ten minutes, or the time since a failover. */
import type { CallOptions } from "./types.ts";

/** The workers of a queue, from {@link ClusterClient.listWorkers}. */
export interface WorkerList {
  /** Up to 1,000 workers that have called receive in the last 30 to 60 seconds or hold a message, sorted by name. */
  readonly workers: readonly ListedWorker[];
  /** Whether the queue is known to have further workers, such as those that have been busy since before a failover. */
  readonly hasMore: boolean;
  /** Absent in the list of all queues. */
  readonly work?: QueueWork;
  /** Set if the list of all queues has another page. */
  readonly nextAfter?: string | undefined;
}

/** Options of {@link ClusterClient.listWorkers}. */
export interface ListWorkersOptions extends CallOptions {
  /** Continues the list of all queues. Pass the `nextAfter` of the previous page. */
  readonly after?: string | undefined;
}

/** A worker. */
export interface ListedWorker {
  /** `host:pid` for this client, and otherwise the worker's access key and address. */
  readonly name: string;
  /** The milliseconds since its last receive or report. Without a name, an extension or acknowledgement counts too. */
  readonly lastSeenAgoMs: number;
  /** Whether it holds a message. */
  readonly isBusy: boolean;
  readonly host?: string;
  readonly startedAgoMs?: number | undefined;
  readonly concurrency?: number | undefined;
  readonly queues?: readonly string[];
  readonly running?: number;
  /** The handlers that keep running although their signal was aborted. */
  readonly aborted?: number;
  readonly oldestJob?: RunningJob | undefined;
  readonly recentFailures?: number;
  readonly lastFailure?: string;
}

/** A job whose handler is running. */
export interface RunningJob {
  readonly queue: string;
  readonly messageId: string;
  readonly runningMs: number;
}

/** The worker that holds a message. */
export interface JobHolder {
  /** It is `undefined` if the worker is unknown, for example after a failover. */
  readonly worker: string | undefined;
  readonly runningMs: number;
  /** Whether the job still waits for a free handler. */
  readonly isWaiting: boolean;
  /** Present if the job has been cancelled or purged. It is removed when its handler ends or its lease expires. */
  readonly isCancelled?: true;
}

/** What the leader has seen of a queue's jobs during `observedMs`. */
export interface QueueWork {
  readonly observedMs: number;
  readonly lastFinishedAgoMs: number | undefined;
  readonly meanRunMs: number | undefined;
  readonly longestRunMs: number | undefined;
  readonly running: number;
  readonly oldestJob: RunningJob | undefined;
  readonly total: HostWork | undefined;
  /** Up to 100 hosts, those with the most crashes and failures first. */
  readonly hosts: readonly HostWork[];
}

/** A host's acknowledgements, failed attempts and crashed workers in the last five to ten minutes. */
export interface HostWork {
  readonly host: string;
  readonly finished: number;
  readonly failed: number;
  readonly crashes: number;
  readonly lastCrashedAgoMs: number | undefined;
  /** The failed attempts since a job was last acknowledged. */
  readonly consecutiveFailures: number;
  /** The number of distinct jobs among those attempts. Counting may stop at 16. */
  readonly failingJobs: number;
  readonly lastFailure: string;
  readonly lastFailedAgoMs: number | undefined;
}

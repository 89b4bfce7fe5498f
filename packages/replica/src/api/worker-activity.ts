/** What a leader has seen of workers and their jobs. inspect.proto and look.proto describe most of the fields. */
import type { QueueId } from "@kqueuey/queue";

/** The upper bounds of the buckets of the run-time histogram. */
export const RUN_TIME_BOUNDS_MS: readonly number[] = [
  100, 1_000, 10_000, 60_000, 600_000, 3_600_000,
];

/** The maximum number of hosts in the work of a queue. */
export const LISTED_HOSTS_MAX = 100;

/** The metrics of a queue or partition, since this node became its leader. */
export interface WorkMetrics {
  readonly workers: number;
  /** It is 0 if no job is running. */
  readonly oldestRunningMs: number;
  readonly longestRunMs: number;
  /** The acknowledged jobs in each bucket of `RUN_TIME_BOUNDS_MS` alone, followed by those above the last bound. */
  readonly runCounts: readonly number[];
  readonly runSumMs: number;
}

/** A job whose handler is running. */
export interface RunningJob {
  readonly queue: string;
  readonly messageId: string;
  readonly runningMs: number;
}

/** One worker of a queue or partition. */
export interface WorkerActivity {
  readonly name: string;
  readonly lastSeenAgoMs: number;
  readonly isBusy: boolean;
  readonly host: string;
  readonly startedAgoMs: number | undefined;
  readonly concurrency: number | undefined;
  /** The age of the report from which `concurrency` and `aborted` come. */
  readonly reportedAgoMs: number | undefined;
  readonly running: number;
  readonly aborted: number;
  readonly oldestJob: RunningJob | undefined;
  readonly recentFailures: number;
  readonly lastFailure: string;
  readonly lastFailedAgoMs: number | undefined;
}

/** How the attempts of a host, or of all hosts, have ended. */
export interface Outcomes {
  readonly host: string;
  readonly finished: number;
  readonly failed: number;
  readonly consecutiveFailures: number;
  readonly failingJobs: number;
  readonly lastFailure: string;
  readonly lastFinishedAgoMs: number | undefined;
  /** The ages of the last few failures, newest first. They tell which of them follow a success in another partition. */
  readonly failedAgoMs: readonly number[];
}

/** A process that has ended while it held jobs. Several partitions may report the same one. */
export interface WorkerCrash {
  readonly worker: string;
  readonly host: string;
  readonly startedAgoMs: number | undefined;
  readonly agoMs: number;
}

/** The jobs of a queue or partition. */
export interface PartitionWork {
  readonly observedMs: number;
  /** The number of acknowledged jobs whose run time is known. */
  readonly runs: number;
  readonly runSumMs: number;
  readonly longestRunMs: number;
  readonly running: number;
  readonly oldestJob: RunningJob | undefined;
  readonly total: Outcomes;
  readonly hosts: readonly Outcomes[];
  readonly crashes: readonly WorkerCrash[];
}

/** The first workers of a queue or partition, sorted by name. */
export interface PartitionWorkers {
  readonly queue: string;
  readonly workers: readonly WorkerActivity[];
  /** True if the leader's memory for names is full, or if it knows no holder of the messages in flight. */
  readonly isIncomplete: boolean;
}

/** The worker that holds a message. */
export interface JobHolder {
  readonly worker: string | undefined;
  readonly runningMs: number;
  readonly isWaiting: boolean;
  /** Set if the job has been cancelled or purged, and will be removed when its lease ends. */
  readonly isCancelled?: true;
}

/** A message whose workers are sought. */
export interface SoughtMessage {
  readonly messageId: string;
  /** It is 0 unless the message is in flight. */
  readonly sequence: number;
  /** The times of its failed attempts. */
  readonly failedAtMs: readonly number[];
}

/** The workers of a `SoughtMessage`. */
export interface MessageWorkers {
  readonly heldBy: JobHolder | undefined;
  /** The worker of each failed attempt, or "" if it is unknown. */
  readonly failedOn: readonly string[];
}

/** The queries about workers. */
export type WorkQuery =
  | { readonly kind: "work"; readonly queueId: QueueId }
  | { readonly kind: "groupWorkers"; readonly afterQueue: number; readonly afterName: string }
  | {
      readonly kind: "messageWorkers";
      readonly queueId: QueueId;
      readonly messages: readonly SoughtMessage[];
    };

/** The results of those queries. `nextAfterQueue` is 0 on the last page. */
export type WorkResult =
  | { readonly kind: "work"; readonly list: PartitionWorkers; readonly work: PartitionWork }
  | {
      readonly kind: "groupWorkers";
      readonly lists: readonly PartitionWorkers[];
      readonly nextAfterQueue: number;
    }
  | { readonly kind: "messageWorkers"; readonly messages: readonly MessageWorkers[] };

/** The inputs of a queue's diagnosis. Both the protobuf messages and the client's types satisfy these interfaces. */
import type { Backlog } from "./backlog.ts";

type Milliseconds = number | bigint;

/** The statistics of a queue, which the API names in `queue` and the client in `name`. */
export type DiagnosedStats = Omit<Backlog, "queue"> & {
  readonly delayed: number;
  readonly sentPerSecond: number;
  readonly deletedPerSecond: number;
  readonly failedPerSecond?: number | undefined;
  readonly recentFailures?: number | undefined;
  readonly recentDeliveries?: number | undefined;
  readonly recentExpiries?: number | undefined;
  readonly expired?: number | bigint | undefined;
  readonly lastExpiredAgoMs?: Milliseconds | undefined;
  readonly stalledParents?: number | undefined;
  readonly maxMessages?: number | undefined;
  readonly isAuditQueue?: boolean | undefined;
  /** Set by a caller that knows the queue to be a named dead-letter queue. The statistics do not say so. */
  readonly isDeadLetterQueue?: boolean | undefined;
  readonly deadLetters?: number | undefined;
  readonly deadLetterQueue?: string | undefined;
} & ({ readonly queue: string } | { readonly name: string });

/** The response of `ListWorkers`. */
export interface DiagnosedWorkers {
  readonly workers: readonly {
    readonly name: string;
    readonly lastSeenAgoMs: Milliseconds;
    readonly isBusy: boolean;
    readonly host?: string | undefined;
    readonly concurrency?: number | undefined;
    readonly running?: number | undefined;
    readonly aborted?: number | undefined;
  }[];
  readonly work?: ObservedWork | undefined;
}

/** A message that one of the peeks of `peeksForDiagnosis` has returned. */
export interface DiagnosedMessage {
  readonly id: string;
  readonly state: string;
  readonly sender: string;
  /** A list or a record. */
  readonly attributes: object;
  readonly receiveCount: number;
  readonly sentAtMs: Milliseconds;
  readonly remainingMs?: Milliseconds | undefined;
  readonly lastFailure?: string | undefined;
}

/** How the attempts of a host, or of all hosts, have ended. */
export interface ObservedHost {
  readonly consecutiveFailures: number;
  readonly failingJobs: number;
  readonly lastFailure: string;
  readonly lastFailedAgoMs?: Milliseconds | undefined;
  readonly host: string;
  readonly finished: number;
  readonly failed: number;
  readonly crashes: number;
  readonly lastCrashedAgoMs?: Milliseconds | undefined;
}

/** What the leader has seen of a queue's jobs. */
export interface ObservedWork {
  readonly observedMs: Milliseconds;
  readonly lastFinishedAgoMs?: Milliseconds | undefined;
  readonly meanRunMs?: Milliseconds | undefined;
  readonly longestRunMs?: Milliseconds | undefined;
  readonly running: number;
  readonly oldestJob?: { readonly messageId: string; readonly runningMs: Milliseconds } | undefined;
  readonly total?: ObservedHost | undefined;
  readonly hosts: readonly ObservedHost[];
}

/** The record of what the applications have seen of one job. It holds no body, because long runs have many jobs. */

/**
 * How handlers treat a job. A `flaky` job fails once, a `bad` one always, and a `fatal` one is dead-lettered at once.
 * A consumer that renews no leases lets the first lease of an `abandoned` job expire.
 */
export type Behaviour = "good" | "flaky" | "bad" | "fatal" | "postponed" | "abandoned";

/** How a run ended. A run is `skipped` if another message of its batch failed. */
export type RunEnd = "done" | "failed" | "postponed" | "abandoned" | "skipped" | "aborted";

/** One start of a handler for one job. */
export interface Run {
  readonly job: Job;
  /** Identifies the call of the handler. The runs of a batch share it. */
  readonly call: number;
  /** The number of messages in that call. */
  readonly batchSize: number;
  readonly worker: string;
  readonly attempt: number;
  /** The fencing token, which the SQS API does not report. */
  readonly token: number | undefined;
  /** Whether a worker of the client made the call. Only such a run has a follow-up and a result. */
  readonly isManaged: boolean;
  end?: RunEnd;
  /** Set if the worker had aborted the handler for a lost lease. It cannot know whether that caused a failure. */
  hadLostLease?: boolean;
  /** Whether the batch of a failed run was aborted. It is asked later, so that a handler can ignore its signal. */
  wasAborted?: () => boolean;
  /** Set if the run's batch has failed. Its work then continues until this signal is aborted. */
  leftoverWork?: { readonly aborted: boolean };
  /** Set if the run's batch has failed, and the later calls of this attempt must have at most this many messages. */
  batchCap?: number;
  /** Says whether the lease is valid. It is removed when the run ends, unless the run leaves its lease to expire. */
  hasLease?: (() => boolean) | undefined;
  /** Whether the cluster has reported that the acknowledgement took effect, if the run knows. */
  isEffective?: boolean | undefined;
}

/** One job. An absent property means that no application has observed the event. */
export interface Job {
  /** A sender's later jobs have higher numbers. */
  readonly number: number;
  readonly createdMs: number;
  readonly behaviour: Behaviour;
  readonly workMs: number;
  readonly group: string | undefined;
  readonly slot: string | undefined;
  readonly hasMetadata: boolean;
  readonly keepsResult: boolean;
  /** For a published job, how many copies the filtered subscription must get. */
  readonly copiesDue: number;
  readonly runs: Run[];
  send: "pending" | "confirmed" | "unknown";
  messageId?: string;
  /** `waiting` and `running` are confirmed cancellations, of which the latter may have interrupted a handler. */
  cancel?: "unknown" | "waiting" | "running" | undefined;
  /** When the call ended that may cancel the job in flight. It is infinite during that call. */
  interruptedMs?: number;
  /** Whether another job may have been stored later in the same slot. */
  mayBeReplaced?: boolean;
  /** The outcomes of the job's records in the queue's history. */
  outcomes?: readonly string[];
  /** The number of its dead letters that were certainly deleted. It is 0 if one was only received. */
  deadLetters?: number;
  /** When the job was last seen to end. */
  endedMs?: number;
  followUp?: { readonly messageId: string; readonly call: number };
  result?: { readonly status: string; readonly data: unknown };
  copyId?: string;
  /** An observation that violates a check unless the job turns out to have been redriven. */
  unlessRedriven?: { readonly check: "fifo-order" | "attempts"; readonly what: string };
}

/** The settings of the queue and of the workload on which the checks depend. */
export interface JobRules {
  readonly isFifo: boolean;
  readonly hasHistory: boolean;
  readonly hasFollowUps: boolean;
  readonly hasRedrives: boolean;
  /** Whether the nodes may be so short of memory that they evict results and history. */
  readonly mayEvict: boolean;
  /** 0 means no limit. */
  readonly attempts: number;
  readonly leaseMs: number;
  readonly inFlight: number | undefined;
  readonly groupInFlight: number | undefined;
  /** `count` deliveries per second. */
  readonly rate: { readonly count: number; readonly burst: number } | undefined;
}

/** Describes a job for a violation. */
export function describeJob({ number, runs, ...facts }: Job): string {
  const all = runs.map(
    (run) => `call ${run.call} of ${run.worker}, attempt ${run.attempt}: ${run.end ?? "running"}`,
  );
  return `job ${number} [${all.join("; ")}] ${JSON.stringify(facts)}`;
}

/** Returns how many of a job's history records have this outcome. */
export function countOutcomes(job: Job, outcome: string): number {
  return job.outcomes?.filter((each) => each === outcome).length ?? 0;
}

/** Whether the run certainly deleted its job. */
export function isAcknowledged(run: Run): boolean {
  return run.end === "done" && run.isEffective === true;
}

/** Public types for the job control settings and state of queues and messages. */

/** The job control attributes of a queue. A description has only the attributes that are in effect. */
export interface JobAttributes {
  /**
   * The backoff after a failed attempt or an expired lease. It applies to every worker that sets neither `retry` nor
   * `retryDelayMs`.
   */
  readonly retry?: RetryPolicy | undefined;
  /** Limits all deliveries of the queue together, across all workers. Not available in a partitioned queue. */
  readonly limit?: Limit | undefined;
  /** Limits the deliveries of each message group. */
  readonly groupLimit?: Limit | undefined;
  /**
   * Up to 1,000 groups that have their own limit instead of `groupLimit`, by group id. The limit `{}` exempts a group.
   * `setQueueAttributes` replaces the whole list, and `ensureQueue` only the groups that it names.
   */
  readonly groupOverrides?: Readonly<Record<string, Limit>> | undefined;
  /**
   * The maximum number of messages in any state. A send that would exceed it rejects with `QUEUE_FULL`. The value 0
   * means no maximum. Not available in a partitioned queue.
   */
  readonly maxMessages?: number | undefined;
  /** Whether a message whose `ttlMs` has ended moves to the dead-letter queue instead of being deleted. */
  readonly deadLetterExpired?: boolean | undefined;
  /** Whether to deliver strictly by priority. By default every tenth delivery is the oldest message of any priority. */
  readonly strictPriority?: boolean | undefined;
  /**
   * How long the record of each finished message is kept, from 1 second to 30 days. The value 0 turns the history off
   * and deletes it. Read it with `peekMessages(queue, { state: "finished" })` or `explainMessage`.
   */
  readonly historyMs?: number | undefined;
  /**
   * The number of deliveries after which a message is dead-lettered, from 1 to 1,000. If the queue has no `deadLetter`
   * queue, the cluster creates and manages one, which keeps each dead letter for 14 days.
   */
  readonly attempts?: number | undefined;
}

/** Changes to {@link JobAttributes}. `null` turns a feature off, and an object replaces the previous one as a whole. */
export type JobAttributeChanges = { readonly [K in keyof JobAttributes]?: JobAttributes[K] | null };

/** Exponential backoff. The delay after attempt n is `initialMs * factor ** (n - 1)`, and at most `maxMs`. */
export interface RetryPolicy {
  /** The first delay, from 1 to 2,592,000,000 ms (30 days). */
  readonly initialMs: number;
  /** The longest delay, from `initialMs` to 2,592,000,000 ms. Default: one hour, or `initialMs` if that is larger. */
  readonly maxMs?: number | undefined;
  /** The multiplier between consecutive delays, from 1 to 100 in steps of 0.01. Default: 2. */
  readonly factor?: number | undefined;
  /** Each delay is shortened by up to this percentage, from 0 to 100, so that retries spread out. Default: 20. */
  readonly jitterPercent?: number | undefined;
}

/** A limit on deliveries, across all workers. */
export interface Limit {
  /** The maximum number of messages in flight, up to 1,000,000. Default: no maximum. */
  readonly inFlight?: number | undefined;
  /** The maximum rate of deliveries, including redeliveries. Default: no maximum. */
  readonly rate?: Rate | undefined;
}

/** At most `count` deliveries per `perMs`. */
export interface Rate {
  /** From 1 to 1,000,000, and at most 100,000 per second. */
  readonly count: number;
  /** The period, from 1 to 86,400,000 ms. Default: 1,000. */
  readonly perMs?: number | undefined;
  /** How many deliveries may start at once after an idle period. Default: one second's worth, and at least 1. */
  readonly burst?: number | undefined;
}

/** The priority of a message. */
export type Priority = "high" | "normal" | "low";

/** The job control options of a new message. */
export interface JobOptions {
  /** Messages of a higher priority are delivered first. Standard queues only. Default: `"normal"`. */
  readonly priority?: Priority | undefined;
  /**
   * The time to live, counted from when the message first becomes available. No delivery starts after it has ended, but
   * a running handler may finish.
   */
  readonly ttlMs?: number | undefined;
  /**
   * A name of 1 to 128 characters without control characters. The message replaces the waiting message of this
   * slot, and is not delivered while another message of the slot is in flight. Standard queues only.
   */
  readonly slot?: string | undefined;
  /** With `slot`: the longest time by which later sends may postpone the delivery, counted from the first send. */
  readonly maxDelayMs?: number | undefined;
  /** Keeps the result of the message for this long after the message has ended, from 1 to 86,400,000 ms. */
  readonly keepResultMs?: number | undefined;
}

/** What the job control features currently hold in a queue. */
export interface JobCounts {
  /** The number of available messages with the priority `high`. */
  readonly availableHigh: number;
  /** The number of available messages with the priority `low`. */
  readonly availableLow: number;
  /** The number of message groups that have available messages but wait for their limit or for the end of a hold. */
  readonly limitedGroups: number;
  /** The number of FIFO message groups whose first message is in flight or delayed. */
  readonly blockedGroups: number;
  readonly schedules: number;
  readonly slots: number;
  readonly results: number;
}

/** The job control state of one message. */
export interface JobDetails {
  readonly priority: Priority;
  readonly slot: string | undefined;
  /** The milliseconds until the message's time to live ends, or `undefined` if it has none. */
  readonly expiresInMs: number | undefined;
  /** The ten most recent failed attempts, oldest first. */
  readonly attempts: readonly FailedAttempt[];
  /** The last progress that a worker reported. */
  readonly progress: string | undefined;
  /** Whether the message was sent with `keepResultMs`. */
  readonly keepsResult: boolean;
}

/** One failed attempt to process a message. */
export interface FailedAttempt {
  /** The receive count of the attempt. */
  readonly number: number;
  /** When the attempt failed, as a Unix timestamp in milliseconds. */
  readonly failedAtMs: number;
  /** The reason that the worker gave, or `lease expired`. */
  readonly error: string;
  /** The stack trace. Only a queue with history keeps it, and only for the most recent attempt that had one. */
  readonly stack?: string;
}

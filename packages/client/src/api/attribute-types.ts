/** Public types for the attributes of a queue. */

/** The configuration of a queue. */
export interface QueueAttributes extends JobAttributes {
  /** How long a received message is hidden from other consumers, from 0 to 43,200,000 ms. Default: 30,000. */
  readonly visibilityTimeoutMs: number;
  /** How long a new message waits before it can be received, from 0 to 900,000 ms. Default: 0. */
  readonly delayMs: number;
  /**
   * The period after which a message is deleted even if it was never processed, from 60,000 to 4,294,967,295 ms (49.7
   * days). Default: 0, which turns the retention off, so that a message stays until it is acknowledged or removed.
   */
  readonly retentionMs: number;
  /** The maximum message size, from 1,024 to 1,048,576 bytes. Default: 1,048,576. */
  readonly maximumMessageBytes: number;
  /** How long a receive without its own `waitMs` waits for a message, from 0 to 20,000 ms. Default: 0. */
  readonly receiveWaitMs: number;
  /** Where a message goes when it has used all its attempts. Default: the managed queue of `attempts`. */
  readonly deadLetter: DeadLetterPolicy | undefined;
  /**
   * The settings of a FIFO queue, whose name ends with `.fifo`. It is `undefined` for a standard queue. The type of a
   * queue cannot be changed.
   */
  readonly fifo: FifoAttributes | undefined;
  /** The fairness thresholds of a standard queue. `undefined` means the defaults: 5 messages and 10 %. */
  readonly fairness: Fairness | undefined;
  /**
   * The number of partitions, from 1 to 64. Partitions spread one busy queue over several nodes, and their number can
   * be changed while the queue is in use. A FIFO queue needs the deduplication scope `messageGroup`. Default: 1. A
   * description omits it if the queue has never been partitioned.
   */
  readonly partitions?: number | undefined;
}

/**
 * Defines when a message group of a standard queue counts as noisy in `noisyGroups` and `availableQuiet`, which
 * correspond to metrics of Amazon SQS. A group must reach both thresholds. They do not change the order of delivery.
 */
export interface Fairness {
  /** The group has at least this many messages in flight, from 1 to 1,000,000. */
  readonly inFlightMin: number;
  /**
   * The group has more than this percentage of all messages in flight, from 1 to 100. At 100, no group is ever noisy.
   */
  readonly inFlightPercent: number;
}

/** The deduplication settings of a FIFO queue. */
export interface FifoAttributes {
  /**
   * Whether a deduplication id applies to the whole queue or to one message group. It can be changed only to
   * `messageGroup`, by a call that also changes `partitions`.
   */
  readonly deduplicationScope: "queue" | "messageGroup";
  /** Whether a message without a deduplication id uses the SHA-256 hash of its body as one. */
  readonly contentBasedDeduplication: boolean;
}

/** Moves messages that keep failing to a dead-letter queue. */
export interface DeadLetterPolicy {
  /** The name of the dead-letter queue. */
  readonly queue: string;
  /** The queue's `attempts`, as a description reports them. To change the number, set that attribute. */
  readonly maximumReceives: number;
}

/** Also accepts a dead-letter queue that you name, as in `{ attempts: 5, deadLetter: { queue: "failed" } }`. */
export type WithDeadLetterQueue<Attributes> =
  | Attributes
  | (Omit<Attributes, "attempts" | "deadLetter"> & {
      readonly attempts: number;
      readonly deadLetter: { readonly queue: string };
    });

/** The attributes of a new queue. Omitted attributes take their defaults, and `null` turns an attribute off. */
export type NewQueueAttributes = WantedQueueAttributes;

/**
 * The attributes to change. Omitted attributes keep their values. `null` turns off the retention, the dead-letter
 * policy or a job control attribute.
 */
export type QueueAttributeChanges = {
  readonly [K in Exclude<
    keyof QueueAttributes,
    "deadLetter" | "retentionMs" | keyof JobAttributes
  >]?: QueueAttributes[K];
} & JobAttributeChanges & {
    readonly deadLetter?: DeadLetterPolicy | null;
    readonly retentionMs?: number | null;
  };

/**
 * The desired attributes of a queue. An omitted attribute keeps its value, or takes its default in a new queue.
 * `deadLetter: null` means no dead-letter queue, and `null` turns the retention or a job control attribute off.
 */
export type WantedQueueAttributes = Omit<QueueAttributeChanges, "deadLetter"> & {
  readonly deadLetter?: DeadLetterPolicy | null | undefined;
};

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
   * queue, the cluster creates and manages one. The value 0 means no limit. Default: 25, and no limit in a FIFO queue.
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
  /** The maximum number of messages in flight, from 1 to 1,000,000. Default: no maximum. */
  readonly inFlight?: number | undefined;
  /** The maximum rate of deliveries, including redeliveries. Default: no maximum. */
  readonly rate?: Rate | undefined;
}

/** A change of one group's own limit. An omitted part stays as it currently is for the group, and `null` removes it. */
export type GroupLimitChange = { readonly [Part in keyof Limit]?: Limit[Part] | null };

/** At most `count` deliveries, or units of cost, per `perMs`. */
export interface Rate {
  /** From 1 to 1,000,000, and at most 100,000 per second. The maximums of a rate in costs are 1,000 times as high. */
  readonly count: number;
  /** The period, from 1 to 2,678,400,000 ms, which is 31 days. Default: 1,000. */
  readonly perMs?: number | undefined;
  /** How many deliveries may start at once after an idle period. Default: the rate's share of 50 ms, or 1. */
  readonly burst?: number | undefined;
  /**
   * With `"cost"`, `count` and `burst` count the `cost` of the delivered messages. A message that costs more than the
   * burst is still delivered, and later deliveries wait for the difference. Default: `"deliveries"`, which must be
   * stated to replace a rate in costs.
   */
  readonly unit?: "deliveries" | "cost" | undefined;
}

/** Public types of the read-only inspection calls, which never lease a message or count a receive. */
import type { ChildCounts, Priority } from "./new-message.ts";
import type { CallOptions } from "./types.ts";
import type { JobHolder } from "./worker-list-types.ts";

/** Selects the messages that {@link ClusterClient.peekMessages} returns. See {@link PeekOptions.state}. */
export type PeekState =
  "next" | "available" | "ready" | "delayed" | "in_flight" | "all" | "dead" | "finished";

/** Options of {@link ClusterClient.peekMessages}. */
export interface PeekOptions extends CallOptions {
  /**
   * Which messages to return.
   *
   * - `"next"` (default): the messages that receives would get now, in delivery order.
   * - `"available"`, `"delayed"`, `"in_flight"`, `"all"`: the messages in that state, oldest first.
   * - `"ready"`: the same as `"available"`, in the spelling of {@link PeekedMessage.state}.
   * - `"dead"`: the queue's dead letters.
   * - `"finished"`: the history of a queue that has `historyMs`, newest first, with up to 256 bytes of each body.
   */
  readonly state?: PeekState;
  /** Returns only the messages that contain this text. The default state is then `"all"`. */
  readonly search?: string;
  /** Continues after the previous page. Pass its `nextAfter`. Not allowed with `"next"`. */
  readonly after?: number;
  /** The page size, from 1 to 100. Default: 10. */
  readonly limit?: number;
  /** How many bytes of each body to return, from 0 to 1,048,576. Default: 1,024. */
  readonly bodyBytes?: number;
  /**
   * Follows the history: returns the `"finished"` records after this cursor, oldest first and each once. Start with
   * `""`, and then pass `follow.cursor` of each page.
   */
  readonly cursor?: string;
  /** The Unix time in milliseconds at which an empty cursor starts. By default it starts after the newest record. */
  readonly sinceMs?: number;
}

/** One page of messages from {@link ClusterClient.peekMessages}. */
export interface PeekedPage {
  readonly messages: readonly PeekedMessage[];
  /** The value of `after` for the next page, or `undefined` on the last page. Any page may be short or empty. */
  readonly nextAfter: number | undefined;
  /** The queue that holds the messages: the requested queue or its dead-letter queue. */
  readonly queue: string;
  /** How many messages did not match `search`, but were too long or could not be decoded. Absent if it is 0. */
  readonly partlySearched?: number;
  /** For the state `"finished"`, how far back the history reaches. */
  readonly history?: {
    /** Every message that has finished after this Unix time, in milliseconds, has a record. */
    readonly sinceMs: number;
    /** The number of records that were evicted at a size limit, since the history was turned on or purged. */
    readonly evicted: number;
  };
  /** Where to continue, if the call had a `cursor`. */
  readonly follow?: {
    readonly cursor: string;
    /** Whether further records can be read immediately. */
    readonly hasMore: boolean;
    /** Whether records before this page may be missing, because they expired or were evicted or purged. */
    readonly hasGap: boolean;
  };
}

/** A message that was inspected without being received. */
export interface PeekedMessage {
  /** The message id, a UUID. */
  readonly id: string;
  /** The message's position in the order in which the queue stored its messages. */
  readonly sequence: number;
  /** One of `ready` (available), `delayed`, `in_flight`, `moving` (being moved to another queue) and `finished`. */
  readonly state: string;
  /** The body, truncated to `bodyBytes`. */
  readonly body: Uint8Array;
  /** `body` as a string, or `undefined` if it is not valid UTF-8. */
  readonly text: string | undefined;
  /** The length of the complete body in bytes. */
  readonly bodyLength: number;
  readonly attributes: Readonly<Record<string, string | Uint8Array>>;
  readonly traceHeader: string | undefined;
  readonly sender: string;
  /** When the message was sent, as a Unix timestamp in milliseconds. */
  readonly sentAtMs: number;
  /** When the message was first received, or `undefined` if it never was. */
  readonly firstReceivedAtMs: number | undefined;
  /** The number of attempts so far. */
  readonly attempts: number;
  /** The milliseconds until the message's delay or lease ends. */
  readonly remainingMs: number | undefined;
  /** Present if the message is `ready`, but a limit or its group's hold or pause keeps it from being delivered. */
  readonly restriction?: {
    /** One of `group_paused`, `group_held`, `group_rate`, `group_in_flight`, `queue_rate` and `queue_in_flight`. */
    readonly reason: string;
    /** The milliseconds until the hold ends or the rate limit allows a delivery. */
    readonly remainingMs?: number;
  };
  readonly groupId: string | undefined;
  readonly deduplicationId: string | undefined;
  /** For a dead letter, the name of the queue that it came from, unless that queue has been deleted. */
  readonly deadLetterSource: string | undefined;
  /** Present if the message is a dead letter. Nodes of release 2.0.0 do not report it. */
  readonly isDeadLetter?: true;
  /** For a copy of a published message, the id that the publish returned. */
  readonly publishId?: string;
  /** Whether the body has been lost on every replica. */
  readonly isLost: boolean;
  /** Why the last attempt to process the message failed, or `undefined` if the consumer gave no reason. */
  readonly lastError: string | undefined;
  /** The job control state. It is absent if the message has no job options and no recorded attempts. */
  readonly job?: JobDetails;
  /** The worker that holds a message in flight. */
  readonly heldBy?: JobHolder;
  /** How a message in the history finished. Such a message has no sender, and up to 512 bytes of attributes. */
  readonly finished?: {
    /** One of `done`, `dead` (dead-lettered), `cancelled` (or replaced), `expired` and `moved` (redriven). */
    readonly outcome: string;
    /** When the message finished, as a Unix timestamp in milliseconds. */
    readonly finishedAtMs: number;
    /** The milliseconds from the send to the first attempt, or to the end if there was none. It includes any delay. */
    readonly waitMs: number;
    /** The milliseconds from the last receive to the end of that run, even if it was postponed or interrupted. */
    readonly runMs: number | undefined;
    /** The worker of the last run: `host:pid` for this client, and otherwise its access key and address. */
    readonly worker: string | undefined;
    /** Present if the message was cancelled, or reached the end of its retention period, during its last attempt. */
    readonly wasRunning?: true;
    /** How often workers postponed the message. The count stops at 100, and is absent if it is 0. */
    readonly postponements?: number;
    /** How often a worker's shutdown interrupted the message without using an attempt. It is absent if it is 0. */
    readonly interruptions?: number;
    /** How many attributes the record lacks, because it keeps at most 512 bytes of them. It is absent if it is 0. */
    readonly omittedAttributes?: number;
  };
}

/** Why a message is not being delivered right now, from {@link ClusterClient.explainMessage}. */
export interface Explanation {
  /** A human-readable sentence. */
  readonly text: string;
  /**
   * A machine-readable reason: `ready`, `behind` (other messages come first), `delayed`, `in_flight`, `blocked` (by
   * another message of its group), `paused`, `full`, `limited` (by a limit or a group hold), `slot` (its slot has a
   * message in flight), `children` (it is a parent that waits), `moving`, `dead_letter` or `gone`.
   */
  readonly reason: string;
  readonly sequence: number | undefined;
  /** The number of attempts so far. */
  readonly attempts: number;
  /** How often workers have postponed the message in this queue. The count stops at 100, and is absent if it is 0. */
  readonly postponements?: number;
  /** The milliseconds until the delay or lease that holds the message back ends. */
  readonly remainingMs: number | undefined;
  /** The id of the message that blocks this message's group. */
  readonly blockedBy: string | undefined;
  /** The worker that holds a message in flight. */
  readonly heldBy?: JobHolder;
  /** The newest record of a message that has left the queue, if the queue's history has one. */
  readonly record?: PeekedMessage;
  /** How far back the history reaches. It is present if the message has left a queue that keeps history. */
  readonly history?: PeekedPage["history"];
  readonly deadLetterQueue: string | undefined;
  /** For a parent, the progress of its children, as in `job`. */
  readonly children?: ChildCounts;
  /** The job control state. It is absent if the message has no job options and no recorded attempts. */
  readonly job?: JobDetails;
}

/** The sort keys of {@link ClusterClient.listQueueStats}. */
export type QueueStatsSort =
  "name" | "available" | "in_flight" | "delayed" | "oldest" | "sent" | "received" | "deleted";

/** Options of {@link ClusterClient.listQueueStats}. */
export interface ListQueueStatsOptions extends CallOptions {
  /** Lists only queues whose names contain this text, ignoring case. */
  readonly search?: string;
  /** Lists only the queues with exactly these names. */
  readonly queues?: readonly string[];
  /** Leaves out the dead-letter queues that `attempts` has created, and adds `ownerTotal`. Default: `false`. */
  readonly omitManaged?: boolean;
  /** The sort key, where `"failed"` means `recentFailures`. Default: `"name"`. */
  readonly sort?: QueueStatsSort | "failed";
  /** Whether to sort in descending order. Default: `false`. */
  readonly descending?: boolean;
  /** The number of queues to skip. Default: 0. */
  readonly offset?: number;
  /** The page size, from 1 to 1,000. Default: 100. */
  readonly limit?: number;
}

/** The message counts and rates of one queue, or the totals of all queues. */
export interface QueueStats {
  /** The number of messages that can be received now. */
  readonly available: number;
  /** The number of messages that are leased to consumers. */
  readonly inFlight: number;
  /** The number of messages whose delay has not elapsed. */
  readonly delayed: number;
  /** The age of the oldest message outside paused groups in milliseconds, or 0 if there is none. */
  readonly oldestMs: number;
  /** Messages sent per second, averaged over the last 5 to 10 seconds. */
  readonly sentPerSecond: number;
  /** Messages received per second, averaged over the same period. */
  readonly receivedPerSecond: number;
  /** Messages deleted per second, averaged over the same period. */
  readonly deletedPerSecond: number;
  /** The number of long polls that are waiting for a message. */
  readonly receivesWaiting: number;
  /**
   * The number of messages that outlived the retention period, counted by the responding node since it loaded its state
   * at startup or from a snapshot. Absent if there were none.
   */
  readonly expired?: number;
  /** The Unix time of the most recent of those expiries, in milliseconds. */
  readonly lastExpiredAtMs?: number;
  /** The time since that expiry on the cluster's clock, in milliseconds. Absent in totals. */
  readonly lastExpiredAgoMs?: number;
  /** The queue's attribute `maxMessages`. Absent if it has none. */
  readonly maxMessages?: number;
  /** Present if the responding node sends its audit records to this queue. */
  readonly isAuditQueue?: boolean;
  /** The parents that are closed, wait only for failed children, or have not changed for a day. Absent if it is 0. */
  readonly stalledParents?: number;
  /** Deliveries per second that failed or whose lease expired, averaged like the other rates. Absent if it is 0. */
  readonly failedPerSecond?: number;
  /** The failed deliveries in the last 15 minutes. Absent if it is 0. */
  readonly recentFailures?: number;
  /** The messages whose `ttlMs` has ended in the last 15 minutes. Absent if it is 0. */
  readonly recentExpiries?: number;
  /** All deliveries in those 15 minutes. Present only together with `recentFailures` or `recentExpiries`. */
  readonly recentDeliveries?: number;
  /** The number of the queue's own dead letters in its dead-letter queue. Absent if it is 0. */
  readonly deadLetters?: number;
  /** Present if `deadLetters` is only an upper bound, because a node of release 2.0.0 has counted them. */
  readonly mayHaveFewerDeadLetters?: true;
  /**
   * Present if the absence of `deadLetters` does not prove that there are none, because the caller may not see the
   * dead-letter queue, or because a node of release 2.0.0 has answered.
   */
  readonly hasUnknownDeadLetters?: true;
  /** The number of dead letters among the queue's messages, whatever their source. Absent if it is 0. */
  readonly heldDeadLetters?: number;
  /**
   * An estimate of the number of worker processes that have called receive in the last 30 to 60 seconds. Absent if
   * there were none.
   */
  readonly workers?: number;
  /**
   * The limit that holds back available messages: `rate` or `in_flight` for the queue's own limit, or `group` for the
   * limit or hold of a message group. Absent if there is none.
   */
  readonly limitedBy?: string;
}

/** Options of {@link ClusterClient.queueHistory}. */
export interface QueueHistoryOptions extends CallOptions {
  /** The name of the queue. By default the history has the totals of all queues. */
  readonly queue?: string | undefined;
}

/** The statistics of a queue at one time. The properties are those of {@link QueueStats}. */
export interface QueueSample {
  /** When the sample was taken, as a Unix timestamp in milliseconds. */
  readonly atMs: number;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
  readonly oldestMs: number;
  readonly sentPerSecond: number;
  readonly receivedPerSecond: number;
  readonly deletedPerSecond: number;
  readonly failedPerSecond: number;
}

/** One page of queue statistics from {@link ClusterClient.listQueueStats}. */
export interface QueueStatsPage {
  readonly queues: readonly (QueueStats & {
    readonly name: string;
    readonly isPaused: boolean;
    readonly deadLetterQueue: string | undefined;
  })[];
  /** The number of queues that match the filters, across all pages. */
  readonly found: number;
  /** The totals of all queues, regardless of the filters. */
  readonly total: QueueStats;
  /** With `omitManaged`, the totals that count dead letters only as `deadLetters`. It is absent during an upgrade. */
  readonly ownerTotal?: QueueStats;
  /** The number of queues, regardless of the filters. */
  readonly queueCount: number;
}

/** The job control state of one message. */
export interface JobDetails {
  readonly priority: Priority;
  /** Absent if the cost is 1. */
  readonly cost?: number;
  readonly slot: string | undefined;
  /** The milliseconds until the message's time to live ends, or `undefined` if it has none. */
  readonly expiresInMs: number | undefined;
  /** The ten most recent failed attempts, oldest first. */
  readonly attempts: readonly FailedAttempt[];
  /** The last progress that a worker reported. */
  readonly progress: string | undefined;
  /** Whether the message was sent with `keepResultMs`. */
  readonly keepsResult: boolean;
  /** For a parent, the progress of its children. */
  readonly children?: ChildCounts;
  /** While a parent waits, the milliseconds since it was sent or its counts last changed. */
  readonly childrenUnchangedMs?: number;
  /** Present if a cancellation with `descendants` has begun, but has not removed this parent yet. It never runs. */
  readonly isClosed?: true;
  /** Present if a parent waits for this message. */
  readonly hasParent?: true;
  /** The queue of that parent. Absent if the queue has been deleted, or your access key may not inspect it. */
  readonly parentQueue?: string;
  /** The message id of that parent. */
  readonly parentId?: string;
  /** With `parentId`, the index of this message among its parent's children. */
  readonly childIndex?: number;
}

/** One failed attempt to process a message. */
export interface FailedAttempt {
  /** The number of the attempt, from 1. */
  readonly number: number;
  /** When the attempt failed, as a Unix timestamp in milliseconds. */
  readonly failedAtMs: number;
  /** The reason that the worker gave, or `lease expired`. */
  readonly error: string;
  /** The stack trace. Only a queue with history keeps it, and only for the most recent attempt that had one. */
  readonly stack?: string;
  /** The worker of the attempt. Only a queue with history still knows it after a restart or a change of leader. */
  readonly worker?: string;
  /** Present if the message has been redriven since, which starts the numbers of the attempts again. */
  readonly isBeforeRedrive?: true;
}

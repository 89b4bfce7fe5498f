/**
 * The read-only part of `Broker`: peeking at messages, explaining them and listing queue statistics. No call leases a
 * message.
 */
import type {
  BodyAttribute,
  FinishOutcome,
  Limit,
  PausedBacklog,
  Restriction,
} from "@kqueuey/queue";
import type { ActiveLimit, JobHolder } from "@kqueuey/replica";
import type { CallContext } from "./call-context.ts";
import type { DeadLetterSelection } from "./dead-letter-api.ts";
import type { JobDetails } from "./job-types.ts";
import type { ClusterWorkers, QueueWorkers } from "./worker-api.ts";

/** Selects the messages that a peek returns. */
export type PeekedState =
  "next" | "ready" | "delayed" | "in_flight" | "all" | "dead_letters" | "finished";

/** The parameters of a peek. */
export interface PeekQuery {
  readonly state: PeekedState;
  /** Returns only messages after this sequence number. 0 starts at the beginning. */
  readonly after: number;
  readonly limit: number;
  /** Maximum number of bytes returned of each body. */
  readonly bodyBytes: number;
  /** Returns only messages that contain this text, ignoring case. */
  readonly search?: string;
  /** Returns only messages of this message group. */
  readonly groupId?: string;
  /** For the state "finished", returns the records after this cursor, oldest first. "" starts at `sinceMs`. */
  readonly cursor?: string | undefined;
  /** A Unix time. By default, an empty cursor starts after the newest record. */
  readonly sinceMs?: number | undefined;
  /** With the state "all" of a store, returns only these dead letters. */
  readonly selection?: DeadLetterSelection | undefined;
}

/** A message as a peek shows it. */
export interface PeekedMessage {
  readonly messageId: string;
  readonly sequence: number;
  readonly state: "ready" | "delayed" | "in_flight" | "moving" | "finished";
  /** The body, truncated to `bodyBytes`. */
  readonly body: Uint8Array;
  readonly bodyLength: number;
  readonly attributes: readonly BodyAttribute[];
  /** The number of attributes that did not fit into a history record. */
  readonly omittedAttributes?: number | undefined;
  readonly traceHeader: string | undefined;
  readonly sender: string;
  /** Wall clock, ms. */
  readonly sentAtMs: number;
  readonly firstReceivedAtMs: number | undefined;
  readonly receiveCount: number;
  /** Time left on the message's delay or lease. */
  readonly remainingMs: number | undefined;
  readonly groupId: string | undefined;
  readonly deduplicationId: string | undefined;
  readonly isDeadLetter: boolean;
  /** Undefined for a dead letter whose source has been deleted. */
  readonly deadLetterSource: string | undefined;
  /** For a copy of a published message, the id that the publish returned. */
  readonly publishId?: string | undefined;
  /** The body was lost on all replicas. */
  readonly isLost: boolean;
  readonly lastFailure: string | undefined;
  /** Absent if the message has no job options and no recorded attempts. */
  readonly job?: JobDetails | undefined;
  /** Set for the state "finished". */
  readonly finished?: FinishedDetails | undefined;
  /** Set for a message in flight. */
  readonly heldBy?: JobHolder | undefined;
  /** Set for a ready message that cannot be delivered now. */
  readonly restriction?: MessageRestriction | undefined;
}

/** A limit, or the hold or pause of a message group, that keeps a ready message from being delivered. */
export interface MessageRestriction {
  readonly reason: Restriction["reason"];
  readonly remainingMs: number | undefined;
}

/** How a message finished. The fields are those of the protobuf message. */
interface FinishedDetails {
  readonly outcome: FinishOutcome;
  readonly finishedAtMs: number;
  readonly waitMs: number;
  readonly runMs: number | undefined;
  readonly worker: string | undefined;
  readonly wasRunning: boolean;
  readonly postponements: number;
  readonly interruptions: number;
}

/** How far back the history of a queue reaches. */
export interface HistoryCoverage {
  readonly sinceMs: number;
  readonly evicted: number;
}

/** One page of peeked messages. */
export interface PeekedPage {
  readonly messages: readonly PeekedMessage[];
  /** Undefined on the last page. */
  readonly nextAfter: number | undefined;
  /** The number of messages that were compared with the filters, if the query has any. */
  readonly examined?: number;
  /** How many of those did not match the text, but were too long to search completely or could not be decoded. */
  readonly partlySearched?: number;
  /** The queue that holds the messages, which is the dead-letter queue for the state "dead_letters". */
  readonly queue: string;
  /** Set for the state "finished". */
  readonly history?: HistoryCoverage | undefined;
  /** Set if the query has a cursor. The fields are those of the protobuf message. */
  readonly follow?: {
    readonly cursor: string;
    readonly hasMore: boolean;
    readonly hasGap: boolean;
  };
}

/** The machine-readable reason of an `Explanation`. */
export type ExplanationReason =
  | "ready"
  | "behind"
  | "delayed"
  | "in_flight"
  | "blocked"
  | "paused"
  | "full"
  | "limited"
  | "slot"
  | "children"
  | "moving"
  | "dead_letter"
  | "gone";

/** Explains why a message is not being delivered right now. */
export interface Explanation {
  /** One sentence. */
  readonly text: string;
  readonly reason: ExplanationReason;
  readonly sequence: number | undefined;
  readonly receiveCount: number;
  /** How often workers have postponed the message in this queue. Absent if they never have. */
  readonly postponements?: number | undefined;
  /** Time left on the delay or lease that holds the message back. */
  readonly remainingMs: number | undefined;
  /** The id of the earlier message in the same FIFO group that blocks this message. */
  readonly blockedBy: string | undefined;
  /** Set for a message in flight. */
  readonly heldBy?: JobHolder | undefined;
  readonly deadLetterQueue: string | undefined;
  /** Absent if the message has no job options and no recorded attempts, or if the caller may not read it. */
  readonly job?: JobDetails | undefined;
  /** These two are set only if the message has left a queue that keeps history, and the caller may read that queue. */
  readonly record?: PeekedMessage | undefined;
  readonly history?: HistoryCoverage | undefined;
}

/** Filters, sorts and pages a listing of queue statistics. */
export interface QueueStatsQuery {
  readonly search: string;
  /** Restricts the result to these queues. Empty means all queues. */
  readonly queues: readonly string[];
  /** Leaves the managed dead-letter queues out of the page. */
  readonly omitManaged?: boolean;
  readonly sort: string;
  readonly descending: boolean;
  readonly offset: number;
  readonly limit: number;
}

/** The message counts and rates of one queue. */
export interface QueueStats {
  readonly queue: string;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
  readonly oldestMs: number;
  readonly sentPerSecond: number;
  readonly receivedPerSecond: number;
  readonly deletedPerSecond: number;
  /** Deliveries per second that a worker reported as failed or whose lease expired. */
  readonly failedPerSecond: number;
  /** The failures, deliveries and ended times to live in the last 15 minutes, if anything has failed or expired. */
  readonly recentFailures?: number;
  readonly recentDeliveries?: number;
  readonly recentExpiries?: number;
  /** The parents that are closed, wait only for failed children, or have not changed for a day. Absent if it is 0. */
  readonly stalledParents?: number;
  /** The messages for which a worker has reported a failure. Absent if it is 0, and in totals. */
  readonly failedMessages?: number;
  readonly receivesWaiting: number;
  /** The estimated number of workers in the last 30 to 60 seconds. */
  readonly workers: number;
  /** The queue's own letters in its dead-letter queue. It is 0 in totals, because they already count those messages. */
  readonly deadLetters: number;
  /** False if that count is only an upper bound, or is hidden from the caller. Absent in totals. */
  readonly hasExactDeadLetters?: boolean;
  /** The dead letters among the queue's messages. Absent in totals, and if a leader cannot count them. */
  readonly heldDeadLetters?: number | undefined;
  /** The limit that holds back the available messages, if one does. */
  readonly limitedBy?: ActiveLimit;
  /** The available messages that are in paused message groups. Absent if there are none, and in totals. */
  readonly pausedBacklog?: PausedBacklog;
  /** The messages that expired since this node loaded its state. Unlike the other fields, it is not the leader's. */
  readonly expired: number;
  /** The Unix time of the most recent of those expiries. */
  readonly lastExpiredAtMs?: number | undefined;
  /** The time since then, so that a caller need not compare its own clock with the cluster's. */
  readonly lastExpiredAgoMs?: number;
  readonly maxMessages?: number;
  /** Set if this node sends its audit records to the queue. */
  readonly isAuditQueue?: true;
  readonly isPaused: boolean;
  readonly deadLetterQueue?: string | undefined;
}

/** One page of queue statistics, with totals. */
export interface QueueStatsPage {
  readonly queues: readonly QueueStats[];
  readonly found: number;
  readonly total: QueueStats;
  /** With `omitManaged`, the totals that count the messages of managed queues only as `deadLetters`. */
  readonly ownerTotal?: QueueStats;
  readonly queueCount: number;
}

/** The broker's read-only calls. */
export interface InspectApi {
  /** A dead letter names the workers of its source only if `mayRead` is given, and is true for that queue. */
  peekMessages(
    context: CallContext,
    queue: string,
    query: PeekQuery,
    mayRead?: (queue: string) => boolean,
  ): Promise<PeekedPage>;
  /** The text omits the message's failure reason and group id if `mayRead` is false for the queue that holds it. */
  explainMessage(
    context: CallContext,
    queue: string,
    messageId: string,
    mayRead?: (queue: string) => boolean,
  ): Promise<Explanation>;
  /** Lists the groups if `groupId` is empty. Otherwise returns that group, unless there is nothing to report of it. */
  listMessageGroups(
    context: CallContext,
    queue: string,
    groupId: string,
  ): Promise<MessageGroupList>;
  listQueueStats(context: CallContext, query: QueueStatsQuery): Promise<QueueStatsPage>;
}

/** The statistics of a queue at one time. */
export interface QueueSample {
  /** Wall clock, ms. */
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

/** The broker's calls for what the nodes observe in memory: workers, and the history of queue statistics. */
export interface SamplesApi {
  listWorkers(context: CallContext, queue: string): Promise<QueueWorkers>;
  /** Returns the workers whose names sort after `after`, in the queues for which `mayRead` is true. */
  listClusterWorkers(
    context: CallContext,
    query: { readonly after: string },
    mayRead?: (queue: string) => boolean,
  ): Promise<ClusterWorkers>;
  /** Returns the samples that this node has taken, oldest first. An empty `queue` selects the totals of all queues. */
  getQueueHistory(
    context: CallContext,
    queue: string,
    omitManaged?: boolean,
  ): Promise<readonly QueueSample[]>;
}

/** The backlog of one message group. */
export interface MessageGroup {
  readonly groupId: string;
  /** The messages in any state. */
  readonly messages: number;
  readonly inFlight: number;
  readonly isPaused: boolean;
  /** The group's own limit. */
  readonly limit: Limit | undefined;
  /** The group's pause or hold, or else the limit that holds back its waiting messages. The queue's does not count. */
  readonly limitedBy: "pause" | "hold" | "rate" | "in_flight" | undefined;
  readonly remainingMs: number | undefined;
}

/** The paused, the held, the limited and then the other message groups, each largest first. */
export interface MessageGroupList {
  readonly groups: readonly MessageGroup[];
  readonly hasMore: boolean;
}

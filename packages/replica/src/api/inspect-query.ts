/** The read-only inspection queries that a leader serves (peek, explain, queue statistics), and their results. */
import type { GroupId } from "@kqueuey/base";
import type {
  ExplainView,
  FinishedPage,
  FinishedQuery,
  FollowedPage,
  FollowQuery,
  GroupBacklog,
  GroupCandidate,
  HolderPage,
  HolderQuery,
  JobStanding,
  MessageView,
  ParentList,
  PausedBacklog,
  PeekOrder,
  QueueId,
  QueueSources,
  QueueStats,
  RecordedSource,
  ResendOptions,
  Restriction,
  Sequence,
  SequenceRange,
  StoredMessage,
} from "@kqueuey/queue";
import type { TopicReport, TopicSelection } from "./topic-report.ts";
import type { WorkQuery, WorkResult } from "./worker-activity.ts";

/** Selects one page of a queue's messages. */
interface PeekFields {
  readonly queueId: QueueId;
  readonly order: PeekOrder;
  readonly after: number;
  readonly limit: number;
  /** The maximum number of bytes to return of each body. */
  readonly bodyBytes: number;
}

/** Selects one page of queue statistics. */
interface StatsFields {
  /** A case-insensitive substring of the queue name. */
  readonly search: string;
  /** The exact names of the queues to include. An empty list includes all queues. */
  readonly names: readonly string[];
  readonly sort: QueueStatsSortKey;
  readonly descending: boolean;
  readonly offset: number;
  readonly limit: number;
}

/** A query for queue statistics. */
export type StatsQuery = Extract<InspectQuery, StatsFields>;

/** The queries about message groups. A key is the 16-byte hash of a group id. */
type MessageGroupQuery =
  | ({ readonly kind: "peekGroup"; readonly groupKey: Uint8Array } & PeekFields)
  | { readonly kind: "largestGroups"; readonly queueId: QueueId }
  | {
      readonly kind: "groupBacklogs";
      readonly queueId: QueueId;
      /** At most `BACKLOG_KEYS_MAX`. */
      readonly keys: readonly Uint8Array[];
    };

/** The maximum number of keys in a `groupBacklogs` query. A leader of release 2.0.0 cannot decode more. */
export const BACKLOG_KEYS_MAX = 50;

/** The queries about recorded sources. If the leader runs release 2.0.0, their result is `unsupported`. */
type SourceQuery =
  /** Counts the messages of up to `RESULT_IDS_MAX` queues or partitions. */
  | { readonly kind: "sources"; readonly queueIds: readonly QueueId[] }
  /** Lists messages that `sources` has counted. A page may be empty although more messages follow. */
  | ({
      readonly kind: "peekSources";
      /** The `nextSequence` of the counts. */
      readonly before: number;
      /** At most `SELECTED_SOURCES_MAX`. Undefined selects all. */
      readonly sources: readonly RecordedSource[] | undefined;
      readonly groupKey: Uint8Array | undefined;
    } & PeekFields);

/** The queries about the recent activity of queues. */
type ActivityQuery =
  | ({ readonly kind: "follow" } & FollowQuery)
  /** Like `history` for the totals of the group, but without the managed dead-letter queues. */
  | { readonly kind: "ownerHistory" };

/** A read-only query about queues or messages. Unlike a receive, it leases no message. */
export type InspectQuery =
  /** Reads the history of finished messages. */
  | ({ readonly kind: "finished" } & FinishedQuery)
  | ActivityQuery
  | WorkQuery
  | ({ readonly kind: "peek" } & PeekFields)
  /** Reads whole messages in sequence order, with everything that is needed to send them again. */
  | ({ readonly kind: "export" } & Pick<PeekFields, "queueId" | "after" | "limit">)
  | MessageGroupQuery
  | SourceQuery
  /** Reads the counters and backlogs of topics. */
  | { readonly kind: "topics"; readonly selections: readonly TopicSelection[] }
  /** Lists the parents that the last recovery of the group has put at risk. It needs feature level 11. */
  | { readonly kind: "recoveredParents" }
  /** The leader replies with `applied`. Unlike `catchUp`, it fails without a leader. */
  | { readonly kind: "appliedIndex" }
  /** Like `appliedIndex`, but the reply waits until the copies that a topic has now have arrived. */
  | { readonly kind: "awaitCopies"; readonly queueId: QueueId }
  | {
      readonly kind: "explain";
      readonly queueId: QueueId;
      /** The 16-byte message id. */
      readonly id: Uint8Array;
    }
  /** Like `explain`, but leaves out the message's place in the order of delivery. */
  | { readonly kind: "find"; readonly queueId: QueueId; readonly id: Uint8Array }
  | ({ readonly kind: "stats" } & StatsFields)
  /** Like `stats`, but leaves the managed dead-letter queues out of the page. */
  | ({ readonly kind: "ownerStats" } & StatsFields)
  | {
      readonly kind: "history";
      /** A queue or partition, or 0 for the totals of the group. */
      readonly queueId: QueueId | 0;
    }
  | {
      /** Reads what a partition knows about the messages that have left it. */
      readonly kind: "fates";
      readonly queueId: QueueId;
    }
  /** Finds the messages that hold places in parents. It needs feature level 11. */
  | ({ readonly kind: "placeHolders" } & HolderQuery)
  /** Reads the job that a receipt names. It needs feature level 11, because a leader of 2.0.0 cannot decode it. */
  | ({ readonly kind: "jobStanding"; readonly token: number } & StoredMessage)
  | {
      /** Selects the messages that were cancelled before a call began. */
      readonly kind: "cancelled";
      readonly among: readonly StoredMessage[];
      /** The request id of the call's first command, or 16 zero bytes. */
      readonly callHash: Uint8Array;
    }
  | {
      /** Lists the messages that a standard queue remembers for a deduplication key. */
      readonly kind: "keyed";
      readonly queueId: QueueId;
      readonly keyHash: Uint8Array;
    }
  | {
      /** Finds the newest message of a slot, or with `hasEnded` its newest result. */
      readonly kind: "slot";
      readonly queueId: QueueId;
      readonly slot: string;
      readonly hasEnded: boolean;
    }
  | {
      /** Lists messages for which a partition keeps results. */
      readonly kind: "results";
      readonly queueId: QueueId;
      /** The messages to look for. An empty list selects those that were sent to other partitions or queues. */
      readonly among: readonly StoredMessage[];
    };

/** The maximum number of messages in a `results` query or in its result. */
export const RESULT_IDS_MAX = 10_000;

/** The sort keys of the queue statistics. A key is encoded on the wire as its position in this list. */
export const QUEUE_STATS_SORTS = [
  "name",
  "available",
  "in_flight",
  "delayed",
  "oldest",
  "sent",
  "received",
  "deleted",
  "failed",
] as const;
/** A sort key of the queue statistics. */
export type QueueStatsSortKey = (typeof QUEUE_STATS_SORTS)[number];

/** A message's index state and its body record, truncated as requested. */
export interface InspectedMessage {
  readonly view: Omit<MessageView, "entry" | "offset" | "envelope">;
  /** The record with its body truncated, or undefined if the body is lost on all replicas. */
  readonly record: Uint8Array | undefined;
  /** The length of the complete body. */
  readonly bodyLength: number;
  /** In a peek, what keeps a ready message from being leased. A leader of release 2.0.0 does not report it. */
  readonly restriction?: Restriction;
}

/** The statistics of one queue. */
export type QueueStatsRow = Omit<QueueStats, "taken" | "granted" | "removed" | "parent"> & {
  /** The cluster second since which the oldest message that is not delayed has waited, if there is one. */
  readonly oldestSecond: number | undefined;
  /** The rates, in thousandths of a message per second. */
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
  /** The number of waiting receives. */
  readonly waiting: number;
};

/** The statistics of one partition, which has the name of its queue. */
export type PartitionStatsRow = QueueStatsRow & { readonly parent: QueueId };

/** A number of expired messages, and the wall-clock time of the last expiry, or 0. */
export interface Expired {
  readonly count: number;
  readonly lastAtMs: number;
}

/** What a node cannot read from its own replicas, because it may have no replica of the group. */
export interface GroupDetails {
  /** From group 0, the data groups that have queues. */
  readonly dataGroups: readonly GroupId[];
  /** The expiries that the leader has counted in the queues of the page. */
  readonly expiries: readonly (Expired & { readonly id: QueueId })[];
  /** The same for all queues of the group. */
  readonly expired: Expired;
  /** The names of the queues that have a running move task. */
  readonly moveSources: readonly string[];
  /**
   * All partitions in this group that match the filter. They are not in the page or the counts of queues, because only
   * their sums can be sorted. It is absent if the group has no partitions.
   */
  readonly partitions?: readonly PartitionStatsRow[];
  /** From group 0, the number of partitioned queues. It is absent if there are none. */
  readonly partitionedQueues?: number;
}

/** The queue's rate limit, the queue's concurrency limit, or the limit or hold of a message group. */
export type ActiveLimit = "rate" | "in_flight" | "group";

/** The failures, workers, active limit and stalled parents of a queue or partition. */
export interface QueueActivity {
  readonly id: QueueId;
  /** Failed deliveries and expired leases, in thousandths per second. */
  readonly failed: number;
  /** The estimated number of workers in the last 30 to 60 seconds. */
  readonly workers: number;
  readonly limit: ActiveLimit | undefined;
  /** The parents that are closed, wait only for failed children, or have not changed for a day. Absent if it is 0. */
  readonly stalledParents?: number;
  /** The messages for which a worker has reported a failure. Absent if it is 0. */
  readonly failedMessages?: number;
  readonly pausedBacklog?: PausedBacklog;
}

/** The workers of one partition. They cannot simply be added up, because a worker visits many partitions. */
export interface PartitionedWorkers {
  readonly parent: QueueId;
  readonly workers: number;
  readonly waiting: number;
}

/** The failures, the workers and the limits of a group's queues. */
export interface GroupActivity {
  /** The listed queues and partitions that have failures, workers, an active limit or stalled parents. */
  readonly queues: readonly QueueActivity[];
  /** The failure rate of the whole group. */
  readonly failed: number;
  /** The workers of all queues that have no partitions. */
  readonly workers: number;
  /** All partitions that have workers, regardless of the filter. */
  readonly partitions: readonly PartitionedWorkers[];
  /** The stalled parents of the whole group. Absent if there are none. */
  readonly stalledParents?: number;
  /** For how long this leader has seen the workers, and has counted the recent failures. Release 2.0.0 has neither. */
  readonly ledMs?: number;
  readonly countedMs?: number;
}

/** The failed deliveries of a queue or partition in the last 15 minutes, and all its deliveries in that time. */
export interface RecentFailures {
  readonly failures: number;
  readonly deliveries: number;
  /** The messages whose time to live has ended in that time, if there are any. */
  readonly expiries?: number;
}

/** The part of the statistics that describes recent activity. */
export interface GroupOverview {
  /** The listed queues that have recent failures or expiries, and all listed partitions. */
  readonly failing: readonly (RecentFailures & { readonly id: QueueId })[];
  /** For the query `ownerStats`, the totals without the managed dead-letter queues. */
  readonly ownerTotal: Omit<QueueStatsRow, "id" | "name" | "deadLetterQueue"> | undefined;
}

/** The maximum number of workers in a list. */
export const LISTED_WORKERS_MAX = 1_000;

/** The time between two samples of a history. Nodes of one cluster must agree on it. */
export const SAMPLE_INTERVAL_MS = 30_000;

/** The message counts at one time, and the rates since the previous sample in thousandths per second. */
export interface StatsSample {
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
  readonly oldestMs: number;
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
  readonly failed: number;
}

/** The samples that one replica has of a queue or of its whole group. */
export interface GroupSamples {
  /** The age of the newest sample. */
  readonly ageMs: number;
  /** Oldest first, `SAMPLE_INTERVAL_MS` apart. */
  readonly samples: readonly StatsSample[];
}

/** The result of an inspection query. */
export type InspectResult =
  | {
      readonly kind: "exported";
      readonly messages: readonly InspectedMessage[];
      /** One item for each message. */
      readonly options: readonly ResendOptions[];
      readonly nextAfter: Sequence | undefined;
      /** The cluster time of the read. */
      readonly nowMs: number;
      /** True if no lease can start until the queue is resumed. */
      readonly isPaused: boolean;
    }
  | { readonly kind: "no-queue" }
  /** The leader runs a release that does not know the query. */
  | { readonly kind: "unsupported" }
  /** A queue that does not exist is left out. */
  | { readonly kind: "sources"; readonly queues: readonly QueueSources[] }
  | WorkResult
  | { readonly kind: "topics"; readonly reports: readonly TopicReport[] }
  | ({ readonly kind: "finished" } & FinishedPage)
  | ({ readonly kind: "followed" } & FollowedPage)
  | {
      readonly kind: "largestGroups";
      readonly groups: readonly {
        readonly groupId: string;
        readonly messages: number;
        /** A leader of release 2.0.0 does not report it, and returns only the 50 largest groups. */
        readonly standing?: GroupCandidate["standing"];
      }[];
      readonly hasMore: boolean;
    }
  | { readonly kind: "groupBacklogs"; readonly groups: readonly GroupBacklog[] }
  | {
      readonly kind: "peeked";
      readonly messages: readonly InspectedMessage[];
      readonly nextAfter: Sequence | undefined;
    }
  | {
      readonly kind: "explained";
      readonly why: Omit<ExplainView, "message" | "blocker" | "isPartial">;
      /** The message without its body, or undefined if it no longer exists. */
      readonly message: InspectedMessage | undefined;
      readonly blocker: InspectedMessage["view"] | undefined;
      /** The number of receives waiting on the queue. */
      readonly waiting: number;
      /** The time since the last receive request for the queue reached this leader, or undefined if none has. */
      readonly lastReceiveAgoMs: number | undefined;
    }
  | {
      readonly kind: "stats";
      readonly queues: readonly QueueStatsRow[];
      readonly found: number;
      /** The totals of all queues, regardless of the filter. */
      readonly total: Omit<QueueStatsRow, "id" | "name" | "deadLetterQueue">;
      readonly queueCount: number;
      readonly details?: GroupDetails;
      readonly activity?: GroupActivity;
      readonly overview?: GroupOverview;
    }
  /** The list is undefined if the leader has not applied a recovery since it started. */
  | { readonly kind: "recoveredParents"; readonly parents: ParentList | undefined }
  | { readonly kind: "fates"; readonly fates: string }
  | ({ readonly kind: "placeHolders" } & HolderPage)
  | { readonly kind: "jobStanding"; readonly standing: JobStanding }
  // The queries `cancelled`, `keyed` and `slot` have this result too.
  | {
      readonly kind: "results";
      readonly messages: readonly StoredMessage[];
      /** If `keyed` has found nothing, the messages that may have the key nevertheless. If absent, any message may. */
      readonly unindexed?: readonly SequenceRange[];
    }
  | ({ readonly kind: "history" } & GroupSamples);

/** Public types for creating, describing and listing queues. */

import type {
  NewQueueAttributes,
  QueueAttributes,
  WantedQueueAttributes,
} from "./attribute-types.ts";
import type { CallOptions } from "./types.ts";

/** Options of {@link ClusterClient.createQueue}. */
export interface CreateQueueOptions<Attributes = NewQueueAttributes> extends CallOptions {
  /** The queue's configuration. Omitted attributes take their defaults. */
  readonly attributes?: Attributes;
  /** Labels for the queue, as names and values. */
  readonly tags?: Readonly<Record<string, string>>;
}

/** Options of {@link ClusterClient.ensureQueue}. */
export interface EnsureQueueOptions<Attributes = WantedQueueAttributes> extends CallOptions {
  /** The attributes that the queue should have. */
  readonly attributes?: Attributes;
}

/** The result of {@link ClusterClient.ensureQueue}. */
export interface EnsuredQueue {
  /** Whether this call created the queue. */
  readonly created: boolean;
  /** The names of the attributes that this call changed. */
  readonly changed: readonly (keyof QueueAttributes)[];
}

/** The configuration and message counts of a queue, from {@link ClusterClient.describeQueue}. */
export interface QueueDescription {
  readonly name: string;
  readonly attributes: QueueAttributes;
  readonly tags: Readonly<Record<string, string>>;
  /** The number of messages that can be received now. */
  readonly available: number;
  /** The number of messages that are leased to consumers. */
  readonly inFlight: number;
  /** The number of messages whose delay has not elapsed. */
  readonly delayed: number;
  /** The number of noisy message groups in a standard queue. See {@link Fairness}. */
  readonly noisyGroups: number;
  /** The number of available messages that do not belong to a noisy group. */
  readonly availableQuiet: number;
  /** When the queue was created, as a Unix timestamp in milliseconds. */
  readonly createdAtMs: number;
  /** When the attributes were last changed, as a Unix timestamp in milliseconds. */
  readonly modifiedAtMs: number;
  /** When the queue was paused, as a Unix timestamp in milliseconds, or `undefined` if it is not paused. */
  readonly pausedAtMs?: number | undefined;
  /** The number of paused message groups. Absent if there are none. */
  readonly pausedGroups?: number;
  /**
   * The id of the Raft group that holds the queue's messages, unless it is group 0 or the queue has partitions. See
   * {@link GroupStatus}.
   */
  readonly raftGroup?: number;
  /** The partitions, oldest generation first. It is absent if the queue has never been partitioned. */
  readonly partitions?: readonly QueuePartition[];
  /** What the job control features hold in the queue. It is absent if all counts are 0. */
  readonly jobs?: JobCounts;
  /** The messages that have left this queue and wait for an unavailable target queue. Absent if there are none. */
  readonly inTransit?: { readonly count: number; readonly oldestAgeMs: number };
  /** The queue's subscriptions, and the published copies that wait for it. Absent if it has no subscription. */
  readonly topics?: {
    readonly subscriptions: number;
    readonly waiting: { readonly count: number; readonly oldestAgeMs: number };
  };
  /** The names of the attributes that only the SQS API can read, such as `Policy`. Absent if there are none. */
  readonly awsAttributes?: readonly string[];
  /** Set for a managed dead-letter queue whose retention a user has set, so that it no longer follows its owner. */
  readonly hasOwnRetention?: true;
}

/** One partition of a queue, and its message counts. */
export interface QueuePartition {
  /** Increases with each change of the number of partitions. Generation 0 is the queue before its first change. */
  readonly generation: number;
  /** The position in the generation, from 0. */
  readonly index: number;
  /** The id of the Raft group that holds the partition's messages. See {@link GroupStatus}. */
  readonly raftGroup: number;
  /** Whether a newer generation takes the new messages. The cluster removes the partition after it has drained. */
  readonly isDraining: boolean;
  /** The number of messages that can be received now. */
  readonly available: number;
  /** The number of messages that are leased to consumers. */
  readonly inFlight: number;
  /** The number of messages whose delay has not elapsed. */
  readonly delayed: number;
}

/** Options of {@link ClusterClient.listQueues}. */
export interface ListQueuesOptions extends CallOptions {
  /** Lists only the queues that the access key manages. */
  readonly manageable?: boolean | undefined;
  /** Lists only the queues that have this retention period. The value 0 selects those whose retention is off. */
  readonly retentionMs?: number | undefined;
  /** Lists only the names that start with this prefix. */
  readonly prefix?: string;
  /** Lists only the names after this one. Pass `nextAfter` of the previous page. */
  readonly after?: string;
  /** The page size, from 1 to 1,000. Default: 1,000. */
  readonly limit?: number;
}

/** One page of queue names. */
export interface QueuePage {
  /** The queue names, in byte order. */
  readonly queues: readonly string[];
  /** The value of `after` for the next page, or `undefined` on the last page. */
  readonly nextAfter: string | undefined;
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

/**
 * The `Broker` interface: the queue, message and cluster operations, independent of any wire protocol. The SQS and
 * native APIs translate their requests into these calls. Every call may throw `KQueueyError`, and a batch returns one
 * result per entry. Any node can serve any call, because the implementation forwards it to the leader.
 */

import type {
  BasicScalar,
  GroupSummary,
  HotChildCounts,
  HotWorkerReport,
  JobFields,
  KQueueyError,
  PackedBodies,
  ScalarValues,
} from "@kqueuey/contract";
import { MetadataReader } from "@kqueuey/contract";
import type { NodeInfo } from "../host/node-info.ts";
import type { DescribedJobAttributes } from "./attributes/stored-attributes.ts";
import type { CallContext } from "./call-context.ts";
import type { ChildrenApi } from "./children-api.ts";
import type { DeadLetterApi, DeadLetterSelection, LeftMessages } from "./dead-letter-api.ts";
import type { FindApi } from "./find-api.ts";
import type { HealthApi } from "./health-api.ts";
import type { InspectApi, SamplesApi } from "./inspect-api.ts";
import type { JobApi } from "./job-api.ts";
import type { JobCounts, Pacing } from "./job-types.ts";
import type { MessageAttribute, NewMessage, SendResult } from "./new-message.ts";
import type { PublishApi } from "./publish-api.ts";
import type { LastBackup } from "./settings/last-backup.ts";
import type { SubscribedTopics, TopicApi } from "./topic-api.ts";

export type { PackedBodies } from "@kqueuey/contract";
export type { CallContext } from "./call-context.ts";
export type { MessageAttribute, NewMessage, SendResult } from "./new-message.ts";

/** The attributes of a queue. `QUEUE_ATTRIBUTES` has their ranges and defaults. */
export interface QueueAttributes extends ScalarValues<BasicScalar> {
  /** The queue to which a message is moved after `maximumReceives` (1 … 1,000) receives without an acknowledgement. */
  readonly deadLetter: { readonly queue: string; readonly maximumReceives: number } | undefined;
  /** The settings of a FIFO queue, or undefined for a standard queue. The scope changes only with the partitions. */
  readonly fifo:
    | {
        readonly deduplicationScope: "queue" | "messageGroup";
        /** Messages without a deduplication id get one derived from their body. */
        readonly contentBasedDeduplication: boolean;
      }
    | undefined;
  /**
   * Standard queues only: the thresholds at which a message group counts as noisy in the statistics. By
   * default a noisy group has at least 5 in-flight messages and more than 10 % of all in-flight messages.
   */
  readonly fairness:
    | {
        /** The minimum number of in-flight messages of a noisy group: 1 … 1,000,000. */
        readonly inFlightMin: number;
        /** The share of all in-flight messages that a noisy group exceeds: 1 … 100. At 100, no group is ever noisy. */
        readonly inFlightPercent: number;
      }
    | undefined;
  /**
   * The number of partitions: 1 … 64. A description omits it for a queue that has never been partitioned. A FIFO queue
   * can be partitioned only with the deduplication scope `messageGroup`.
   */
  readonly partitions?: number | undefined;
  /** The job control attributes. A description omits them if none is on. */
  readonly jobs?: DescribedJobAttributes | undefined;
}

/**
 * Attributes to set. An omitted attribute keeps its value or default. An explicit `deadLetter: undefined` removes the
 * dead-letter queue. A `retentionMs` of 0 turns the retention off, which a description reports as `RETENTION_OFF_MS`.
 */
export type QueueAttributeChanges = {
  readonly [K in Exclude<keyof QueueAttributes, "jobs">]?: QueueAttributes[K] | undefined;
} & { readonly jobs?: JobFields | undefined };

/** A queue's attributes, tags and message counts. */
export interface QueueDescription {
  readonly name: string;
  readonly attributes: QueueAttributes;
  /** Opaque attributes that an API stores with the queue and the engine never reads (SQS: Policy, KmsMasterKeyId …). */
  readonly extra: Readonly<Record<string, string>>;
  readonly tags: Readonly<Record<string, string>>;
  /** Ready to be received. */
  readonly available: number;
  /** Leased to a worker. */
  readonly inFlight: number;
  /** Waiting for their delay to end. */
  readonly delayed: number;
  /** Number of noisy message groups in a standard queue. */
  readonly noisyGroups: number;
  /** Ready to be received and not in a noisy group. */
  readonly availableQuiet: number;
  /** Wall clock, ms. */
  readonly createdAtMs: number;
  readonly modifiedAtMs: number;
  /** Wall-clock time in ms at which the queue was paused, or undefined if it is not paused. */
  readonly pausedAtMs: number | undefined;
  /** The number of paused message groups. Absent if there are none. */
  readonly pausedGroups?: number;
  /** The data group that holds the queue's messages. It is absent for a queue in group 0 or with partitions. */
  readonly raftGroup?: number;
  /** The partitions that may have messages, oldest first. It is absent if the queue has never been partitioned. */
  readonly partitions?: readonly PartitionDescription[];
  /** It is absent if all counts are 0. */
  readonly jobs?: JobCounts;
  /** The messages that have left this queue and wait for an unavailable target queue. Absent if there are none. */
  readonly inTransit?: { readonly count: number; readonly oldestAgeMs: number };
  /** Absent if the queue has no subscription, and no copy waits for it. */
  readonly topics?: SubscribedTopics;
}

/** The options of `describeQueue`. */
export interface DescribeOptions {
  /**
   * True if the caller reads neither the message counts nor the list of partitions. A partitioned queue is then
   * described by group 0 alone, with counts of 0, so the call succeeds while a partition is unavailable.
   * `attributes.partitions` still shows that the queue is partitioned.
   */
  readonly omitCounts: boolean;
  /** True for SQS GetQueueUrl, which a consumer calls before it can receive. */
  readonly isLookup?: boolean;
}

/** Asks `describeQueue` only for the attributes and tags of a queue. */
export const OMIT_COUNTS: DescribeOptions = { omitCounts: true };

/** One partition of a queue, and its message counts. */
export interface PartitionDescription {
  /** Increases with each change of the number of partitions. */
  readonly generation: number;
  /** The position in the generation, from 0. */
  readonly index: number;
  readonly raftGroup: number;
  /** True if a newer generation takes the new messages. The partition is removed once nothing needs it. */
  readonly isDraining: boolean;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
}

/**
 * The error for a FIFO message that has no deduplication id when content-based deduplication is off. Clients match on
 * this text.
 */
export const NO_DEDUPLICATION_ID: string =
  "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly";

/** Converts packed bodies to one object per message, for code outside the fast path. Throws MALFORMED_REQUEST. */
export function unpackBodies({ bytes, lengths, metadata }: PackedBodies): NewMessage[] {
  const reader = metadata && new MetadataReader(metadata.bytes);
  const messages: NewMessage[] = [];
  let from = 0;
  for (const length of lengths) {
    const body = bytes.subarray(from, from + length);
    const item = reader?.decodeItem(metadata?.lengths[messages.length] ?? 0);
    messages.push(item === undefined ? { body, attributes: [] } : { body, ...item });
    from += length;
  }
  return messages;
}

/** The result of a packed send in which every body was stored, with consecutive sequence numbers. */
export interface PackedSent {
  readonly firstSequence: number;
  readonly count: number;
  /** 16 bytes per message. Computed on demand, because most senders do not use them. */
  messageIds(): Uint8Array;
}

/** The receipts from one receive in packed form: a shared head and tail, and 8 bytes of `parts` per receipt. */
export interface ReceiptRun {
  readonly head: Uint8Array;
  readonly parts: Uint8Array;
  readonly tail: Uint8Array;
}

/** The messages from one receive in columnar form. Element i of each column belongs to message i. */
export interface PackedMessages {
  readonly bodyLengths: Uint32Array;
  readonly bodyBytes: number;
  /** The bodies, as slices to concatenate. They share the memory of the stored records. */
  readonly bodySlices: readonly Uint8Array[];
  readonly messageIds: Uint8Array;
  readonly receipts: ReceiptRun;
  /** The fencing token of the first message. Each following message has the next higher token. */
  readonly fencingToken: number;
  readonly sender: string;
  /** Replaces `sender` if the senders differ: the principals, and each message's index into them. */
  readonly senders?:
    | { readonly names: readonly string[]; readonly indexes: Uint32Array }
    | undefined;
  /** The metadata column, as slices to concatenate, and the length of each message's item. */
  readonly metadata?:
    | { readonly slices: readonly Uint8Array[]; readonly lengths: Uint32Array }
    | undefined;
  readonly sentAtMs: number;
  readonly sentAfterMs: Uint32Array;
  readonly firstReceivedAtMs: number;
  readonly firstReceivedAfterMs: Uint32Array;
  readonly receiveCounts: Uint32Array;
  readonly leaseRemainingMs: number;
}

/** What a worker says about itself in a receive or a renewal. */
export interface WorkerDetails {
  /** The name that the worker gives itself. */
  readonly worker?: string | undefined;
  readonly report?: HotWorkerReport | undefined;
}

/** Options of `Broker.extend`. */
export interface ExtendOptions extends WorkerDetails {
  /** Also extends an expired lease, provided that the message has not been redelivered. */
  readonly revives?: boolean;
}

/** Options of `Broker.receive`. */
export interface ReceiveOptions extends WorkerDetails {
  /** 1 … 1,000 messages. */
  readonly maxMessages: number;
  /** Defaults to the queue's visibility timeout. */
  readonly visibilityTimeoutMs?: number;
  /** How long to wait for a first message. Defaults to the queue's receive wait time. */
  readonly waitMs?: number;
  /**
   * Caps the queue's in-flight messages. The receive gets only as many messages as fit under the cap, and fails with
   * LIMIT_REACHED if the cap is already reached.
   */
  readonly inFlightMax?: number;
  /** Stop adding messages to the response after this many body bytes. At least one message is returned. */
  readonly maxBytes?: number;
  /** The transport's limit on the whole response. A retry may have another limit and is still the same call. */
  readonly responseBytesMax?: number;
  /** FIFO queues only: identifies a receive across its retries. 1 to 128 characters. */
  readonly attemptId?: string;
  /** The caller is a worker that claims each last attempt before it starts it. */
  readonly claimsLastAttempts?: boolean;
  /** Set by a worker that shares a small backlog with others, or by a client that has abandoned an earlier attempt. */
  readonly pollRole?: "primary" | "spare" | "replay";
  /** Asks for receipt handles in the alphabet of Amazon SQS. Every call accepts both forms. */
  readonly usesSqsHandles?: boolean;
}

/** One delivered message with its receipt and lease. */
export interface ReceivedMessage {
  readonly messageId: string;
  readonly receiptHandle: string;
  readonly body: Uint8Array;
  /** The 16-byte MD5 of the body, if it was stored at send time. It saves the API from recomputing it. */
  readonly bodyMd5?: Uint8Array | undefined;
  readonly attributes: readonly MessageAttribute[];
  readonly traceHeader: string | undefined;
  readonly groupId?: string | undefined;
  /** FIFO queues only. For a dead-lettered message, this is its message id. */
  readonly deduplicationId?: string | undefined;
  /** FIFO queues only: an increasing number of 20 digits. */
  readonly sequenceNumber?: string | undefined;
  /** Set for a copy of a FIFO topic's message in a standard queue, whose group id the SQS API does not show. */
  readonly isFromFifoTopic?: true;
  readonly sender: string;
  /** Wall clock, ms. */
  readonly sentAtMs: number;
  readonly firstReceivedAtMs: number;
  /** Includes this delivery, so it is at least 1. */
  readonly receiveCount: number;
  /** Increases with every lease in the queue, so storage that the worker writes to can reject an older token. */
  readonly fencingToken: number;
  /** Milliseconds left on the lease when the response was built. */
  readonly leaseRemainingMs: number;
  /** For a dead-lettered message, the queue that it came from. */
  readonly deadLetterSource: string | undefined;
  /** The failure reason reported by the last worker that processed the message, if it gave one. */
  readonly lastFailure?: string | undefined;
  /** Set if the sender asked for the result, which the worker reports with `complete`. */
  readonly keepsResult?: true | undefined;
  /** Set with `keepsResult` if only a later duplicate of this unique job may want the result. */
  readonly isResultOptional?: true | undefined;
  /** The latest `LeaseRelease.batchCap` of the message. */
  readonly batchCap?: number | undefined;
  /** Set for a parent. */
  readonly children?: HotChildCounts | undefined;
  /** Set if the message holds a place in a parent. */
  readonly hasParent?: true | undefined;
}

/** A lease that a worker releases before its deadline. */
export interface LeaseRelease {
  readonly receiptHandle: string;
  readonly delayMs: number;
  /** The failure reason, shown to the next worker and in the dead-letter queue. It is truncated to 256 bytes. */
  readonly failure?: string | undefined;
  /** A permanent failure: the message is dead-lettered immediately if the queue has a dead-letter queue. */
  readonly isFinal?: boolean | undefined;
  /** Takes the delay from the queue's retry policy, if it has one. */
  readonly useRetryPolicy?: boolean | undefined;
  /** Suspends deliveries of the message's group for this long. */
  readonly holdGroupMs?: number | undefined;
  /** The stack trace of the failure, which only a queue with history keeps. */
  readonly stack?: string | undefined;
  /** The delivery does not count as an attempt. */
  readonly isPostponed?: boolean | undefined;
  /** With `isPostponed`, the size of the largest batch that the message may join from now on. */
  readonly batchCap?: number | undefined;
  /** The worker's process is exiting while it runs the job. */
  readonly isCrash?: true | undefined;
  /** A shutdown has cut the job short. The other fields apply only if that counts as a crash. */
  readonly isInterrupted?: true | undefined;
}

/** The messages leased to a receive. The API must call exactly one of `written` and `undelivered`. */
export interface Delivery {
  /** Number of messages. */
  readonly count: number;
  /** The size of the messages in memory, if they count against the response budget. */
  readonly bytes?: number;
  /** Set if the queue's limits or priorities restrict how much a worker should prefetch. */
  readonly pacing?: Pacing | undefined;
  /** The indexes of the messages that are dead-lettered if this attempt fails. */
  readonly lastAttempts?: Uint32Array | undefined;
  /** Those of `lastAttempts` whose previous two attempts ended in a crash. */
  readonly suspects?: Uint32Array | undefined;
  /** The indexes of all messages whose previous two attempts ended in a crash. */
  readonly crashedTwice?: Uint32Array | undefined;
  /** True if a last attempt that expires without a claim is not counted. */
  readonly requiresClaims?: boolean;
  /** True if the queue is known to keep no history, which is where the stack traces of failures are stored. */
  readonly discardsStacks?: boolean;
  /** True if the queue's leases are known to be too short for a delayed reconnection. */
  readonly hasShortLeases?: boolean;
  /** True if other messages may be waiting for these to end, because of a slot, a limit or a maximum length. */
  readonly isEndAwaited?: boolean;
  /** Built on first access. */
  readonly messages: readonly ReceivedMessage[];
  /**
   * Returns the messages in columnar form. Returns undefined for a retried receive, or if any message has more than a
   * body. `withMetadata` allows attributes, trace headers and different senders.
   */
  packed(withMetadata?: boolean): PackedMessages | undefined;
  /**
   * False once less than half of the lease is left. The API must then call `undelivered` and withhold the messages. If
   * its response states the remaining time, the leases of an earlier attempt stay fresh almost until they end. They
   * cannot be undone, so only the caller can still use or release them.
   */
  stillFresh(statesRemainingTime?: boolean): boolean;
  /** Reports that the bodies were copied into the response, so that their memory may be reused. */
  releaseBodies?(): void;
  /** Reports that the response was written to the socket. The memory of the bodies may then be reused. */
  written(): void;
  /**
   * Reports that the response will not reach the client. The messages become available again and their receive counts
   * are restored. The memory of the bodies may then be reused.
   */
  undelivered(): void;
}

/** The result of acknowledging, extending or releasing one receipt. */
export type ReceiptResult =
  | { readonly ok: true; readonly effective: true; readonly isCancelled?: true }
  /**
   * The handle is valid but its lease has ended, so nothing was changed. `reason` is "gone" if the message was already
   * deleted, or "stale" if the lease expired or the message was delivered again.
   */
  | { readonly ok: true; readonly effective: false; readonly reason: "gone" | "stale" }
  | { readonly ok: false; readonly error: KQueueyError };

/** A task that moves a queue's messages to other queues, usually to redrive a dead-letter queue. */
export interface MoveTask {
  /** A UUID. */
  readonly taskId: string;
  readonly status: "running" | "completed" | "cancelled" | "failed";
  /** Why the task failed: a message has no source queue, a queue was deleted, or the task exceeded its time limit. */
  readonly failure: "no-source" | "queue-gone" | "too-long" | undefined;
  /** Undefined if each message returns to its source queue, or if the destination no longer exists. */
  readonly destination: string | undefined;
  /** Undefined if the task runs at the default rate. */
  readonly messagesPerSecond: number | undefined;
  readonly moved: number;
  /** The number of messages that stayed in the source because of a slot conflict. It is absent if none did. */
  readonly skipped?: number;
  /** Everything that the task has left, including `skipped`. */
  readonly left: readonly LeftMessages[];
  /** Which messages of a shared dead-letter queue the task moves. */
  readonly scope: "all" | "source" | "deleted_sources";
  /** Number of messages that were available when the task started. */
  readonly toMove: number;
  /** Wall clock, ms. */
  readonly startedAtMs: number;
}

/** A request to change the remaining time of one lease. */
export interface LeaseExtension {
  readonly receiptHandle: string;
  readonly visibilityTimeoutMs: number;
  /** Only checks the lease and stores the progress. `visibilityTimeoutMs` does not apply. */
  readonly keepsDeadline?: true | undefined;
  /** Makes a last attempt count even if its lease expires. */
  readonly isClaim?: true | undefined;
  /** With `keepsDeadline`: makes the expiry of the lease an interruption. */
  readonly isStopping?: true | undefined;
  /** How long the job's handler has been running. */
  readonly runningMs?: number | undefined;
  /** Shown by `getResult` and `peekMessages`. It is truncated to 256 bytes. */
  readonly progress?: string | undefined;
}

/** One node's entry in the cluster status. */
export interface NodeStatus extends NodeInfo {
  readonly id: number;
  /** Empty if the node has no zone. */
  readonly zone: string;
  readonly role: "leader" | "follower" | "candidate" | "learner" | "probation" | "unknown";
  readonly clientUrl: string;
  readonly peerAddress: string;
  readonly appliedIndex: number;
  readonly healthy: boolean;
  readonly drained: boolean;
  /** The node's non-fatal problems, such as `disk.full`. Empty if it reports none. */
  readonly conditions: readonly string[];
}

/** One Raft group. `GroupStatus` in cluster.proto describes the fields. */
export interface GroupStatus extends GroupSummary {
  readonly leader: number | undefined;
  readonly failuresTolerated: number;
}

/** The cluster's state as the responding node sees it. */
export interface ClusterStatus {
  readonly clusterId: string;
  /** Node id of the leader of Raft group 0, or undefined while there is no leader. */
  readonly leader: number | undefined;
  readonly term: number;
  readonly nodes: readonly NodeStatus[];
  /** The names of the paused queues, sorted. */
  readonly pausedQueues: readonly string[];
  /** The feature level (see docs/internals/levels.md). */
  readonly level: number;
  readonly lastBackup: LastBackup | undefined;
  /** Distinguishes this cluster from others with the same cluster id. */
  readonly identity?: string | undefined;
  /** How many more nodes may fail without making any queue unavailable. */
  readonly failuresTolerated: number;
  readonly groups: readonly GroupStatus[];
  /** Set if the caller has the right `inspect` and no right to change anything. */
  readonly inspectsOnly?: true | undefined;
  /** Absent if the caller may do everything. */
  readonly keyScope?: KeyScope | undefined;
}

/** A summary of an access key's rights. `KeyScope` in cluster.proto describes the fields. */
export type KeyScope = Readonly<
  Record<"seesQueues" | "seesAllQueues" | "inspects" | "manages", boolean>
>;

/** The queue, message and cluster operations that the APIs call. */
export interface Broker
  extends ChildrenApi,
    DeadLetterApi,
    FindApi,
    HealthApi,
    InspectApi,
    JobApi,
    PublishApi,
    SamplesApi,
    TopicApi {
  createQueue(
    context: CallContext,
    name: string,
    options: {
      readonly attributes: QueueAttributeChanges;
      readonly extra: Readonly<Record<string, string>>;
      readonly tags: Readonly<Record<string, string>>;
      /** Gives a new queue the native defaults, which keep every job, instead of those of Amazon SQS. */
      readonly isNative?: boolean;
    },
  ): Promise<{ readonly created: boolean }>;
  describeQueue(
    context: CallContext,
    name: string,
    options?: DescribeOptions,
  ): Promise<QueueDescription>;
  /** Returns at most `limit` queue names in byte order, starting after `after`. */
  listQueues(
    context: CallContext,
    options: {
      readonly prefix: string;
      readonly after: string;
      readonly limit: number;
      /** Leaves out the queues that are known to have no schedules. */
      readonly mayHaveSchedules?: boolean;
      /** Leaves out the queues with another retention period. The value 0 stands for a retention that is off. */
      readonly retentionMs?: number;
      /** Makes the guard leave out the queues that the caller does not manage. */
      readonly manageable?: boolean;
    },
  ): Promise<readonly string[]>;
  /** An `extra` value of "" removes that attribute, and an undefined tag value removes that tag. */
  setQueueAttributes(
    context: CallContext,
    name: string,
    changes: {
      readonly attributes: QueueAttributeChanges;
      readonly extra: Readonly<Record<string, string>>;
      readonly tags?: Readonly<Record<string, string | undefined>>;
      /** Set for an API whose tools write back the values that they have read, which is no choice of a user. */
      readonly mayWriteBack?: boolean;
    },
  ): Promise<void>;
  /**
   * Compare-and-set for one `extra` attribute, where "" means unset. Returns false and changes nothing if the current
   * value is not `from`.
   */
  replaceText(
    context: CallContext,
    queue: string,
    change: { readonly name: string; readonly from: string; readonly to: string },
  ): Promise<boolean>;
  deleteQueue(
    context: CallContext,
    name: string,
    options?: {
      /** Makes the call fail with UNSAFE while the queue gets the dead letters of another queue or a subscription. */
      readonly unlessInUse?: boolean;
      /** Set by the guard. The error names only the queues and topics that the caller may see. */
      readonly seesQueue?: ((queue: string) => boolean) | undefined;
      readonly seesTopic?: (topic: string) => boolean;
    },
  ): Promise<void>;
  /** Returns false and does nothing if called within `intervalMs` of another purge that specified an interval. */
  purgeQueue(
    context: CallContext,
    name: string,
    options?: { readonly intervalMs?: number },
  ): Promise<boolean>;
  /**
   * Pauses or resumes a queue. A paused queue appears empty to receives. Returns false if it was already in that state.
   */
  pauseQueue(context: CallContext, name: string, isPaused: boolean): Promise<boolean>;
  /**
   * Starts moving the messages currently in the queue to `destination`, or each one back to the queue that
   * dead-lettered it. Fails with TASK_RUNNING if the queue already has a running task.
   */
  startMoveTask(
    context: CallContext,
    queue: string,
    options: {
      readonly destination?: string;
      readonly messagesPerSecond?: number;
      /** Selects the dead letters that came from this queue. */
      readonly source?: string;
      /** Replaces `source`. The task moves only these dead letters, and leaves those that it cannot move. */
      readonly selection?: DeadLetterSelection;
      /** Makes the call fail with INVALID_ARGUMENT unless a subscription has `queue` as its dead-letter queue. */
      readonly needsSubscription?: boolean;
      /** Set by the guard. The dead letters of a subscription return only to a queue that it accepts. */
      readonly maySendTo?: (queue: string) => boolean;
      /** Set by the guard. The other dead letters of a selection return only to a queue that it accepts. */
      readonly mayReturnTo?: (queue: string) => boolean;
    },
  ): Promise<{ readonly taskId: string }>;
  /** Returns the ten most recent tasks, newest first. `source` leaves out those that select another queue. */
  listMoveTasks(context: CallContext, queue: string, source?: string): Promise<readonly MoveTask[]>;
  /**
   * Cancels a running task, or fails with TASK_NOT_FOUND, also if the task selects a queue other than `source`.
   * Messages that were already moved stay moved.
   */
  cancelMoveTask(
    context: CallContext,
    queue: string,
    taskId: string,
    source?: string,
  ): Promise<{ readonly moved: number }>;
  send(
    context: CallContext,
    queue: string,
    messages: readonly NewMessage[],
  ): Promise<readonly SendResult[]>;
  /** Like `send`, for bodies without metadata. Returns per-message results if not all of them were stored. */
  sendPacked(
    context: CallContext,
    queue: string,
    bodies: PackedBodies,
  ): Promise<PackedSent | readonly SendResult[]>;
  receive(context: CallContext, queue: string, options: ReceiveOptions): Promise<Delivery>;
  tombstone(
    context: CallContext,
    queue: string,
    receiptHandles: readonly string[],
    options?: {
      /** In a standard queue, the receipt of an earlier delivery also ends its message. */
      readonly acceptsEarlier: boolean;
    },
  ): Promise<readonly ReceiptResult[]>;
  /**
   * Acknowledges messages like `tombstone`, but takes packed receipts. The results are in the order of the receipts.
   */
  tombstoneRuns(
    context: CallContext,
    queue: string,
    runs: readonly ReceiptRun[],
  ): Promise<readonly ReceiptResult[]>;
  /** Sets each lease to expire `visibilityTimeoutMs` from now. A value of 0 releases the message. */
  extend(
    context: CallContext,
    queue: string,
    entries: readonly LeaseExtension[],
    options?: ExtendOptions,
  ): Promise<readonly ReceiptResult[]>;
  /** Releases messages before their deadline. Each becomes available after its `delayMs`. */
  release(
    context: CallContext,
    queue: string,
    entries: readonly LeaseRelease[],
    options?: {
      /** The messages were never processed: they become available immediately and the receive is not counted. */
      readonly notBegun: boolean;
    },
  ): Promise<readonly ReceiptResult[]>;
  clusterStatus(context: CallContext): Promise<ClusterStatus>;
}

/** Public types for the client, its options, queue administration and cluster status. */

import type { AccessKey, KQueueyError } from "@kqueuey/contract";
import type { OpenTelemetry } from "../tracing/tracing.ts";
import type { JobAttributeChanges, JobAttributes, JobCounts } from "./attribute-types.ts";
import type {
  Explanation,
  ListQueueStatsOptions,
  PeekedPage,
  PeekOptions,
  QueueHistoryOptions,
  QueueSample,
  QueueStatsPage,
} from "./inspect-types.ts";
import type { RawMessage } from "./new-message.ts";
import type { JobQueue, Queue } from "./queue-handle-types.ts";
import type { InputOf, OutputOf, StandardSchema } from "./standard-schema.ts";
import type {
  CreateTopicOptions,
  ListSubscriptionsOptions,
  ListTopicsOptions,
  SubscriptionPage,
  Topic,
  TopicDescription,
  TopicPage,
  UpdateTopicOptions,
} from "./topic-types.ts";
import type { Transport } from "./transport.ts";
import type { CallOptions } from "./types.ts";

/** Controls how concurrent sends are combined into batches. */
export interface BatchOptions {
  /** The maximum number of messages in a batch, from 1 to 1,000. Default: 1,000. */
  readonly maxMessages?: number;
  /** The maximum size of a batch in bytes, up to 4 MiB. Default: 1 MiB. */
  readonly maxBytes?: number;
  /**
   * How long a partial batch may wait for more messages while another batch is in flight, in milliseconds. By default a
   * batch waits 20 ms, except that it does not wait while sends arrive one at a time.
   */
  readonly lingerMs?: number;
  /**
   * The maximum number of batches in flight per queue, from 1 to 64. Default: 4. Each further partition of a standard
   * queue adds one, and a partitioned FIFO queue has one per partition.
   */
  readonly maxInFlight?: number;
  /**
   * The maximum number of bytes per queue that may wait to be sent. Beyond it, `send` rejects with `THROTTLED`.
   * For a partitioned FIFO queue, the limit applies to each partition. Default: 64 MiB.
   */
  readonly maxPendingBytes?: number;
}

/** Options of {@link createClient}. */
export interface ClientOptions {
  /** The client addresses of one or more nodes, as `http://host:9324`, `https://host` or `host:9324`. */
  readonly endpoints: readonly string[];
  /** The default time limit of a call in milliseconds, including retries. Default: 30,000. */
  readonly timeoutMs?: number;
  /** If set, the client refuses to use nodes with a different cluster id. */
  readonly clusterId?: string;
  /**
   * The credentials for a cluster that requires authentication. They are sent with every connection, so use `https://`
   * endpoints on untrusted networks.
   */
  readonly accessKey?: AccessKey;
  /** TLS settings for `https://` endpoints. They do not apply to a custom `transport`. */
  readonly tls?: {
    /** The CA certificates to trust instead of Node's default ones, as the content of a PEM file. */
    readonly ca: string | Uint8Array;
  };
  /** The client's name in the servers' log output. Default: `"kqueuey-js"`. */
  readonly name?: string;
  /**
   * Whether to connect to nodes that the cluster reports but `endpoints` does not list. Default: `true`. The
   * client never leaves `https` for `http`, and ignores addresses that lead to another cluster. Set it to `false` to
   * keep all traffic on a proxy.
   */
  readonly discover?: boolean;
  /** Controls how concurrent sends are batched. */
  readonly batch?: BatchOptions;
  /**
   * The maximum number of calls in flight, from 1 to 1,024. Further calls wait in a queue. Long polls are not counted.
   * Default: 256.
   */
  readonly maxCallsInFlight?: number;
  /**
   * Called with the reason when a call has waited for the cluster for one second, for example because no node is
   * reachable, no leader is elected or the node is overloaded. It is called again every ten seconds while calls wait.
   * The calls keep retrying until their `timeoutMs` elapses.
   */
  readonly onWaiting?: (why: KQueueyError) => void;
  /**
   * Pass the `@opentelemetry/api` module to trace sends and handlers. A handler's span joins the sender's trace, which
   * is propagated in the message attributes `traceparent` and `tracestate`.
   */
  readonly openTelemetry?: OpenTelemetry;
  /** Replaces the sockets, clock and random numbers, for tests. Default: WebSockets and the host's clock. */
  readonly transport?: Transport;
}

/** The configuration of a queue. */
export interface QueueAttributes extends JobAttributes {
  /** How long a received message is hidden from other consumers, from 0 to 43,200,000 ms. Default: 30,000. */
  readonly visibilityTimeoutMs: number;
  /** How long a new message waits before it can be received, from 0 to 900,000 ms. Default: 0. */
  readonly delayMs: number;
  /** How long a message is kept, from 60,000 to 4,294,967,295 ms (49.7 days). Default: 345,600,000 (4 days). */
  readonly retentionMs: number;
  /** The maximum message size, from 1,024 to 1,048,576 bytes. Default: 1,048,576. */
  readonly maximumMessageBytes: number;
  /** How long a receive without its own `waitMs` waits for a message, from 0 to 20,000 ms. Default: 0. */
  readonly receiveWaitMs: number;
  /** Where a message goes after too many receives without an acknowledgement. Default: no dead-letter queue. */
  readonly deadLetter: DeadLetterPolicy | undefined;
  /**
   * The settings of a FIFO queue, whose name ends with `.fifo`. It is `undefined` for a standard queue. The type of a
   * queue cannot be changed.
   */
  readonly fifo: FifoAttributes | undefined;
  /** The fairness thresholds of a standard queue. `undefined` means the defaults: 30 messages and 10 %. */
  readonly fairness: Fairness | undefined;
  /**
   * The number of partitions, from 1 to 64. Partitions spread one busy queue over several nodes, and their number can
   * be changed while the queue is in use. A FIFO queue needs the deduplication scope `messageGroup`. Default: 1. A
   * description omits it if the queue has never been partitioned.
   */
  readonly partitions?: number | undefined;
}

/**
 * Defines when a message group of a standard queue counts as noisy. Messages of other groups are then delivered first.
 * A group must reach both thresholds.
 */
export interface Fairness {
  /** The group has at least this many messages in flight, from 1 to 1,000,000. */
  readonly inFlightMin: number;
  /**
   * The group has more than this percentage of all messages in flight, from 1 to 100. The value 100 disables fairness.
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
  /** How many times a message may be received before it is dead-lettered, from 1 to 1,000. */
  readonly maximumReceives: number;
}

/** The attributes of a new queue. Omitted attributes take their defaults. */
export type NewQueueAttributes = { readonly [K in keyof QueueAttributes]?: QueueAttributes[K] };

/**
 * The attributes to change. Omitted attributes keep their values. `null` removes the dead-letter policy or a job
 * control attribute.
 */
export type QueueAttributeChanges = {
  readonly [K in Exclude<
    keyof QueueAttributes,
    "deadLetter" | keyof JobAttributes
  >]?: QueueAttributes[K];
} & JobAttributeChanges & { readonly deadLetter?: DeadLetterPolicy | null };

/** Options of {@link JobClient.createQueue}. */
export interface CreateQueueOptions extends CallOptions {
  /** The queue's configuration. Omitted attributes take their defaults. */
  readonly attributes?: NewQueueAttributes;
  /** Labels for the queue, as names and values. */
  readonly tags?: Readonly<Record<string, string>>;
}

/**
 * The desired attributes of a queue. An omitted attribute keeps its value, or takes its default in a new queue.
 * `deadLetter: null` means no dead-letter queue, and `null` turns a job control attribute off.
 */
export type WantedQueueAttributes = Omit<NewQueueAttributes, "deadLetter" | keyof JobAttributes> &
  JobAttributeChanges & {
    readonly deadLetter?: DeadLetterPolicy | null | undefined;
  };

/** Options of {@link JobClient.ensureQueue}. */
export interface EnsureQueueOptions extends CallOptions {
  /** The attributes that the queue should have. */
  readonly attributes?: WantedQueueAttributes;
}

/** The result of {@link JobClient.ensureQueue}. */
export interface EnsuredQueue {
  /** Whether this call created the queue. */
  readonly created: boolean;
  /** The names of the attributes that this call changed. */
  readonly changed: readonly (keyof QueueAttributes)[];
}

/** The configuration and message counts of a queue, from {@link JobClient.describeQueue}. */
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

/** Options of {@link JobClient.listQueues}. */
export interface ListQueuesOptions extends CallOptions {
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

/** The status of one cluster member. */
export interface NodeStatus {
  /** The node id. */
  readonly id: number;
  /**
   * One of `leader`, `follower`, `candidate`, `learner`, `probation` and `unknown`. A node on probation has lost Raft
   * state, and does not vote until the leader readmits it.
   */
  readonly role: string;
  /** The URL at which clients reach the node. */
  readonly clientUrl: string;
  /** The address at which other nodes reach the node. */
  readonly peerAddress: string;
  /** The index of the last Raft log entry that the node is known to have applied. */
  readonly appliedIndex: number;
  readonly healthy: boolean;
  /** Problems that the node reports while it keeps running, such as `disk.full`. Empty if it reports none. */
  readonly conditions: readonly string[];
}

/** Options of {@link JobClient.startMoveTask}. */
export interface StartMoveTaskOptions extends CallOptions {
  /**
   * Moves the named queue's dead letters instead of its messages. Those of other queues that share its dead-letter
   * queue stay there. The task belongs to the dead-letter queue, which the result names as `queue`.
   */
  readonly deadLetters?: boolean;
  /** The queue to move the messages to. By default each dead letter returns to the queue that it came from. */
  readonly destination?: string;
  /** The maximum number of messages to move per second. By default the server chooses the rate. */
  readonly messagesPerSecond?: number;
}

/** A background task that moves the messages of a queue, for example to redrive dead letters. */
export interface MoveTask {
  /** The task id, a UUID. */
  readonly taskId: string;
  readonly status: MoveTaskStatus;
  /**
   * Why the task failed, or `undefined` if it did not: `"no-source"` (a message has no source queue to return to),
   * `"queue-gone"` (a queue was deleted) or `"too-long"` (the task ran for 36 hours).
   */
  readonly failure: string | undefined;
  /**
   * The destination queue. It is `undefined` if each message returns to its source queue, or if the destination was
   * deleted.
   */
  readonly destination: string | undefined;
  /** The rate limit that the task was started with, if any. */
  readonly messagesPerSecond: number | undefined;
  /** The number of messages moved so far. */
  readonly moved: number;
  /** The number of messages that were available when the task started. */
  readonly toMove: number;
  /** When the task started, as a Unix timestamp in milliseconds. */
  readonly startedAtMs: number;
}

/** The state of a {@link MoveTask}. */
export type MoveTaskStatus = "running" | "completed" | "cancelled" | "failed";

/** One Raft group: a set of nodes that replicate the same queues. The lists hold node ids in ascending order. */
export interface GroupStatus {
  readonly id: number;
  /** The node id of the group's leader, or `undefined` while there is none. */
  readonly leader: number | undefined;
  /** The nodes that have a replica, including those in `joining` and `leaving`. */
  readonly replicas: readonly number[];
  /** The voters that count toward the quorum now. */
  readonly ready: readonly number[];
  /** The nodes to which the group is being copied. */
  readonly joining: readonly number[];
  /** The nodes whose replicas are removed once the copies are complete. */
  readonly leaving: readonly number[];
  /** The number of voters that the group should have. */
  readonly replicasWanted: number;
  /** Whether enough voters are reachable to elect a leader. */
  readonly hasQuorum: boolean;
  /** How many of the nodes in `ready` may fail without stopping the group. */
  readonly failuresTolerated: number;
  /** True while the group is being created. It has no queues yet. */
  readonly isFounding: boolean;
}

/** The members and the leader of a cluster, from {@link JobClient.clusterStatus}. */
export interface ClusterStatus {
  readonly clusterId: string;
  /** A random value that distinguishes this cluster from others with the same id. Older servers report none. */
  readonly identity?: string;
  /** The node id of the leader, or `undefined` while there is none. */
  readonly leader: number | undefined;
  /** The current Raft term. */
  readonly term: number;
  readonly nodes: readonly NodeStatus[];
  /** The names of the queues that are paused. */
  readonly pausedQueues: readonly string[];
  /** How many more nodes may fail now without making any queue unavailable. Older servers do not report it. */
  readonly failuresTolerated?: number;
  /** The Raft groups, ordered by id. Every cluster has group 0. Older servers report none. */
  readonly groups?: readonly GroupStatus[];
}

/**
 * A client of one cluster. Create one per process. It connects on first use and reconnects automatically.
 *
 * The methods for topics are optional only so that test doubles need not have them. {@link createClient} returns a
 * `Required<JobClient>`, which is the type to use in code that calls them.
 */
export interface JobClient extends AsyncDisposable {
  /**
   * Returns a handle that validates data with a Standard Schema, such as one from Zod, Valibot or ArkType. `send({ data
   * })` rejects data that does not match, and `message.data` is the schema's output.
   */
  queue<S extends StandardSchema, Result = unknown>(
    name: string,
    options: { readonly schema: S },
  ): JobQueue<InputOf<S>, OutputOf<S>, never, Result>;
  // This overload is last, because `ReturnType` and `bind` use the last one.
  /**
   * Returns a handle for the named queue without checking that the queue exists. Throws `INVALID_QUEUE_NAME`. The type
   * argument in `queue<Order>("orders")` is not checked at run time; use a schema for that. A second type argument,
   * as in `queue<Order, Invoice>("orders")`, is the JSON value that handlers must return and that `call` resolves to.
   */
  queue<Data = unknown, Result = unknown>(
    name: string,
  ): JobQueue<Data, Data, RawMessage<Data>, Result>;
  /**
   * Creates a queue. Resolves to `created: false` if it already exists with the same attributes, and rejects with
   * `QUEUE_EXISTS` if it exists with different ones.
   */
  createQueue(name: string, options?: CreateQueueOptions): Promise<{ readonly created: boolean }>;
  /**
   * Makes sure that the queue exists with the given attributes: creates it, changes the attributes that differ, or does
   * nothing. The call is idempotent, so every process may make it at startup. A name that ends with `.fifo` creates a
   * FIFO queue. Rejects with `QUEUE_EXISTS` if an attribute that cannot be changed differs. The `groupOverrides` of
   * groups that the call does not name are kept, unless that attribute is `null`.
   */
  ensureQueue(name: string, options?: EnsureQueueOptions): Promise<EnsuredQueue>;
  /** Returns the queue's attributes, tags and message counts. */
  describeQueue(name: string, options?: CallOptions): Promise<QueueDescription>;
  /** Returns one page of queue names. */
  listQueues(options?: ListQueuesOptions): Promise<QueuePage>;
  /** Changes the given attributes of a queue and keeps the others. */
  setQueueAttributes(
    name: string,
    changes: QueueAttributeChanges,
    options?: CallOptions,
  ): Promise<void>;
  /** Deletes the queue and all its messages. */
  deleteQueue(name: string, options?: CallOptions): Promise<void>;
  /** Deletes all messages that are in the queue now. */
  purgeQueue(name: string, options?: CallOptions): Promise<void>;
  /**
   * Pauses delivery: until the queue is resumed, receives return nothing, as if it were empty. Sends still succeed.
   * Resolves to `changed: false` if the queue was already paused.
   */
  pauseQueue(name: string, options?: CallOptions): Promise<{ readonly changed: boolean }>;
  /**
   * Resumes delivery, including to receives that are already waiting. Resolves to `changed: false` if the queue was not
   * paused.
   */
  resumeQueue(name: string, options?: CallOptions): Promise<{ readonly changed: boolean }>;
  /** Returns messages without leasing them or increasing their receive counts. */
  peekMessages(name: string, options?: PeekOptions): Promise<PeekedPage>;
  /** Explains why a message is not being delivered right now. */
  explainMessage(name: string, messageId: string, options?: CallOptions): Promise<Explanation>;
  /** Returns one sorted page of per-queue message counts and rates. */
  listQueueStats(options?: ListQueueStatsOptions): Promise<QueueStatsPage>;
  /**
   * Returns the statistics that the responding node has sampled in the last hour, oldest first. The history is kept in
   * memory, so it is shorter after a restart.
   */
  queueHistory(options?: QueueHistoryOptions): Promise<readonly QueueSample[]>;
  /** @deprecated Use {@link JobClient.listQueueStats}. */
  listQueueFigures(options?: ListQueueStatsOptions): Promise<QueueStatsPage>;
  /**
   * Starts a background task that moves the messages that are in the queue now, and returns its id. Rejects with
   * `TASK_RUNNING` if the queue already has a running task.
   */
  startMoveTask(
    name: string,
    options?: StartMoveTaskOptions,
  ): Promise<{ readonly taskId: string; readonly queue?: string }>;
  /** Returns the queue's ten most recent move tasks, newest first. */
  listMoveTasks(name: string, options?: CallOptions): Promise<readonly MoveTask[]>;
  /** Cancels a running move task and returns how many messages it moved. Those messages are not moved back. */
  cancelMoveTask(
    name: string,
    taskId: string,
    options?: CallOptions,
  ): Promise<{ readonly moved: number }>;
  /** Returns the cluster's members, leader and paused queues. */
  clusterStatus(options?: CallOptions): Promise<ClusterStatus>;
  /** Returns a handle whose `publish({ data })` rejects data that does not match a Standard Schema. */
  topic?<S extends StandardSchema>(
    name: string,
    options: { readonly schema: S },
  ): Topic<InputOf<S>, never>;
  /**
   * Returns a handle for the named topic without checking that the topic exists. Topics and queues have separate names.
   * The type argument in `topic<Order>("orders")` applies to messages and filters, and is not checked at run time.
   */
  topic?<Data = unknown>(name: string): Topic<Data>;
  /**
   * Creates a topic, which is needed only to set attributes or to publish before the first subscription. Resolves to
   * `created: false` if the topic exists, and rejects with `TOPIC_EXISTS` if a given attribute or tag differs.
   */
  createTopic?(name: string, options?: CreateTopicOptions): Promise<{ readonly created: boolean }>;
  /** Returns the topic's configuration, and its subscriptions with their backlogs and counts. */
  describeTopic?(name: string, options?: CallOptions): Promise<TopicDescription>;
  /** Returns one page of topics. */
  listTopics?(options?: ListTopicsOptions): Promise<TopicPage>;
  /** Changes the given attributes and tags of a topic and keeps the others. */
  updateTopic?(name: string, options: UpdateTopicOptions): Promise<void>;
  /** Deletes the topic and its subscriptions. The messages that were already published are still delivered. */
  deleteTopic?(name: string, options?: CallOptions): Promise<void>;
  /** Returns one page of the subscriptions of a topic, of a queue or of the whole cluster. */
  listSubscriptions?(options?: ListSubscriptionsOptions): Promise<SubscriptionPage>;
  /**
   * Stops the client's workers, flushes pending sends and acknowledgements, and closes the connections. Other calls,
   * including later ones, reject with `CANCELLED`.
   */
  close(): Promise<void>;
}

/** @deprecated Use {@link JobClient}, or `Pick<JobClient, "queue">` for code that needs only some methods. */
export interface Client extends Omit<JobClient, "queue" | "listQueueStats" | "queueHistory"> {
  queue<S extends StandardSchema>(
    name: string,
    options: { readonly schema: S },
  ): Queue<InputOf<S>, OutputOf<S>, never>;
  queue<Data = unknown>(name: string): Queue<Data>;
}

/** @deprecated Use {@link JobClient}. */
export interface KQueueyClient extends Client, Pick<JobClient, "listQueueStats"> {}

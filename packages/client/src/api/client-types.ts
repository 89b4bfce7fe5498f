/** Public types for the client and its options. */

import type { AccessKey, KQueueyError } from "@kqueuey/contract";
import type {
  GroupLimitChange,
  NewQueueAttributes,
  QueueAttributeChanges,
  WantedQueueAttributes,
  WithDeadLetterQueue,
} from "./attribute-types.ts";
import type {
  DeadLetterDescription,
  DeadLetterFilter,
  DeadLetterSelection,
  DeadLetterTarget,
  PurgedDeadLetters,
} from "./dead-letter-types.ts";
import type { ExportedPage, ExportOptions, ImportedMessage, ImportResult } from "./export-types.ts";
import type { FanOut, FanOutRepair, FanOutResult, FanOutTarget } from "./fan-out-types.ts";
import type { FindOptions, FoundPage } from "./find-types.ts";
import type { GroupList, ListGroupsOptions } from "./group-list-types.ts";
import type {
  Explanation,
  ListQueueStatsOptions,
  PeekedPage,
  PeekOptions,
  QueueHistoryOptions,
  QueueSample,
  QueueStatsPage,
} from "./inspect-types.ts";
import type { MoveTask, RedriveOptions } from "./move-task-types.ts";
import type { RawMessage } from "./new-message.ts";
import type { QueueHandle } from "./queue-handle-types.ts";
import type {
  CreateQueueOptions,
  EnsuredQueue,
  EnsureQueueOptions,
  ListQueuesOptions,
  QueueDescription,
  QueuePage,
} from "./queue-types.ts";
import type { InputOf, OutputOf, StandardSchema } from "./standard-schema.ts";
import type { ClusterStatus } from "./status-types.ts";
import type { OpenTelemetry } from "./telemetry-types.ts";
import type {
  CreateTopicOptions,
  ListSubscriptionsOptions,
  ListTopicsOptions,
  SubscriptionPage,
  TopicDescription,
  TopicHandle,
  TopicPage,
  UpdateTopicOptions,
} from "./topic-types.ts";
import type { Transport } from "./transport.ts";
import type { CallOptions } from "./types.ts";
import type { ListWorkersOptions, WorkerList } from "./worker-list-types.ts";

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
   * Acknowledgements, renewals and releases have a separate limit of the same size, and so have completions.
   * Default: 512.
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

/** A client of one cluster. Create one per process. It connects on first use and reconnects automatically. */
export interface ClusterClient extends AsyncDisposable {
  /**
   * Returns a handle that validates data with a Standard Schema, such as one from Zod, Valibot or ArkType. `send({ data
   * })` rejects data that does not match, and `message.data` is the schema's output.
   */
  queue<S extends StandardSchema, Result = unknown>(
    name: string,
    options: { readonly schema: S },
  ): QueueHandle<InputOf<S>, OutputOf<S>, never, Result>;
  // This overload is last, because `ReturnType` and `bind` use the last one.
  /**
   * Returns a handle for the named queue without checking that the queue exists. Throws `INVALID_QUEUE_NAME`. The type
   * argument in `queue<Order>("orders")` is not checked at run time; use a schema for that. A second type argument,
   * as in `queue<Order, Invoice>("orders")`, is the JSON value that handlers must return and that `call` resolves to.
   */
  queue<Data = unknown, Result = unknown>(
    name: string,
  ): QueueHandle<Data, Data, RawMessage<Data>, Result>;
  /**
   * Sends a parent, which is delivered once all its children are done, and then the children. Resolves to the parent's
   * id when all are stored. Every message is validated, and every queue looked up, before the first is sent.
   *
   * After an error or a crash, repeat the call with the same key and the same children within 24 hours. It stores only
   * what is missing, sends each failed child again once, and succeeds if the parent has already run. It rejects if the
   * number of children or `allowFailures` differs. `timeoutMs` applies to each request.
   *
   * In the handler of a child, the child's own parent also waits for the new one. See the option `joins`.
   *
   * With `parent: { queue, id }`, the call repairs a waiting parent at any time. It sends every failed child again, and
   * rejects if a place stays failed.
   */
  fanOut<ParentQueue extends FanOutTarget, ChildQueues extends readonly FanOutTarget[] | []>(
    fanOut: FanOut<ParentQueue, ChildQueues> | FanOutRepair<ChildQueues>,
    options?: CallOptions,
  ): Promise<FanOutResult>;
  /**
   * Creates a queue. Resolves to `created: false` if it already exists with the same attributes, and rejects with
   * `QUEUE_EXISTS` if it exists with different ones.
   */
  createQueue(
    name: string,
    options?: CreateQueueOptions<WithDeadLetterQueue<NewQueueAttributes>>,
  ): Promise<{ readonly created: boolean }>;
  /**
   * Makes sure that the queue exists with the given attributes: creates it, changes the attributes that differ, or does
   * nothing. The call is idempotent, so every process may make it at startup. A name that ends with `.fifo` creates a
   * FIFO queue. Rejects with `QUEUE_EXISTS` if an attribute that cannot be changed differs. The `groupOverrides` of
   * groups that the call does not name are kept, unless that attribute is `null`.
   */
  ensureQueue(
    name: string,
    options?: EnsureQueueOptions<WithDeadLetterQueue<WantedQueueAttributes>>,
  ): Promise<EnsuredQueue>;
  /** Returns the queue's attributes, tags and message counts. */
  describeQueue(name: string, options?: CallOptions): Promise<QueueDescription>;
  /** Returns one page of queue names. */
  listQueues(options?: ListQueuesOptions): Promise<QueuePage>;
  /** Changes the given attributes of a queue and keeps the others. */
  setQueueAttributes(
    name: string,
    changes: WithDeadLetterQueue<QueueAttributeChanges>,
    options?: CallOptions,
  ): Promise<void>;
  /**
   * Deletes the queue and all its messages. Rejects with `UNSAFE` while it is the dead-letter queue of another queue or
   * of a subscription.
   */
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
  /**
   * Pauses one message group, which need not have messages yet. Once the call resolves, no lease of the group starts.
   * Running jobs finish, and sends succeed. Rejects with `LIMIT_REACHED` if 1,000 other groups are paused.
   */
  pauseGroup(name: string, groupId: string, options?: CallOptions): Promise<void>;
  /** Ends the pause, the hold and the debt of a message group, whichever it has. */
  resumeGroup(name: string, groupId: string, options?: CallOptions): Promise<void>;
  /**
   * Changes the parts of one group's limit that `limit` names, whatever other calls do to other groups or parts. With
   * `null`, the queue's `groupLimit` applies to the group again. At most 1,000 groups can have their own limit.
   */
  setGroupLimit(
    name: string,
    groupId: string,
    limit: GroupLimitChange | null,
    options?: CallOptions,
  ): Promise<void>;
  /** Returns messages of a queue, or selected dead letters, without leasing them or using their attempts. */
  peekMessages(from: string | DeadLetterSelection, options?: PeekOptions): Promise<PeekedPage>;
  /** Explains why a message is not being delivered right now. */
  explainMessage(name: string, messageId: string, options?: CallOptions): Promise<Explanation>;
  /**
   * Returns one page of whole messages without receiving them. To move messages to another system, as `kqueuey move`
   * does, pause the queue, export them, store them there, and then remove them.
   */
  exportMessages(name: string, options?: ExportOptions): Promise<ExportedPage>;
  /** Stores up to 1,000 exported messages, none of which replaces a newer one. After an error, repeat the call. */
  importMessages(
    name: string,
    messages: readonly ImportedMessage[],
    options?: CallOptions,
  ): Promise<readonly ImportResult[]>;
  /**
   * Sets the token of the lock that `kqueuey move` holds on a queue, if the current token is `expected`. Returns the
   * token after the call. An empty token means that the lock is free.
   */
  lockExport(name: string, expected: string, token: string, options?: CallOptions): Promise<string>;
  /** Deletes up to 1,000 exported messages, unless they are in flight or have been replaced in their slots. */
  removeMessages(name: string, handles: readonly string[], options?: CallOptions): Promise<void>;
  /**
   * Searches the messages, dead letters and history of every queue that the caller may inspect, for an id or a
   * text. A call stops after about 10,000 messages or 100 matches, and returns what it left out and a cursor.
   */
  findMessages(text: string, options?: FindOptions): Promise<FoundPage>;
  /** Lists up to 1,000 message groups of a queue: the paused, held and limited ones first, and then the largest. */
  listGroups(name: string, options?: ListGroupsOptions): Promise<GroupList>;
  /** Lists the workers of a queue or, with the name `"*"`, of all queues for which the caller has the `inspect` right. */
  listWorkers(name: string, options?: ListWorkersOptions): Promise<WorkerList>;
  /** Returns one sorted page of per-queue message counts and rates. */
  listQueueStats(options?: ListQueueStatsOptions): Promise<QueueStatsPage>;
  /**
   * Returns the statistics that the responding node has sampled in the last hour, oldest first. The history is kept in
   * memory, so it is shorter after a restart.
   */
  queueHistory(options?: QueueHistoryOptions): Promise<readonly QueueSample[]>;
  /**
   * Counts dead letters exactly. Pass the result's `selection` to `peekMessages`, `redrive` or `purgeDeadLetters`, which
   * then cover only the letters that were counted. {@link DeadLetterTarget} says what a name means.
   */
  describeDeadLetters(
    target: string | DeadLetterFilter,
    options?: CallOptions,
  ): Promise<DeadLetterDescription>;
  /**
   * Starts a background task that returns the current dead letters to the queues in which they failed, with their
   * attempts reset. The task reports those that it cannot return in `left`. Rejects with `TASK_RUNNING` during another
   * redrive from the same dead-letter queue. For one message, use {@link QueueHandle.redrive}.
   */
  redrive(target: DeadLetterTarget, options?: RedriveOptions): Promise<{ readonly taskId: string }>;
  /**
   * Returns up to ten recent redrives, newest first. A name covers both the redrives of that queue's own dead letters,
   * and those of the letters that it stores.
   */
  listRedrives(target: DeadLetterTarget, options?: CallOptions): Promise<readonly MoveTask[]>;
  /** Cancels a running redrive and returns how many messages it moved. Those messages are not moved back. */
  cancelRedrive(
    target: DeadLetterTarget,
    taskId: string,
    options?: CallOptions,
  ): Promise<{ readonly moved: number }>;
  /**
   * Deletes the current dead letters and no other messages. To delete those of all queues that share a dead-letter
   * queue, pass `{ store }`, because its name alone is refused. `timeoutMs` applies to each request.
   */
  purgeDeadLetters(target: DeadLetterTarget, options?: CallOptions): Promise<PurgedDeadLetters>;
  /** Returns the cluster's members, leader and paused queues. */
  clusterStatus(options?: CallOptions): Promise<ClusterStatus>;
  /** Returns a handle whose `publish({ data })` rejects data that does not match a Standard Schema. */
  topic<S extends StandardSchema>(
    name: string,
    options: { readonly schema: S },
  ): TopicHandle<InputOf<S>, never>;
  /**
   * Returns a handle for the named topic without checking that the topic exists. Topics and queues have separate names.
   * The type argument in `topic<Order>("orders")` applies to messages and filters, and is not checked at run time.
   */
  topic<Data = unknown>(name: string): TopicHandle<Data>;
  /**
   * Creates a topic, which is needed only to set attributes or to publish before the first subscription. Resolves to
   * `created: false` if the topic exists, and rejects with `TOPIC_EXISTS` if a given attribute or tag differs.
   */
  createTopic(name: string, options?: CreateTopicOptions): Promise<{ readonly created: boolean }>;
  /** Returns the topic's configuration, and its subscriptions with their backlogs and counts. */
  describeTopic(name: string, options?: CallOptions): Promise<TopicDescription>;
  /** Returns one page of topics. */
  listTopics(options?: ListTopicsOptions): Promise<TopicPage>;
  /** Changes the given attributes and tags of a topic and keeps the others. */
  updateTopic(name: string, options: UpdateTopicOptions): Promise<void>;
  /** Deletes the topic and its subscriptions. The messages that were already published are still delivered. */
  deleteTopic(name: string, options?: CallOptions): Promise<void>;
  /** Returns one page of the subscriptions of a topic, of a queue or of the whole cluster. */
  listSubscriptions(options?: ListSubscriptionsOptions): Promise<SubscriptionPage>;
  /**
   * Stops the client's workers, flushes pending sends and acknowledgements, and closes the connections. Other calls,
   * including later ones, reject with `CANCELLED`.
   */
  close(): Promise<void>;
}

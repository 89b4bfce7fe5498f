/**
 * The deprecated type names, which existing programs and their hand-written test doubles use.
 *
 * The interfaces are frozen: they list their members by name, so a member that a recommended type gains does not become
 * required in a double. Never add to these lists. Each recommended type must stay assignable to the one that it
 * replaces, and each deprecated handler type to its replacement.
 */
import type { ClusterAdmin } from "./admin-types.ts";
import type { QueueAttributeChanges } from "./attribute-types.ts";
import type { CallOptions } from "./call-options.ts";
import type { ClientOptions, ClusterClient } from "./client-types.ts";
import type {
  ListQueueStatsOptions,
  QueueStats,
  QueueStatsPage,
  QueueStatsSort,
} from "./inspect-types.ts";
import type { NewMessage, RawMessage } from "./new-message.ts";
import type { HandlerResult, MessageContext, QueueHandle } from "./queue-handle-types.ts";
import type { CreateQueueOptions, EnsuredQueue, EnsureQueueOptions } from "./queue-types.ts";
import type { InputOf, OutputOf, StandardSchema } from "./standard-schema.ts";
import type { InProcessCluster } from "./test-cluster-types.ts";
import type { TopicHandle } from "./topic-types.ts";
import type { Message, WorkerHandle, WorkOptions } from "./types.ts";
import type { Uninferred } from "./uninferred.ts";

/**
 * A {@link ClusterClient}, which is the name to use in annotations. In this intersection, a call takes the first
 * signature of a method, which has the recommended types. `ReturnType` and mocking libraries take the last one, which
 * has the frozen types, so a spy on a real client still accepts an existing test double.
 * @hidden
 */
export type InferredClient = InferredQueues & ClusterClient & Required<JobClient>;

interface InferredQueues {
  /** Returns a {@link QueueHandle} that validates data with a Standard Schema. See {@link ClusterClient.queue}. */
  queue<S extends StandardSchema, Result = unknown>(
    name: string,
    options: { readonly schema: S },
  ): InferredQueue<InputOf<S>, OutputOf<S>, never, Result>;
  /** Returns a {@link QueueHandle} without checking that the queue exists. See {@link ClusterClient.queue}. */
  queue<Data = unknown, Result = unknown>(
    name: string,
  ): InferredQueue<Data, Data, RawMessage<Data>, Result>;
}

/** A {@link QueueHandle}, with the frozen signatures last as in `InferredClient`. @hidden */
export type InferredQueue<Data, Received, Raw, Result> = QueueHandle<Data, Received, Raw, Result> &
  JobQueue<Data, Received, Raw, Result>;

/** An {@link InProcessCluster}, with the frozen signatures last as in `InferredClient`. @hidden */
export type InferredCluster = Pick<LocalCluster<InferredClient>, "client"> &
  InProcessCluster &
  LocalCluster<Required<JobClient>>;

/** @deprecated Use {@link ClusterClient}. @hidden */
export interface JobClient
  extends AsyncDisposable,
    Pick<
      ClusterClient,
      | "describeQueue"
      | "listQueues"
      | "deleteQueue"
      | "purgeQueue"
      | "pauseQueue"
      | "resumeQueue"
      | "peekMessages"
      | "explainMessage"
      | "listQueueStats"
      | "queueHistory"
      | "listQueueFigures"
      | "startMoveTask"
      | "listMoveTasks"
      | "cancelMoveTask"
      | "clusterStatus"
      | "close"
    >,
    Partial<
      Pick<
        ClusterClient,
        | "createTopic"
        | "describeTopic"
        | "listTopics"
        | "updateTopic"
        | "deleteTopic"
        | "listSubscriptions"
      >
    > {
  queue<S extends StandardSchema, Result = unknown>(
    name: string,
    options: { readonly schema: S },
  ): JobQueue<InputOf<S>, OutputOf<S>, never, Result>;
  queue<Data = unknown, Result = unknown>(
    name: string,
  ): JobQueue<Data, Data, RawMessage<Data>, Result>;
  createQueue(name: string, options?: CreateQueueOptions): Promise<{ readonly created: boolean }>;
  ensureQueue(name: string, options?: EnsureQueueOptions): Promise<EnsuredQueue>;
  setQueueAttributes(
    name: string,
    changes: QueueAttributeChanges,
    options?: CallOptions,
  ): Promise<void>;
  topic?<S extends StandardSchema>(
    name: string,
    options: { readonly schema: S },
  ): Topic<InputOf<S>, never>;
  topic?<Data = unknown>(name: string): Topic<Data>;
}

/** @deprecated Use {@link ClusterClient}. @hidden */
export interface Client extends Omit<JobClient, "queue" | "listQueueStats" | "queueHistory"> {
  queue<S extends StandardSchema>(
    name: string,
    options: { readonly schema: S },
  ): Queue<InputOf<S>, OutputOf<S>, never>;
  queue<Data = unknown>(name: string): Queue<Data>;
}

/** @deprecated Use {@link ClusterClient}. @hidden */
export interface KQueueyClient extends Client, Pick<JobClient, "listQueueStats"> {}

/** @deprecated Use {@link ClusterAdmin}. @hidden */
export interface AdminClient
  extends Pick<
      ClusterAdmin,
      | "listMembers"
      | "inviteMember"
      | "revokeInvitation"
      | "removeMember"
      | "drainMember"
      | "transferLeadership"
      | "upgradeCluster"
      | "listKeys"
      | "getKey"
      | "createKey"
      | "rotateKey"
      | "revokeKey"
      | "resealKeys"
      | "secureCluster"
      | "openBackup"
      | "recordBackup"
      | "listLostMessages"
      | "discardLostMessages"
    >,
    Partial<Pick<ClusterAdmin, "getPlan" | "changePlan" | "recoverGroup">> {}

/** @deprecated Use {@link QueueHandle}. @hidden */
export interface JobQueue<Data = unknown, Received = Data, Raw = RawMessage<Data>, Result = unknown>
  extends Pick<
    QueueHandle<Data, Received, Raw, Result>,
    | "name"
    | "send"
    | "sendBatch"
    | "receive"
    | "messages"
    | "tombstone"
    | "extend"
    | "release"
    | "cancel"
    | "reschedule"
    | "retry"
    | "result"
    | "call"
    | "complete"
    | "putSchedule"
    | "getSchedule"
    | "listSchedules"
    | "deleteSchedule"
    | "pauseSchedule"
    | "resumeSchedule"
    | "runSchedule"
  > {
  work(handler: JobHandler<Received, Result>, options?: WorkOptions): Worker;
}

/** @deprecated Use {@link QueueHandle}. @hidden */
export interface Queue<Data = unknown, Received = Data, Raw = RawMessage<Data>>
  extends Pick<
    JobQueue<Data, Received, Raw>,
    "name" | "send" | "sendBatch" | "receive" | "tombstone" | "extend" | "release" | "messages"
  > {
  work(handler: Handler<Received>, options?: WorkOptions): Worker;
}

/** @deprecated Use {@link TopicHandle}. @hidden */
export interface Topic<Data = unknown, Raw = RawMessage<Data>>
  extends Pick<
    TopicHandle<Data, Raw>,
    "name" | "publish" | "publishBatch" | "subscribe" | "unsubscribe" | "discardBacklog"
  > {}

/** @deprecated Use {@link WorkerHandle}. @hidden */
export interface Worker
  extends AsyncDisposable,
    Pick<WorkerHandle, "stop" | "finished" | "stats">,
    Partial<Pick<WorkerHandle, "pause" | "resume">> {}

/** @deprecated Use `MessageHandler`. @hidden */
export type JobHandler<Data = unknown, Result = unknown> = (
  message: Message<Data>,
  context: JobContext,
) => HandlerResult<Result>;

/** @deprecated Use `MessageHandler`. @hidden */
export type Handler<Data = unknown> = (
  message: Message<Data>,
  context: HandlerContext,
) => Promise<void> | void;

/** @deprecated Use {@link MessageContext}. @hidden */
export interface JobContext extends Pick<MessageContext, "signal" | "progress"> {
  readonly send: FollowUpMethod["send"];
}

/** The compiler compares the parameters of an overloaded method loosely, so a test double may accept only queues. */
interface FollowUpMethod {
  send<Data = unknown, Received = Data, Raw extends RawMessage = RawMessage<Data>>(
    this: void,
    target: JobQueue<Data, Received, Raw> | Queue<Data, Received, Raw> | Topic<Data, Raw> | string,
    message: Uninferred<NewMessage<Data, Raw>>,
  ): void;
  /** The same method. Type inference and `Parameters` use this last overload. */
  send<Data = unknown, Received = Data, Raw extends RawMessage = RawMessage<Data>>(
    this: void,
    queue: JobQueue<Data, Received, Raw> | Queue<Data, Received, Raw> | string,
    message: Uninferred<NewMessage<Data, Raw>>,
  ): void;
}

/** @deprecated Use {@link MessageContext}. @hidden */
export interface HandlerContext extends Pick<MessageContext, "signal"> {}

/** @deprecated Use {@link InProcessCluster}. @hidden */
export interface LocalCluster<C extends JobClient = JobClient>
  extends AsyncDisposable,
    Pick<
      InProcessCluster,
      | "endpoints"
      | "transport"
      | "sqs"
      | "now"
      | "advance"
      | "until"
      | "killLeader"
      | "history"
      | "stop"
    > {
  client(options?: Omit<ClientOptions, "endpoints" | "transport">): C;
}

/** @deprecated Use {@link QueueStatsSort}. @hidden */
export type QueueFigureSort = QueueStatsSort;

/** @deprecated Use {@link ListQueueStatsOptions}. @hidden */
export type ListQueueFiguresOptions = ListQueueStatsOptions;

/** @deprecated Use {@link QueueStats}. @hidden */
export type QueueFigures = QueueStats;

/** @deprecated Use {@link QueueStatsPage}. @hidden */
export type QueueFiguresPage = QueueStatsPage;

/**
 * Creates the client: wires the connection pool, the RPC layer and the queue handles together, and closes them in
 * order.
 */
import { authorizationOf, isRecord, RELAXED_LIMITS } from "@kqueuey/contract";
import { Admin } from "./admin/admin.ts";
import { ATTRIBUTE_NAMES, checkAttributes } from "./admin/attributes.ts";
import { DeadLetterCalls } from "./admin/dead-letter-calls.ts";
import { checkTarget, isSelection } from "./admin/dead-letter-targets.ts";
import { ensureQueue } from "./admin/ensure-queue.ts";
import { pauseOrResumeGroup, setGroupLimit } from "./admin/group-controls.ts";
import { Inspector } from "./admin/inspect.ts";
import { exportMessages, lockExport, removeMessages } from "./admin/message-exports.ts";
import { MOVE_TASKS, type MoveTasks } from "./admin/move-tasks.ts";
import type {
  GroupLimitChange,
  NewQueueAttributes,
  QueueAttributeChanges,
  WantedQueueAttributes,
  WithDeadLetterQueue,
} from "./api/attribute-types.ts";
import type { ClientOptions, ClusterClient } from "./api/client-types.ts";
import type {
  DeadLetterDescription,
  DeadLetterSelection,
  PurgedDeadLetters,
} from "./api/dead-letter-types.ts";
import type {
  ExportedPage,
  ExportOptions,
  ImportedMessage,
  ImportResult,
} from "./api/export-types.ts";
import type { FanOutResult } from "./api/fan-out-types.ts";
import type { FindOptions, FoundPage } from "./api/find-types.ts";
import type { GroupList, ListGroupsOptions } from "./api/group-list-types.ts";
import type {
  Explanation,
  ListQueueStatsOptions,
  PeekedPage,
  PeekOptions,
  QueueHistoryOptions,
  QueueSample,
  QueueStatsPage,
} from "./api/inspect-types.ts";
import type { MoveTask, RedriveOptions } from "./api/move-task-types.ts";
import type { RawMessage } from "./api/new-message.ts";
import type { QueueHandle } from "./api/queue-handle-types.ts";
import type {
  CreateQueueOptions,
  EnsuredQueue,
  EnsureQueueOptions,
  ListQueuesOptions,
  QueueDescription,
  QueuePage,
} from "./api/queue-types.ts";
import type { InputOf, OutputOf, StandardSchema } from "./api/standard-schema.ts";
import type { ClusterStatus } from "./api/status-types.ts";
import type {
  CreateTopicOptions,
  ListSubscriptionsOptions,
  ListTopicsOptions,
  SubscriptionPage,
  TopicDescription,
  TopicHandle,
  TopicPage,
  UpdateTopicOptions,
} from "./api/topic-types.ts";
import type { CallOptions } from "./api/types.ts";
import type { ListWorkersOptions, WorkerList } from "./api/worker-list-types.ts";
import { contained } from "./async/warning.ts";
import { checkEndpoints, streamUrls } from "./connections/endpoint.ts";
import { Pool } from "./connections/pool.ts";
import { processIdentityOf } from "./connections/process-identity.ts";
import { simulatedProcessOf } from "./connections/simulated-process.ts";
import { countsInterruptions, reportsAwaitedEnds } from "./connections/supported-nodes.ts";
import { transportTrusting, webSocketTransport } from "./connections/websocket-transport.ts";
import { FanOuts } from "./handles/fan-outs.ts";
import { HandleCache } from "./handles/handle-cache.ts";
import { RenewalThread } from "./leases/renewal-thread.ts";
import { threadHostOf } from "./leases/thread-host.ts";
import { fanOutInScope } from "./producer/joining-calls.ts";
import { importMessages } from "./producer/message-imports.ts";
import { Producer } from "./producer/producer.ts";
import { senderConfig } from "./producer/sender.ts";
import { ClientQueue, type QueueDeps } from "./queue.ts";
import { RequestIds } from "./rpc/request-ids.ts";
import { RpcClient } from "./rpc/rpc-client.ts";
import { ClientTopic } from "./topics/topic.ts";
import { TopicAdmin } from "./topics/topic-admin.ts";
import { Tracing } from "./tracing/tracing.ts";
import { TypedQueue } from "./typed-queue.ts";
import {
  CALL_RULES,
  checkedLater,
  checkOptions,
  checkQueueName,
  checkRange,
  checkTopicName,
  checkValues,
  integerInRange,
  invalidValue,
  isFunction,
  isString,
  normalise,
  oneOf,
  type RulesOf,
  rejectMisplacedOptions,
} from "./validation/arguments.ts";
import { caOf, checkAccessKey } from "./validation/credentials.ts";
import { DataSchema } from "./validation/data-schema.ts";
import { withEnvironment } from "./validation/environment.ts";
import { rejectOpaqueObject, rejectUnknownOptions } from "./validation/unknown-options.ts";

const CLIENT: RulesOf<ClientOptions> = {
  endpoints: checkedLater,
  timeoutMs: checkedLater,
  clusterId: isString,
  accessKey: checkedLater,
  tls: checkedLater,
  name: isString,
  discover: oneOf(true, false),
  batch: checkedLater,
  maxCallsInFlight: checkedLater,
  onWaiting: isFunction,
  openTelemetry: checkedLater,
  transport: checkedLater,
};
const LIST_QUEUES: RulesOf<ListQueuesOptions> = {
  ...CALL_RULES,
  prefix: isString,
  manageable: oneOf(true, false),
  retentionMs: integerInRange({ min: 0, max: RELAXED_LIMITS.retentionMs.max }),
  after: isString,
  limit: integerInRange({ min: 0, max: RELAXED_LIMITS.listLimit.max }),
};
const CREATION: RulesOf<CreateQueueOptions> = {
  ...CALL_RULES,
  attributes: checkedLater,
  tags: checkedLater,
};
const REDRIVE: RulesOf<RedriveOptions> = {
  ...CALL_RULES,
  destination: isString,
  messagesPerSecond: integerInRange(RELAXED_LIMITS.moveMessagesPerSecond),
};

/**
 * Creates a {@link ClusterClient} for the cluster that the environment names, as the `kqueuey` command does:
 * `KQUEUEY_ENDPOINT` with `KQUEUEY_ACCESS_KEY`, or else the saved context `KQUEUEY_CONTEXT`. Throws `INVALID_ARGUMENT`
 * if neither is set.
 */
export function createClient(
  options?: Omit<ClientOptions, "endpoints"> & { readonly endpoints?: never },
): ClusterClient;
/**
 * Creates a {@link ClusterClient} for the cluster at `endpoints`. It connects on first use. Throws `INVALID_ARGUMENT`
 * for invalid options. It reads neither endpoints nor an access key from the environment.
 *
 * ```ts
 * import { createClient } from "@kqueuey/client";
 *
 * const client = createClient({ endpoints: ["http://127.0.0.1:9324"] });
 * await client.ensureQueue("orders");
 * const orders = client.queue("orders");
 * await orders.send("hello");
 * const worker = orders.work(async (message) => {
 *   console.log(message.text);
 * });
 * await worker.stop();
 * await client.close();
 * ```
 */
export function createClient(options: ClientOptions): ClusterClient;
export function createClient(options: Partial<ClientOptions> = {}): ClusterClient {
  // JavaScript callers may pass null.
  const given: Partial<ClientOptions> | null = withEnvironment(options);
  return new PooledClient(
    normalise({ ...given, endpoints: checkEndpoints(given?.endpoints) }, CLIENT),
  );
}

class PooledClient implements ClusterClient {
  readonly #pool: Pool;
  readonly #rpc: RpcClient;
  readonly #ids: RequestIds;
  readonly #admin: Admin;
  readonly #inspector: Inspector;
  readonly #deadLetters: DeadLetterCalls;
  readonly #renewalThread: RenewalThread | undefined;
  readonly #queueDeps: QueueDeps;
  readonly #queues = new HandleCache(
    (name) => new ClientQueue(checkQueueName(name), this.#rpc, this.#ids, this.#queueDeps),
  );
  readonly #fanOuts: FanOuts;
  readonly #topicAdmin: TopicAdmin;
  readonly #publishers = new HandleCache((name) => this.#createPublisher(name));
  #closing: Promise<void> | undefined;

  constructor(options: ClientOptions) {
    checkValues({ ...options }, CLIENT);
    // Tests may pass a whole test cluster as the options, which has further properties.
    if (options.transport === undefined) rejectUnknownOptions("createClient", options, CLIENT);
    checkAccessKey(options.accessKey);
    const authorization = options.accessKey && authorizationOf(options.accessKey);
    const ca = caOf(options.tls);
    const transport =
      options.transport ?? (ca === undefined ? webSocketTransport : transportTrusting(ca));
    this.#pool = new Pool(
      {
        urls: streamUrls(options.endpoints),
        clientName: options.name ?? "kqueuey-js",
        clusterId: options.clusterId,
        discover: options.discover ?? true,
        authorization,
        holdsLeases: () =>
          [...this.#queueDeps.workers]
            .map((worker) => worker.stats())
            .some(({ running, waiting }) => running + waiting > 0),
      },
      transport,
    );
    const identity = processIdentityOf(transport);
    const host = threadHostOf(options.transport);
    if (host !== undefined) {
      this.#renewalThread = new RenewalThread({
        host,
        identity,
        timers: transport.timers,
        urls: () => {
          // The thread cannot discover nodes while the main thread is blocked.
          this.#pool.prepareFailover();
          return this.#pool.urls();
        },
        authorization,
        ca,
      });
    }
    const limits = {
      timeoutMs: checkRange("timeoutMs", options.timeoutMs ?? 30_000, 1, 2 ** 31 - 1),
      maxCallsInFlight: checkRange("maxCallsInFlight", options.maxCallsInFlight ?? 512, 1, 1_024),
    };
    this.#rpc = new RpcClient(
      this.#pool,
      transport,
      limits,
      options.onWaiting && contained(options.onWaiting),
    );
    this.#ids = new RequestIds(transport);
    this.#admin = new Admin(this.#rpc, this.#ids);
    this.#inspector = new Inspector(this.#admin);
    this.#deadLetters = new DeadLetterCalls(this.#admin);
    const queue = (name: string): ClientQueue => this.#queues.get(name);
    this.#fanOuts = new FanOuts({ admin: this.#admin, timers: transport.timers, queue });
    this.#topicAdmin = new TopicAdmin(this.#admin, this.#ids);
    this.#queueDeps = {
      batch: senderConfig(options.batch ?? {}),
      renewalThread: this.#renewalThread,
      identity,
      simulatedProcess: simulatedProcessOf(transport),
      random: () => transport.random(),
      tracing: tracingOf(options.openTelemetry),
      admin: this.#admin,
      workers: new Set(),
      cluster: this.#pool,
      countsInterruptions: () => countsInterruptions(this.#pool.featureLevel),
      reportsAwaitedEnds: () => reportsAwaitedEnds(this.#pool.featureLevel),
      // A worker reads the attributes before it dead-letters a job, which must not wait behind sends.
      describe: (queue) => this.#admin.describeAttributes(queue, {}, { hasPermit: true }),
    };
  }

  queue<S extends StandardSchema, Result = unknown>(
    name: string,
    options: { readonly schema: S },
  ): QueueHandle<InputOf<S>, OutputOf<S>, never, Result>;
  queue<Data = unknown, Result = unknown>(
    name: string,
  ): QueueHandle<Data, Data, RawMessage<Data>, Result>;
  queue(name: string, given: { readonly schema?: unknown } = {}): QueueHandle {
    const options = checkOptions("queue", given, { schema: checkedLater });
    const queue = this.#queues.get(name);
    if (options.schema === undefined) return queue;
    return new TypedQueue(queue, new DataSchema(name, options.schema));
  }

  fanOut(fanOut: unknown, options: CallOptions = {}): Promise<FanOutResult> {
    return fanOutInScope(fanOut, () => this.#fanOuts.run(fanOut, options));
  }

  async createQueue(
    name: string,
    given: CreateQueueOptions<WithDeadLetterQueue<NewQueueAttributes>> = {},
  ): Promise<{ readonly created: boolean }> {
    const { attributes = {}, ...options } = checkCreation("createQueue", name, given);
    return this.#admin.createQueue(name, {
      attributes: checkAttributes(name, attributes),
      ...options,
    });
  }

  async ensureQueue(
    name: string,
    given: EnsureQueueOptions<WithDeadLetterQueue<WantedQueueAttributes>> = {},
  ): Promise<EnsuredQueue> {
    const { attributes = {}, ...options } = checkCreation("ensureQueue", name, given);
    const { timers, timeoutMs } = this.#rpc;
    const deps = { admin: this.#admin, timers, timeoutMs: options.timeoutMs ?? timeoutMs };
    return ensureQueue(deps, name, { attributes: checkAttributes(name, attributes), ...options });
  }

  async describeQueue(name: string, given: CallOptions = {}): Promise<QueueDescription> {
    const options = checkOptions("describeQueue", given, CALL_RULES);
    return this.#admin.describeQueue(checkQueueName(name), options);
  }

  async listQueues(given: ListQueuesOptions = {}): Promise<QueuePage> {
    const options = checkOptions("listQueues", given, LIST_QUEUES);
    return this.#admin.listQueues(options);
  }

  async setQueueAttributes(
    name: string,
    changes: WithDeadLetterQueue<QueueAttributeChanges>,
    given: CallOptions = {},
  ): Promise<void> {
    const options = checkOptions("setQueueAttributes", given, CALL_RULES);
    const queue = checkQueueName(name);
    await this.#admin.setQueueAttributes(queue, checkAttributes(queue, changes), options);
  }

  async deleteQueue(name: string, given: CallOptions = {}): Promise<void> {
    const options = checkOptions("deleteQueue", given, CALL_RULES);
    await this.#admin.deleteQueue(checkQueueName(name), options);
  }

  async purgeQueue(name: string, given: CallOptions = {}): Promise<void> {
    const options = checkOptions("purgeQueue", given, CALL_RULES);
    await this.#admin.purgeQueue(checkQueueName(name), options);
  }

  async pauseQueue(name: string, given: CallOptions = {}): Promise<{ changed: boolean }> {
    const options = checkOptions("pauseQueue", given, CALL_RULES);
    return { changed: await this.#admin.pauseQueue(checkQueueName(name), true, options) };
  }

  async resumeQueue(name: string, given: CallOptions = {}): Promise<{ changed: boolean }> {
    const options = checkOptions("resumeQueue", given, CALL_RULES);
    return { changed: await this.#admin.pauseQueue(checkQueueName(name), false, options) };
  }

  async pauseGroup(name: string, groupId: string, given: CallOptions = {}): Promise<void> {
    const options = checkOptions("pauseGroup", given, CALL_RULES);
    const target = { queue: checkQueueName(name), groupId };
    await pauseOrResumeGroup(this.#admin, "pauseGroup", target, options);
  }

  async resumeGroup(name: string, groupId: string, given: CallOptions = {}): Promise<void> {
    const options = checkOptions("resumeGroup", given, CALL_RULES);
    const target = { queue: checkQueueName(name), groupId };
    await pauseOrResumeGroup(this.#admin, "resumeGroup", target, options);
  }

  async setGroupLimit(
    name: string,
    groupId: string,
    limit: GroupLimitChange | null,
    given: CallOptions = {},
  ): Promise<void> {
    const options = checkOptions("setGroupLimit", given, CALL_RULES);
    await setGroupLimit(this.#admin, { queue: checkQueueName(name), groupId }, limit, options);
  }

  peekMessages(from: string | DeadLetterSelection, options: PeekOptions = {}): Promise<PeekedPage> {
    return this.#inspector.peekMessages(from, options);
  }

  explainMessage(name: string, messageId: string, options: CallOptions = {}): Promise<Explanation> {
    return this.#inspector.explainMessage(name, messageId, options);
  }

  findMessages(text: string, options: FindOptions = {}): Promise<FoundPage> {
    return this.#inspector.findMessages(text, options);
  }

  importMessages(
    name: string,
    messages: readonly ImportedMessage[],
    options: CallOptions = {},
  ): Promise<readonly ImportResult[]> {
    return importMessages(this.#rpc, name, messages, options);
  }

  lockExport(
    name: string,
    expected: string,
    token: string,
    options: CallOptions = {},
  ): Promise<string> {
    return lockExport(this.#admin, name, { expected, token }, options);
  }

  exportMessages(name: string, options: ExportOptions = {}): Promise<ExportedPage> {
    return exportMessages(this.#admin, name, options);
  }

  removeMessages(
    name: string,
    handles: readonly string[],
    options: CallOptions = {},
  ): Promise<void> {
    return removeMessages(this.#admin, name, handles, options);
  }

  listGroups(name: string, options: ListGroupsOptions = {}): Promise<GroupList> {
    return this.#inspector.listGroups(name, options);
  }

  listWorkers(name: string, options: ListWorkersOptions = {}): Promise<WorkerList> {
    return this.#inspector.listWorkers(name, options);
  }

  listQueueStats(options: ListQueueStatsOptions = {}): Promise<QueueStatsPage> {
    return this.#inspector.listQueueStats(options);
  }

  queueHistory(options: QueueHistoryOptions = {}): Promise<readonly QueueSample[]> {
    return this.#inspector.queueHistory(options);
  }

  async describeDeadLetters(
    named: unknown,
    given: CallOptions = {},
  ): Promise<DeadLetterDescription> {
    const options = checkOptions("describeDeadLetters", given, CALL_RULES);
    const target = checkTarget(named);
    if (isSelection(target))
      throw invalidValue("the target", named, "a queue name, { source } or { store }");
    return this.#deadLetters.describe(target, options);
  }

  async redrive(target: unknown, given: RedriveOptions = {}): Promise<{ taskId: string }> {
    const options = checkOptions("redrive", given, REDRIVE);
    const { taskId } = await this.#deadLetters.redrive(checkTarget(target), options);
    return { taskId };
  }

  async listRedrives(target: unknown, given: CallOptions = {}): Promise<readonly MoveTask[]> {
    const options = checkOptions("listRedrives", given, CALL_RULES);
    return this.#deadLetters.listRedrives(checkTarget(target), options);
  }

  async cancelRedrive(
    target: unknown,
    taskId: string,
    given: CallOptions = {},
  ): Promise<{ readonly moved: number }> {
    const options = checkOptions("cancelRedrive", given, CALL_RULES);
    const { moved } = await this.#deadLetters.cancelRedrive(checkTarget(target), taskId, options);
    return { moved };
  }

  async purgeDeadLetters(target: unknown, given: CallOptions = {}): Promise<PurgedDeadLetters> {
    const options = checkOptions("purgeDeadLetters", given, CALL_RULES);
    return this.#deadLetters.purge(checkTarget(target), options);
  }

  get [MOVE_TASKS](): MoveTasks {
    return this.#admin;
  }

  async clusterStatus(given: CallOptions = {}): Promise<ClusterStatus> {
    const options = checkOptions("clusterStatus", given, CALL_RULES);
    return this.#admin.clusterStatus(options);
  }

  topic<S extends StandardSchema>(
    name: string,
    options: { readonly schema: S },
  ): TopicHandle<InputOf<S>, never>;
  topic<Data = unknown>(name: string): TopicHandle<Data>;
  topic(name: string, given: { readonly schema?: unknown } = {}): TopicHandle {
    const { schema } = checkOptions("topic", given, { schema: checkedLater });
    const checked = schema === undefined ? undefined : new DataSchema(name, schema, "topic");
    return new ClientTopic(name, this.#publishers.get(name), this.#topicAdmin, checked);
  }

  #createPublisher(name: string): Producer {
    const { batch, tracing } = this.#queueDeps;
    return new Producer(checkTopicName(name), {
      kind: "topic",
      rpc: this.#rpc,
      ids: this.#ids,
      batch,
      tracing,
      readPartitions: () => this.#topicAdmin.partitionsOf(name),
    });
  }

  createTopic(name: string, options: CreateTopicOptions = {}): Promise<{ created: boolean }> {
    return this.#topicAdmin.create(name, options);
  }

  describeTopic(name: string, options: CallOptions = {}): Promise<TopicDescription> {
    return this.#topicAdmin.describe(name, options);
  }

  listTopics(options: ListTopicsOptions = {}): Promise<TopicPage> {
    return this.#topicAdmin.list(options);
  }

  updateTopic(name: string, options: UpdateTopicOptions): Promise<void> {
    return this.#topicAdmin.update(name, options);
  }

  deleteTopic(name: string, options: CallOptions = {}): Promise<void> {
    return this.#topicAdmin.delete(name, options);
  }

  listSubscriptions(options: ListSubscriptionsOptions = {}): Promise<SubscriptionPage> {
    return this.#topicAdmin.listSubscriptions(options);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const { workers } = this.#queueDeps;
    // Repeat, because new workers may start while others are stopping.
    while (workers.size > 0) await Promise.all([...workers].map((worker) => worker.stop()));
    await Promise.all([
      ...this.#queues.all().map((queue) => queue.drain()),
      ...this.#publishers.all().map((publisher) => publisher.idle()),
    ]);
    this.#renewalThread?.close();
    this.#rpc.close();
    this.#pool.close();
  }
}

function tracingOf(api: ClientOptions["openTelemetry"]): Tracing | undefined {
  if (api === undefined) return undefined;
  if (isRecord(api) && ["context", "propagation", "trace"].every((name) => name in api)) {
    return new Tracing(api);
  }
  const expected = 'the module: import * as openTelemetry from "@opentelemetry/api"';
  throw invalidValue("openTelemetry", api, expected);
}

/**
 * Validates the arguments of `createQueue` and `ensureQueue`, except the attributes, and returns the options to use.
 */
function checkCreation<Options extends CreateQueueOptions<object> | EnsureQueueOptions<object>>(
  call: string,
  name: unknown,
  given: Options,
): Partial<Options> {
  const queue = checkQueueName(name);
  if (isRecord(given)) {
    rejectMisplacedOptions(given, ATTRIBUTE_NAMES, `${call}("${queue}", { attributes: { … } })`);
  }
  const options = checkOptions(call, given, CREATION);
  if (!("tags" in options) || options.tags === undefined) return options;
  if (!isRecord(options.tags))
    throw invalidValue("tags", options.tags, 'an object, such as { team: "shop" }');
  rejectOpaqueObject("tags", options.tags, "INVALID_ARGUMENT");
  for (const [tag, text] of Object.entries(options.tags)) {
    if (typeof text !== "string") throw invalidValue(`tags.${tag}`, text, "a string");
  }
  return options;
}

/** Creates the clients of the topic workload, which has its own queues and its own history. */
import { assert, type Prng } from "@kqueuey/base";
import { isTopicName, type Partition, type QueueMachine } from "@kqueuey/queue";
import type { SimCluster } from "../../cluster/cluster.ts";
import { History } from "../../history/history.ts";
import { setRequest } from "../admin-requests.ts";
import { ClientDriver } from "../client-driver.ts";
import type { Client } from "../context.ts";
import { type PartitionsPlan, plainWorkload } from "../plan.ts";
import { RequestIds } from "../request-ids.ts";
import { blockedLanes } from "./blocked-lanes.ts";
import { Consumer } from "./consumer.ts";
import { Publisher } from "./publisher.ts";
import { SubscriberOperator } from "./subscriber-operator.ts";
import { type Action, inSequence, TopicContext } from "./topic-context.ts";
import { TopicOperator } from "./topic-operator.ts";
import { queuesOf, SUBSCRIBER_PREFIX, type TopicsPlan } from "./topic-plan.ts";

const CREATION_LIMIT_MS = 120_000;
const MIGRATION_POLL_MS = 50;
/** A long backlog passes slowly through a short queue, so maximum lengths end after this much draining. */
const LIFT_AFTER_MS = 1_500;
/** How often the operators look for kept copies that cannot drain without them. */
const REPAIR_EVERY_MS = 500;

/** Controls the clients through the phases of a run, as `Workload` does. */
export class TopicWorkload {
  readonly history: History = new History();
  readonly #context: TopicContext;
  readonly #random: Prng;
  readonly #subscriberOperator: SubscriberOperator;
  readonly #topicOperator: TopicOperator;
  readonly #publishers: readonly Publisher[];
  readonly #consumers: readonly Consumer[];
  #clients = 0;

  constructor(cluster: SimCluster, topics: TopicsPlan, partitions: PartitionsPlan | undefined) {
    const random = cluster.random.fork();
    const plain = plainWorkload(0);
    const plan = {
      ...plain,
      batchKeys: topics.batchKeys,
      otherPauseMs: topics.changePauseMs,
      rates: { ...plain.rates, hangUp: topics.rates.hangUp, repeat: topics.rates.repeat },
      ...(partitions !== undefined && { partitions: { ...partitions, anonymous: 0 } }),
    };
    const driver = new ClientDriver(cluster, this.history, random.fork());
    const context = new TopicContext(topics, { cluster, plan, driver, random: random.fork() });
    this.#random = random;
    this.#context = context;
    this.#subscriberOperator = new SubscriberOperator(context, this.#newClient());
    this.#topicOperator = new TopicOperator(context, this.#newClient());
    const length = topics.publishers;
    this.#publishers = Array.from({ length }, () => new Publisher(context, this.#newClient()));
    this.#consumers = queuesOf(topics).map(
      (each) => new Consumer(context, this.#newClient(), each),
    );
  }

  /** Creates the queues, and the topics unless the cluster has to migrate first. */
  createQueues(): void {
    this.#complete((done) => this.#subscriberOperator.setUp(done));
    if (this.#canHaveTopics) this.#complete((done) => this.#topicOperator.setUp(done));
  }

  start(): void {
    this.#context.isSending = true;
    this.#context.isWellBehaved = false;
    this.#startWhenMigrated();
  }

  stopSending(): void {
    this.#context.isSending = false;
  }

  /** See `WorkloadContext.suspend`. */
  suspend(): () => void {
    return this.#context.suspend();
  }

  drain(): void {
    const context = this.#context;
    const client = this.#newClient();
    context.isWellBehaved = true;
    if ((context.topics.rates.native ?? 0) > 0) this.#keepRepairing();
    context.later(LIFT_AFTER_MS, () => {
      for (const { name } of context.topics.subscribers) {
        const queue = context.findQueue(name);
        const limit = queue && context.catalogue.attributes(queue.id)?.jobs?.maxMessages;
        if (queue === undefined || (limit ?? 0) === 0) continue;
        const request = setRequest(queue, { jobs: { maxMessages: 0 } }, client.ids.next());
        context.call(client, request, () => undefined);
      }
    });
  }

  /** True when no publisher or operator is waiting for a response. */
  get quiet(): boolean {
    return this.#context.busy === 0;
  }

  get acknowledged(): number {
    return this.#publishers.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
  }

  get tombstones(): number {
    return this.#consumers.reduce((sum, { tombstones }) => sum + tombstones, 0);
  }

  /** Whether the machine's group has no copy, no message in a subscribed queue and no draining subscription. */
  isEmpty(machine: QueueMachine): boolean {
    return pendingIn(machine).length === 0;
  }

  /** Returns the sealed partitions of topics and subscribed queues that short drain windows must eventually retire. */
  unretired(machine: QueueMachine): Partition[] {
    if (this.#context.plan.partitions?.drainWindows === undefined) return [];
    const { remoteQueues } = machine;
    return [...remoteQueues.draining.values()].filter(({ queueId }) => {
      const parent = remoteQueues.parentOf(queueId) ?? queueId;
      if (this.#context.keptForBatchKeys.has(parent)) return false;
      const name = machine.catalogueEntry(parent)?.name ?? "";
      return isTopicName(name) || name.startsWith(SUBSCRIBER_PREFIX);
    });
  }

  /** Describes the remaining work, for the report of a liveness violation. */
  describePending(): string {
    const { cluster, catalogue } = this.#context;
    const inGroups = cluster.activeGroups.flatMap((group) => {
      const machine = cluster.leadingReplica(group)?.machine;
      return machine === undefined
        ? []
        : pendingIn(machine).map((what) => `group ${group} ${what}`);
    });
    const partitions = this.unretired(catalogue).map(
      ({ queueId, stage }) => `partition ${queueId} is still ${stage}`,
    );
    return [`topic clients idle: ${this.quiet}`, ...inGroups, ...partitions].join(", ");
  }

  /** A cluster that starts from old data must first migrate, and then may have to found its data groups. */
  get #canHaveTopics(): boolean {
    return !this.#context.writesOldData && this.#context.cluster.activeGroups.length > 1;
  }

  /** Kept copies wait until an operator repairs their queue or discards them. */
  #keepRepairing(): void {
    const context = this.#context;
    context.later(REPAIR_EVERY_MS, () => {
      const repairs = blockedLanes(context.cluster, context.catalogue).map((lane): Action => {
        const planned = context.topics.subscribers.find(({ name }) => name === lane.queue);
        if (lane.isDeadLetter || planned === undefined)
          return this.#topicOperator.discard(lane.topic, lane.subscription, lane.holder);
        return (next) => this.#subscriberOperator.repair(planned, next);
      });
      inSequence(repairs, () => this.#keepRepairing());
    });
  }

  #startWhenMigrated(): void {
    if (!this.#context.isSending) return;
    if (!this.#canHaveTopics) {
      this.#context.later(MIGRATION_POLL_MS, () => this.#startWhenMigrated());
      return;
    }
    const operators = [this.#topicOperator, this.#subscriberOperator];
    for (const client of [...operators, ...this.#publishers, ...this.#consumers]) client.run();
  }

  #complete(action: Action): void {
    let isDone = false;
    action(() => {
      isDone = true;
    });
    const { world } = this.#context.cluster;
    assert(
      world.runUntil(() => isDone, CREATION_LIMIT_MS),
      "the topic workload was not set up within the time limit",
    );
  }

  #newClient(): Client {
    this.#clients += 1;
    const random = this.#random.fork();
    return { number: this.#clients, ids: new RequestIds(random.nextU32()), random };
  }
}

function pendingIn(machine: QueueMachine): string[] {
  const queues = machine.queueIds().flatMap((id) => machine.describe(id) ?? []);
  const used = queues.filter(
    ({ name, available, inFlight, delayed }) =>
      name.startsWith(SUBSCRIBER_PREFIX) && available + inFlight + delayed > 0,
  );
  return [
    ...(machine.transfers.isIdle ? [] : ["has messages in an outbox"]),
    ...used.map(({ name }) => `has messages in ${name}`),
    ...machine.subscriptions.drainingTopics().map(({ entry }) => `still drains ${entry.name}`),
  ];
}

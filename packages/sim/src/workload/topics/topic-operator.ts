/** A simulated client that creates the topics and their subscriptions, and then keeps changing them. */
import type { ByteWriter } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeDeleteTopic,
  encodeDiscardCopies,
  encodePutSubscription,
  encodeRemoveSubscription,
  firstLevelWith,
  type QueueId,
  type RequestId,
  type Subscription,
  type SubscriptionSettings,
  storedTopicName,
  type TopicEntry,
} from "@kqueuey/queue";
import { CATEGORIES } from "../../cluster/topic-ports.ts";
import { createStep, reserveStep } from "../admin-requests.ts";
import { commandOf, type Request } from "../commands.ts";
import type { Client } from "../context.ts";
import { repartition } from "./subscriber-operator.ts";
import { type Action, inSequence, type TopicContext } from "./topic-context.ts";
import {
  LIMITS_ATTRIBUTE,
  SUBSCRIBER_PREFIX,
  type SubscriberPlan,
  type TopicChange,
  type TopicPlan,
} from "./topic-plan.ts";

/** A topic or one of its partitions. */
type Holder = Pick<TopicEntry["entry"], "queueId" | "group">;

/** A dead-letter queue that never exists. */
const MISSING_QUEUE = `${SUBSCRIBER_PREFIX}missing`;
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;

/** Makes one change at a time until the workload stops sending. */
export class TopicOperator {
  readonly #context: TopicContext;
  readonly #client: Client;

  constructor(context: TopicContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  /** Creates all topics, and subscribes every queue to each. */
  setUp(done: () => void): void {
    inSequence(
      this.#context.topics.topics.map((planned) => (next) => this.#create(planned, next)),
      done,
    );
  }

  run(): void {
    this.#context.keepActing(this.#client, (done) => this.#act(done));
  }

  /** Discards all waiting copies of a subscription in one partition of its topic. */
  discard(topic: TopicEntry, subscription: Subscription, holder: Holder): Action {
    return (next) =>
      this.#context.call(this.#client, this.#discard(topic, subscription, holder), next);
  }

  #act(done: () => void): void {
    const context = this.#context;
    const { random } = this.#client;
    const { topics, topicChanges } = context.topics;
    const planned = random.pick(topics);
    const topic = context.catalogue.subscriptions.topic(planned.name);
    const create = (): void => this.#create({ ...planned, group: random.between(1, 3) }, done);
    if (topic === undefined) create();
    else if (topicChanges.length === 0) done();
    else {
      const change = random.pick(topicChanges);
      const next = change === "recreate-topic" ? create : done;
      context.call(this.#client, this.#requestFor(change, topic), next);
    }
  }

  #requestFor(change: TopicChange, topic: TopicEntry): Request {
    const subscriber = this.#client.random.pick(this.#context.topics.subscribers);
    const current = topic.subscriptions.find(({ queue }) => queue === subscriber.name);
    const { name, queueId: id, group } = topic.entry;
    if (current === undefined) return this.#put(topic, this.#drawSettings(subscriber));
    switch (change) {
      case "filter":
        return this.#put(topic, { ...current, filter: this.#drawFilter() }, current.version);
      case "dead-letter-queue": {
        const deadLetterQueue = this.#drawDeadLetterQueue(subscriber);
        return this.#put(topic, { ...current, deadLetterQueue }, current.version);
      }
      case "subscription":
        return this.#request(topic, (writer, target) =>
          encodeRemoveSubscription(writer, { subscription: current.id, ...target }),
        );
      case "recreate-topic":
        return this.#request(topic, encodeDeleteTopic);
      case "partition-topic":
        return repartition(this.#context, this.#client, { name, id, group });
      case "discard":
        return this.#discard(
          topic,
          current,
          this.#client.random.pick<Holder>(topic.entry.partitions ?? [topic.entry]),
        );
    }
  }

  #create({ name, group }: TopicPlan, done: () => void): void {
    const context = this.#context;
    const client = this.#client;
    const { isFifo, limits, subscribers } = context.topics;
    const created = {
      name: storedTopicName(name),
      attributes: { ...DEFAULT_ATTRIBUTES, fifo: isFifo ? FIFO : undefined },
      candidates: context.candidatesAt(group),
      extra: new Map([[LIMITS_ATTRIBUTE, `${limits.full},${limits.backlog}`]]),
    };
    const subscribe = (subscriber: SubscriberPlan): Action => {
      return (next) => {
        const topic = context.catalogue.subscriptions.topic(name);
        if (topic === undefined) next();
        else context.call(client, this.#put(topic, this.#drawSettings(subscriber)), next);
      };
    };
    context.call(client, reserveStep(created, client.ids.next()), ({ reply }) => {
      if (reply?.kind !== "outcome" || reply.outcome.kind !== "reserved") {
        done();
        return;
      }
      const { queueId: id, placement } = reply.outcome;
      context.call(client, createStep({ id, placement, ...created }, client.ids.next()), () =>
        inSequence(subscribers.map(subscribe), done),
      );
    });
  }

  #put(topic: TopicEntry, settings: SubscriptionSettings, expectedVersion = 0): Request {
    return this.#request(topic, (writer, target) =>
      encodePutSubscription(writer, { expectedVersion, settings, ...target }),
    );
  }

  #discard(
    topic: TopicEntry,
    { id: subscription }: Subscription,
    { queueId, group }: Holder,
  ): Request {
    const before = Number.MAX_SAFE_INTEGER;
    const { operation, request } = this.#request(topic, (writer, { requestId }) =>
      encodeDiscardCopies(writer, { requestId, queueId, subscription, before }),
    );
    return { operation, request, group };
  }

  #request(
    { entry }: TopicEntry,
    encode: (writer: ByteWriter, target: { requestId: RequestId; queueId: QueueId }) => void,
  ): Request {
    const { id: requestId, key } = this.#client.ids.next();
    return {
      operation: { kind: "set", queue: entry.name, attributes: {} },
      request: commandOf((writer) => encode(writer, { requestId, queueId: entry.queueId })),
      requestKey: key,
    };
  }

  #drawSettings(subscriber: SubscriberPlan): SubscriptionSettings {
    const { random } = this.#client;
    const hasPolicies = this.#context.topics.queueChanges.includes("policy");
    return {
      queue: subscriber.name,
      filter: this.#drawFilter(),
      filterScope: "body",
      isRaw: random.chance(2, 3),
      deadLetterQueue: this.#drawDeadLetterQueue(subscriber),
      isQueueTrusted: !hasPolicies || random.chance(3, 4),
      isDeadLetterTrusted: !hasPolicies || random.chance(3, 4),
      createdBy: "sim",
      extra: new Map(),
      copyPolicy: this.#drawCopyPolicy(),
    };
  }

  /** A few native subscriptions have no policy, like those from before feature level 10. */
  #drawCopyPolicy(): SubscriptionSettings["copyPolicy"] {
    const { random } = this.#client;
    const { topics, catalogue } = this.#context;
    const { native = 0 } = topics.rates;
    if (native === 0 || !random.chance(native, 10_000)) return "drop";
    const canKeep = catalogue.level >= firstLevelWith("keepsCopies");
    return canKeep && random.chance(9, 10) ? "keep" : undefined;
  }

  #drawFilter(): string {
    const { random } = this.#client;
    if (!random.chance(this.#context.topics.rates.filter, 10_000)) return "";
    return random.pick(CATEGORIES) + random.pick(CATEGORIES);
  }

  /** A dead-letter queue has the type of the subscribed queue. */
  #drawDeadLetterQueue(subscriber: SubscriberPlan): string {
    const { random } = this.#client;
    const { rates, subscribers } = this.#context.topics;
    if (!random.chance(rates.deadLetter, 10_000)) return "";
    const others = subscribers.filter(
      (each) => each !== subscriber && each.isFifo === subscriber.isFifo,
    );
    return others.length === 0 || random.chance(1, 5) ? MISSING_QUEUE : random.pick(others).name;
  }
}

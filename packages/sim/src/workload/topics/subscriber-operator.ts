/** A simulated client that creates the subscribed queues, and then deletes, recreates, purges and changes them. */
import { DEFAULT_ATTRIBUTES, isManagedQueue, type QueueAttributes } from "@kqueuey/queue";
import { POLICY_ATTRIBUTE } from "../../cluster/topic-ports.ts";
import {
  deleteSteps,
  partitionRequest,
  purgeRequest,
  replaceTextRequest,
} from "../admin-requests.ts";
import type { KnownQueue, Request } from "../commands.ts";
import type { Client } from "../context.ts";
import { createQueue } from "../create-queue.ts";
import { type Action, inSequence, type TopicContext } from "./topic-context.ts";
import {
  type QueueChange,
  queuesOf,
  SMALL_MESSAGE_BYTES_MAX,
  type SubscriberPlan,
} from "./topic-plan.ts";

const VISIBILITY_TIMEOUT_MS = 500;

/** Changes one queue at a time until the workload stops sending. */
export class SubscriberOperator {
  readonly #context: TopicContext;
  readonly #client: Client;

  constructor(context: TopicContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  /** Creates all queues. */
  setUp(done: () => void): void {
    const subscribers = queuesOf(this.#context.topics);
    inSequence(
      subscribers.map((planned) => (next) => this.#create(planned, planned.group, next)),
      done,
    );
  }

  run(): void {
    if (this.#context.topics.queueChanges.length === 0) return;
    this.#context.keepActing(this.#client, (done) => this.#act(done));
  }

  /** Creates a subscribed queue if it is missing, and lets it accept the copies of every subscription. */
  repair(planned: SubscriberPlan, done: () => void): void {
    const context = this.#context;
    const queue = context.findQueue(planned.name);
    const from = queue && context.catalogue.extraAttribute(queue.id, POLICY_ATTRIBUTE);
    const change = { name: POLICY_ATTRIBUTE, from, to: "allow" };
    if (queue === undefined) this.#create(planned, planned.group, done);
    else if (from === change.to) done();
    else
      context.call(this.#client, replaceTextRequest(queue, change, this.#client.ids.next()), done);
  }

  #act(done: () => void): void {
    const context = this.#context;
    const { random } = this.#client;
    const { queueChanges } = context.topics;
    const subscribers = queuesOf(context.topics);
    const missing = subscribers.find(({ name }) => context.findQueue(name) === undefined);
    const planned = missing ?? random.pick(subscribers);
    const queue = context.findQueue(planned.name);
    if (queue === undefined) {
      this.#create(planned, random.between(0, 3), done);
      return;
    }
    const calls = this.#requestsFor(random.pick(queueChanges), queue).map(
      (request): Action =>
        (next) =>
          context.call(this.#client, request, next),
    );
    inSequence(calls, done);
  }

  #requestsFor(change: QueueChange, queue: KnownQueue): Request[] {
    const context = this.#context;
    const { random, ids } = this.#client;
    switch (change) {
      case "policy": {
        const from = context.catalogue.extraAttribute(queue.id, POLICY_ATTRIBUTE);
        const to = from === "deny" ? "allow" : random.pick(["allow", "deny", "neither"]);
        return [replaceTextRequest(queue, { name: POLICY_ATTRIBUTE, from, to }, ids.next())];
      }
      case "recreate-queue":
        return deleteSteps(queue, () => ids.next());
      case "purge":
        return [purgeRequest(queue, ids.next(), undefined)];
      case "partition-queue":
        return [repartition(context, this.#client, queue)];
    }
  }

  #create(planned: SubscriberPlan, position: number, done: () => void): void {
    const context = this.#context;
    // Old data has no managed queues.
    if (context.writesOldData && isManagedQueue(planned.name)) {
      done();
      return;
    }
    const attributes = attributesOf(planned, context.writesOldData);
    const queue = { name: planned.name, attributes, candidates: context.candidatesAt(position) };
    createQueue({ submit: context.call.bind(context) }, this.#client, queue, done);
  }
}

/** Builds a request that gives a queue or a topic between one and three partitions. */
export function repartition(
  context: TopicContext,
  { random, ids }: Client,
  queue: KnownQueue,
): Request {
  const change = {
    count: random.between(1, 3),
    candidates: context.drawPartitionCandidates(),
    narrowsDeduplication: true,
    isByGroup: false,
  };
  return partitionRequest(queue, change, ids.next());
}

/** A queue that is created before the migration has no maximum length. */
function attributesOf(planned: SubscriberPlan, isOldData: boolean): QueueAttributes {
  const { isFifo, isSmall, delayMs, maxMessages } = planned;
  return {
    ...DEFAULT_ATTRIBUTES,
    visibilityTimeoutMs: VISIBILITY_TIMEOUT_MS,
    delayMs,
    ...(isSmall && { maximumMessageBytes: SMALL_MESSAGE_BYTES_MAX }),
    ...(isFifo && { fifo: { deduplicationScope: "queue", contentBasedDeduplication: false } }),
    ...(maxMessages > 0 && !isOldData && { jobs: { maxMessages } }),
  };
}

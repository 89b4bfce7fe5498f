/**
 * The steps that create the missing queues, schedules, topics and subscriptions of a declared file. A starting node and
 * the test cluster run the same steps. No step changes a setting of anything that exists.
 */

import { type ErrorCode, FIFO_DEFAULTS, isFifoQueueName, KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";
import {
  checkIsNotOwnSource,
  checkSubscriptionTarget,
} from "../broker/dead-letters/dead-letter-sources.ts";
import type { Declarations, DeclaredQueue } from "./declarations.ts";
import { type DeclaredSchedule, scheduleInputOf } from "./declared-schedule.ts";
import type { DeclaredSubscription, DeclaredTopic } from "./declared-topic.ts";

/** The broker that the steps call, and the context of their calls. */
export interface CreationDeps {
  readonly broker: Pick<
    Broker,
    | "listQueues"
    | "createQueue"
    | "listSchedules"
    | "putSchedule"
    | "createTopic"
    | "listTopics"
    | "describeQueue"
    | "describeSubscription"
    | "changeSubscription"
    | "subscribe"
  >;
  readonly context: CallContext;
}

/** The creation of one queue, schedule, topic or subscription. */
export interface Step {
  /** Names it in the log output. */
  readonly fields: Readonly<
    Partial<Record<"queue" | "schedule" | "topic" | "subscription" | "at", string>>
  >;
  /** Resolves with whether it had to be created. */
  run(): Promise<boolean>;
}

/**
 * Groups the steps so that each depends only on earlier groups: dead-letter queues, their sources, topics, and then
 * schedules and subscriptions.
 */
export function creationWaves(
  { file, queues, topics }: Declarations,
  deps: CreationDeps,
): readonly (readonly Step[])[] {
  const depths = new Map<string, number>();
  const waves: Step[][] = [];
  for (const queue of queues) {
    const depth = (depths.get(queue.attributes.deadLetter?.queue ?? "") ?? -1) + 1;
    depths.set(queue.name, depth);
    const fields = { queue: queue.name, at: `${file}:${queue.line}` };
    waves[depth] ??= [];
    waves[depth].push({ fields, run: () => createQueue(deps, queue) });
  }
  const ofSchedules = queues.flatMap(({ name: queue, schedules }) =>
    schedules.map((schedule) => ({
      fields: { queue, schedule: schedule.name, at: `${file}:${schedule.line}` },
      run: () => createSchedule(deps, queue, schedule),
    })),
  );
  const ofTopics = topics.map((topic) => ({
    fields: { topic: topic.name, at: `${file}:${topic.line}` },
    run: () => createTopic(deps, topic),
  }));
  const ofSubscriptions = topics.flatMap(({ name: topic, subscriptions }) =>
    subscriptions.map((subscription) => ({
      fields: { topic, subscription: subscription.queue, at: `${file}:${subscription.line}` },
      run: () => subscribe(deps, topic, subscription),
    })),
  );
  return [...waves, ofTopics, [...ofSchedules, ...ofSubscriptions]];
}

async function createQueue(
  { broker, context }: CreationDeps,
  { name, attributes: declared }: DeclaredQueue,
): Promise<boolean> {
  // A listing asks only group 0, and writes nothing. A name sorts before all others that start with it.
  const [first] = await broker.listQueues(context, { prefix: name, after: "", limit: 1 });
  if (first === name) return false;
  await checkIsNotOwnSource(broker, context, name, declared);
  const attributes = isFifoQueueName(name) ? { fifo: FIFO_DEFAULTS, ...declared } : declared;
  const options = { attributes, extra: {}, tags: {}, isNative: true };
  return wasCreated(broker.createQueue(context, name, options), "QUEUE_EXISTS");
}

async function createTopic(
  { broker, context }: CreationDeps,
  { name, attributes }: DeclaredTopic,
): Promise<boolean> {
  const [first] = await broker.listTopics(context, {
    prefix: name,
    after: "",
    limit: 1,
    withStats: false,
  });
  if (first?.name === name) return false;
  return wasCreated(broker.createTopic(context, name, attributes), "TOPIC_EXISTS");
}

async function subscribe(
  { broker, context }: CreationDeps,
  topic: string,
  { queue, settings }: DeclaredSubscription,
): Promise<boolean> {
  // Even with equal settings, subscribing again would give a client's subscription the node's right to the queue.
  try {
    const { keepsCopies } = await broker.describeSubscription(context, topic, { queue });
    if (!keepsCopies) await broker.changeSubscription(context, topic, { queue, renews: true });
    return false;
  } catch (error) {
    if (!KQueueyError.is(error) || error.code !== "SUBSCRIPTION_NOT_FOUND") throw error;
  }
  checkSubscriptionTarget(queue, settings.deadLetterQueue);
  const { envelope, ...others } = settings;
  const options = { queue, ifDifferent: "fail", isRaw: !envelope, ...others } as const;
  return wasCreated(broker.subscribe(context, topic, options), "SUBSCRIPTION_EXISTS");
}

async function createSchedule(
  { broker, context }: CreationDeps,
  queue: string,
  { name, definition }: DeclaredSchedule,
): Promise<boolean> {
  // Unlike a put, a listing does not depend on the queue's own Raft group.
  const { schedules } = await broker.listSchedules(context, queue, { name });
  if (schedules.length > 0) return false;
  const put = { name, definition: scheduleInputOf(definition), onlyIfMissing: true };
  const { outcome } = await broker.putSchedule(context, queue, put);
  return outcome === "created";
}

/** `conflict` is the error which says that another node or a client has created it with other settings. */
async function wasCreated(
  call: Promise<{ readonly created: boolean }>,
  conflict: ErrorCode,
): Promise<boolean> {
  try {
    return (await call).created;
  } catch (error) {
    if (KQueueyError.is(error) && error.code === conflict) return false;
    throw error;
  }
}

/**
 * The native API's rules that keep a queue's attempts in force. A queue loses its dead-letter policy together with its
 * dead-letter queue, and never runs out of attempts if it is its own. The SQS API permits both, as Amazon SQS does.
 */
import { KQueueyError, managedQueueNameOf, ownerOfManagedQueue } from "@kqueuey/contract";
import type { QueueMachine } from "@kqueuey/queue";
import {
  type Broker,
  type CallContext,
  OMIT_COUNTS,
  type QueueAttributeChanges,
} from "../broker.ts";
import { ignoreNotFound } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";

type DeleteOptions = NonNullable<Parameters<Broker["deleteQueue"]>[2]>;

/** How many sources an error names. */
const NAMED_SOURCES_MAX = 10;

/** Throws UNSAFE if another queue or a subscription sends its dead letters to this queue or to its managed queue. */
export async function checkHasNoSources(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
  { seesQueue = () => true, seesTopic = () => true }: DeleteOptions,
): Promise<void> {
  const machine = await new TopicCatalogue(calls).current(context);
  if (machine.findQueue(queue)?.state !== "active") return;
  // An earlier attempt of the call has deleted a former queue of this name.
  if (calls.ids.tookEffect(context, "mark", queue)) return;
  const queues = sourceQueuesOf(machine, queue);
  // Anyone may name a queue in an untrusted subscription, which must not prevent its owner from deleting it.
  const subscriptions = [queue, managedQueueNameOf(queue)]
    .flatMap((name) => machine.subscriptions.ofDeadLetterQueue(name))
    .filter((each) => each.queue !== queue && each.isDeadLetterTrusted);
  if (queues.length + subscriptions.length === 0) return;
  const visible = [
    ...queues.filter((name) => seesQueue(name)).map((name) => `queue ${name}`),
    ...subscriptions.flatMap((each) => {
      const topic = machine.subscriptions.topicById(each.topicId)?.name ?? "";
      return seesTopic(topic) ? `the subscription of ${each.queue} to topic ${topic}` : [];
    }),
  ].slice(0, NAMED_SOURCES_MAX);
  const others = queues.length + subscriptions.length - visible.length;
  const rest = others === 0 ? [] : [`${others} other ${others === 1 ? "source" : "sources"}`];
  const text = `queue ${queue} was not deleted, because it gets the dead letters of ${[...visible, ...rest].join(", ")}: give each source another dead-letter queue, or remove it first`;
  throw new KQueueyError("UNSAFE", text);
}

/** Returns the sorted names of the other queues whose policy names this one. A managed queue has its own rule. */
export function sourceQueuesOf(machine: QueueMachine, queue: string): readonly string[] {
  const target = machine.findQueue(queue)?.queueId;
  if (target === undefined || ownerOfManagedQueue(queue) !== undefined) return [];
  const remote = machine.remoteQueues.deadLetterSources.get(target) ?? [];
  const local = machine
    .queueIds()
    .filter((id) => machine.attributes(id)?.deadLetter?.queueId === target);
  return [...new Set([...remote, ...local])]
    .flatMap((id) => machine.catalogueEntry(id) ?? [])
    .filter(({ name, state }) => name !== queue && state !== "deleting")
    .map(({ name }) => name)
    .sort();
}

/** Throws INVALID_ATTRIBUTE if a queue would become its own dead-letter queue. A call may repeat a stored policy. */
export async function checkIsNotOwnSource(
  broker: Pick<Broker, "describeQueue">,
  context: CallContext,
  queue: string,
  { deadLetter }: QueueAttributeChanges,
): Promise<void> {
  if (deadLetter?.queue !== queue) return;
  const stored = await broker.describeQueue(context, queue, OMIT_COUNTS).catch(ignoreNotFound);
  if (stored?.attributes.deadLetter?.queue === queue) return;
  const text = `queue ${queue} cannot be its own dead-letter queue, because its attempts would never end: set only attempts, or name another queue`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "deadLetter" } });
}

/**
 * Throws INVALID_ARGUMENT if a subscription's dead-letter queue is the subscribed queue, or the managed queue of
 * another queue. An action on that other queue's dead letters covers everything in its managed queue.
 */
export function checkSubscriptionTarget(queue: string, deadLetterQueue = ""): void {
  if (deadLetterQueue === queue) {
    const text = `queue ${queue} cannot be the dead-letter queue of its own subscription: omit the dead-letter queue, or name another`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const owner = ownerOfManagedQueue(deadLetterQueue) ?? queue;
  if (owner === queue) return;
  const text = `${deadLetterQueue} holds only the dead letters of queue ${owner}: omit the dead-letter queue, or name another`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

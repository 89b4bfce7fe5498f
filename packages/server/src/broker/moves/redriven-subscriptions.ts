/** Finds the queues to which a move task returns the copies that subscriptions could not deliver. */
import { KQueueyError, ownerOfManagedQueue } from "@kqueuey/contract";
import { REDRIVEN_SUBSCRIPTIONS_MAX, type StartMoveCommand } from "@kqueuey/queue";
import type { Broker, CallContext } from "../broker.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";

/** Resolves the subscriptions that dead-letter to `queue`. It leaves out those whose queue is missing or forbidden. */
export async function findSubscribedQueues(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
  { destination, source, maySendTo, needsSubscription }: Parameters<Broker["startMoveTask"]>[2],
): Promise<StartMoveCommand["subscribedQueues"]> {
  const ignoresSources = destination !== undefined && source === undefined;
  if (ignoresSources && needsSubscription !== true) return undefined;
  const machine = await new TopicCatalogue(calls).current(context);
  const subscriptions = machine.subscriptions.ofDeadLetterQueue(queue);
  // This is the message of Amazon SQS, whose API is the only one with this rule.
  if (needsSubscription === true && subscriptions.length === 0)
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      "Source queue must be configured as a Dead Letter Queue.",
    );
  if (ignoresSources) return undefined;
  // A copy that has reached a managed queue below feature level 10 has no source, and records only its subscription.
  const owner = ownerOfManagedQueue(queue);
  const ofOwner = owner === undefined ? [] : machine.subscriptions.ofQueue(owner);
  const candidates = [
    ...subscriptions,
    ...ofOwner.slice(0, REDRIVEN_SUBSCRIPTIONS_MAX - subscriptions.length),
  ];
  const queues = new Map<number, number>();
  for (const { id, queue: name } of candidates) {
    const entry = machine.findQueue(name);
    if (entry?.state !== "active" || (source ?? name) !== name) continue;
    if (destination !== undefined || (maySendTo?.(name) ?? true)) queues.set(id, entry.queueId);
  }
  if (queues.size > REDRIVEN_SUBSCRIPTIONS_MAX) {
    const text = `queue ${queue} is the dead-letter queue of more than ${REDRIVEN_SUBSCRIPTIONS_MAX} subscriptions: move all its messages to one destination instead`;
    throw new KQueueyError("LIMIT_REACHED", text);
  }
  return queues.size === 0 ? undefined : queues;
}

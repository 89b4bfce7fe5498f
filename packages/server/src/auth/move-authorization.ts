/**
 * Authorizes what dead-letter queues and move tasks do to queues other than through the call itself: they read and
 * delete messages in one queue and write them to another. The checks run when the move is configured or started,
 * because the state machine, which moves the messages later, knows no callers.
 */
import { KQueueyError } from "@kqueuey/contract";
import { type Broker, type CallContext, OMIT_COUNTS } from "../broker/broker.ts";
import type { Authorizer } from "./authorizer.ts";
import { scanQueueNames } from "./queue-scan.ts";

/**
 * Authorizes making `queue` a dead-letter queue or the destination of a move task. Either the right `send` or the right
 * `manage` on `queue` is enough, because a queue's manager decides what goes into it. A Deny of sends overrides both.
 */
export function authorizeTarget(
  authorizer: Authorizer,
  context: CallContext,
  queue: string,
): KQueueyError | undefined {
  const rejection = authorizer.authorize(context, "send", queue);
  if (rejection === undefined) return undefined;
  const isManager = authorizer.authorize(context, "setQueueAttributes", queue) === undefined;
  return isManager ? authorizer.findDenial(context, "send", queue) : rejection;
}

/**
 * Authorizes taking the messages out of `queue`. A caller that chooses the destination can read them there, so it must
 * manage `queue` or be allowed to receive and delete. In every case, no Deny of these two actions may apply.
 */
export function authorizeSource(
  authorizer: Authorizer,
  context: CallContext,
  { queue, destination }: { readonly queue: string; readonly destination: string | undefined },
): KQueueyError | undefined {
  const needsRights = destination !== undefined && !authorizer.manages(context, queue);
  const check = (call: keyof Broker): KQueueyError | undefined =>
    needsRights
      ? authorizer.authorize(context, call, queue)
      : authorizer.findDenial(context, call, queue);
  return check("receive") ?? check("tombstone");
}

/** Authorizes a redrive of `queue`: no queue that dead-letters to it may deny the caller's sends. */
export async function authorizeRedrive(
  { broker, authorizer }: { readonly broker: Broker; readonly authorizer: Authorizer },
  context: CallContext,
  queue: string,
): Promise<KQueueyError | undefined> {
  const sees = authorizer.visibilityFilter(context);
  if (sees === undefined) return undefined;
  for await (const names of scanQueueNames(broker, context)) {
    const denied = names.filter((name) => authorizer.findDenial(context, "send", name));
    const targets = await Promise.all(
      denied.map((name) => deadLetterQueueOf(broker, context, name)),
    );
    const origin = denied[targets.indexOf(queue)];
    if (origin === undefined) continue;
    const where = sees(origin) ? `queue ${origin}` : "a queue";
    const text = `The access key ${context.principal} is denied SendMessage by the policy of ${where} to which the messages of ${queue} would return.`;
    return new KQueueyError("ACCESS_DENIED", text, { details: { right: "send" } });
  }
  return undefined;
}

async function deadLetterQueueOf(
  broker: Broker,
  context: CallContext,
  queue: string,
): Promise<string | undefined> {
  try {
    return (await broker.describeQueue(context, queue, OMIT_COUNTS)).attributes.deadLetter?.queue;
  } catch (error) {
    if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return undefined;
    throw error;
  }
}

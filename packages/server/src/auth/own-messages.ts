/** Lets a producer that lacks the right `receive` await and cancel the messages that its own access key has sent. */
import { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";
import type { SenderCheck } from "../broker/job-api.ts";
import { type Authorizer, withCurrentPrincipal } from "./authorizer.ts";

/** Whether the caller may send to the queue, and the queue's policy does not deny it the call. */
export function mayActAsSender(
  authorizer: Authorizer,
  context: CallContext,
  call: keyof Broker,
  queue: string,
): boolean {
  const rejection =
    authorizer.findDenial(context, call, queue) ?? authorizer.authorize(context, "send", queue);
  return rejection === undefined;
}

/**
 * Returns the check that restricts a call to the caller's own messages, or undefined if the caller has the permission
 * for all messages. The check uses the rights as of when it runs, because they may change during a long poll.
 */
export function senderCheckFor(
  authorizer: Authorizer,
  context: CallContext,
  call: keyof Broker,
  queue: string,
): SenderCheck | undefined {
  const rejection = authorizer.authorize(context, call, queue);
  if (rejection === undefined) return undefined;
  return (sender) => {
    const current = withCurrentPrincipal(context);
    if (sender === current.principal && mayActAsSender(authorizer, current, call, queue)) return;
    authorizer.recordAudit(current, call, queue, rejection);
    const text = `${rejection.message} The right send covers only the messages that the key has sent. If a send was a duplicate, for example of a unique job, its message belongs to the key that sent it first.`;
    throw new KQueueyError(rejection.code, text, { details: rejection.details });
  };
}

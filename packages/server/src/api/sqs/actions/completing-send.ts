/** Sends the messages that have `kqueuey.completes`, which acknowledge a delivery in the same step. */
import { must } from "@kqueuey/base";
import type { NewMessage, SendResult } from "../../../broker/broker.ts";
import { AwsError } from "../../aws/aws-error.ts";
import type { SqsCall } from "../call.ts";
import {
  type CompletedDelivery,
  completedHandleOf,
  notCompletedError,
} from "../validation/job-options.ts";
import type { OutgoingMessage } from "../validation/outgoing-message.ts";
import type { BatchEntry } from "./batch.ts";

const REASONS = {
  gone: "The message of this receipt handle has already been deleted.",
  stale: "The receipt handle has expired.",
} as const;

/** Acknowledges the delivery and sends all the messages to `queue`, or does nothing and throws. */
export async function sendCompleting(
  { call, queue }: { readonly call: SqsCall; readonly queue: string },
  delivery: CompletedDelivery,
  messages: readonly NewMessage[],
): Promise<readonly SendResult[]> {
  const { outcome, messageIds } = await call.broker.complete(call.context, delivery.queue, {
    receiptHandle: delivery.receiptHandle,
    messages: messages.map((message) => ({ queue, message })),
  });
  if (outcome !== "effective") throw notCompletedError(delivery, REASONS[outcome]);
  // A follow-up message may still be on its way to another Raft group, so it has no position in its queue yet.
  return messageIds.map((messageId) => ({ ok: true, messageId, sequence: 0 }));
}

/**
 * Fails the valid entries that complete the same delivery as an invalid entry. Otherwise the delivery would be
 * acknowledged without one of its follow-up messages, and the worker could not repeat it.
 */
export function failPartialCompletions(
  entries: readonly BatchEntry[],
  items: readonly (OutgoingMessage | AwsError)[],
): readonly (OutgoingMessage | AwsError)[] {
  const failed = new Set<string | undefined>();
  items.forEach((item, at) => {
    if (!(item instanceof AwsError)) return;
    failed.add(completedHandleOf(must(entries[at], "every item has an entry").input));
  });
  return items.map((item) => {
    const delivery = item instanceof AwsError ? undefined : item.completes;
    if (delivery === undefined || !failed.has(delivery.receiptHandle)) return item;
    return notCompletedError(delivery, "Another entry with this receipt handle is invalid.");
  });
}

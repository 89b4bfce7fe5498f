/** Sends a batch that has parents or children. */
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { CallContext } from "../call-context.ts";
import { mayBeRetry } from "../calls/command-outcomes.ts";
import { throwAsPartial } from "../calls/engine-call.ts";
import { findMessage, parseMessageId, type QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { NewMessage, SendResult } from "../new-message.ts";
import { readResultView } from "../results/results.ts";
import type { Sender } from "../send/sender.ts";
import { ParentLookups } from "./parent-lookups.ts";

/** Resolves the parents of the children, stores the messages, and refuses each parent that conflicts with its key. */
export async function sendWithFanIn(
  { calls, sender }: { readonly calls: QueueCalls; readonly sender: Sender },
  context: CallContext,
  queue: string,
  given: readonly NewMessage[],
): Promise<readonly SendResult[]> {
  const parents = new ParentLookups(calls, context);
  const messages = await Promise.all(given.map((each) => parents.prepare(queue, each, false)));
  const results = await sender.send(context, queue, messages);
  const checked = results.map(async (result, at): Promise<SendResult> => {
    const message = must(messages[at], "a message for each result");
    const isKeyedParent =
      message.job?.children !== undefined && message.deduplicationId !== undefined;
    // A retry does not always report its duplicates.
    if (!isKeyedParent || !result.ok || !(result.duplicate === true || mayBeRetry(context)))
      return result;
    const conflict = await calls.onQueue(context, queue, (location) =>
      describeConflict(calls, { context, queue, location }, message, result.messageId),
    );
    if (conflict === undefined) return result;
    const text = `the key of the parent belongs to message ${result.messageId}, which ${conflict}: repeat the original send, or use another key`;
    return { ok: false, error: new KQueueyError("INVALID_ARGUMENT", text) };
  });
  return Promise.all(checked).catch(throwAsPartial);
}

/** Returns how the stored message with a parent's key differs from that parent, as far as the queue still knows. */
async function describeConflict(
  calls: QueueCalls,
  call: QueueCall,
  { job, place }: NewMessage,
  messageId: string,
): Promise<string | undefined> {
  const id = parseMessageId(messageId);
  const { status, children } = await readResultView(calls, call, id);
  if (children === undefined)
    return status === "waiting" || status === "running" ? "is not a parent" : undefined;
  if (children.total !== job?.children)
    return `has ${children.total} children instead of ${job?.children}`;
  if (place === undefined) return undefined;
  const stored = (await findMessage(calls, call, id)).response.message?.view.job;
  return stored === undefined || stored.hasPlace === true ? undefined : "was not sent as a child";
}

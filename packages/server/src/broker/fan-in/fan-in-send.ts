/** Sends a batch that has parents or children. */
import { must } from "@kqueuey/base";
import { KQueueyError, NO_MESSAGE_ID } from "@kqueuey/contract";
import { messageId, messageIdBytes, nestedMarkOf, parentMarkOf, sequence } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { mayBeRetry } from "../calls/command-outcomes.ts";
import { throwAsPartial } from "../calls/engine-call.ts";
import { holdersOf } from "../calls/holders.ts";
import { parseMessageId, type QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { NewMessage, SendResult } from "../new-message.ts";
import { readResultView } from "../results/results.ts";
import type { Sender } from "../send/sender.ts";
import { sendRepairing } from "./child-repairs.ts";
import { ParentLookups } from "./parent-lookups.ts";
import { waitingParentOf } from "./waiting-parent.ts";

const OTHER_PLACE = "was not sent as this child";

/** Resolves the parents of the children, stores the messages, and refuses each parent that conflicts with its key. */
export async function sendWithFanIn(
  { calls, sender }: { readonly calls: QueueCalls; readonly sender: Pick<Sender, "send"> },
  context: CallContext,
  queue: string,
  given: readonly NewMessage[],
): Promise<readonly SendResult[]> {
  const parents = new ParentLookups(calls, context);
  const messages = await Promise.all(given.map((each) => parents.prepare(queue, each, false)));
  const results = await sendRepairing({ calls, sender, parents, context, queue }, messages);
  const checked = results.map(async (result, at): Promise<SendResult> => {
    const message = must(messages[at], "a message for each result");
    const isKeyedParent =
      message.job?.children !== undefined && message.deduplicationId !== undefined;
    // A retry does not always report its duplicates.
    if (!isKeyedParent || !result.ok || !(result.duplicate === true || mayBeRetry(context)))
      return result;
    if (result.messageId === NO_MESSAGE_ID) return result;
    const conflict = await calls.onQueue(context, queue, (location) =>
      describeConflict(calls, { context, queue, location }, message, result),
    );
    if (conflict === undefined) return result;
    const advice =
      conflict === OTHER_PLACE
        ? "use another key, because a nested parent holds only the place with which it was first sent"
        : "repeat the original send with the same options, or use another key";
    const text = `the key of the parent belongs to message ${result.messageId}, which ${conflict}: ${advice}`;
    return { ok: false, error: message.refusal ?? new KQueueyError("INVALID_ARGUMENT", text) };
  });
  return Promise.all(checked).catch(throwAsPartial);
}

/** Returns how the message that has a parent's key was sent differently from that parent, if it was. */
async function describeConflict(
  calls: QueueCalls,
  call: QueueCall,
  { job }: NewMessage,
  sent: Extract<SendResult, { ok: true }>,
): Promise<string | undefined> {
  const { context, queue, location } = call;
  const total = must(job?.children, "the number of a parent's children");
  const stored = sequence(sent.sequence);
  const { bytes: secret } = calls.secret.get();
  const holder = holdersOf(location).find(
    ({ queueId }) => messageId(secret, queueId, stored) === sent.messageId,
  );
  if (holder === undefined) {
    // A parent has the id of the partition that has stored it, which this node may not know yet.
    await calls.confirmLocation(context, queue, location);
    return "was not sent to this queue as a parent";
  }
  const message = { queueId: holder.queueId, sequence: stored };
  const hasMark = (mark: Uint8Array): Promise<boolean> =>
    calls.isRecorded(context, holder.group, mark);
  const allowFailures = job?.allowFailures === true;
  if (!(await hasMark(parentMarkOf(message, total, allowFailures)))) {
    if (await hasMark(parentMarkOf(message, total, !allowFailures)))
      return allowFailures ? "does not allow failures" : "allows failures, unlike this send";
    const view = await readResultView(calls, call, parseMessageId(sent.messageId));
    if (view.children === undefined)
      return view.status === "waiting" || view.status === "running"
        ? "is not a parent"
        : `has ended, and was not a parent of ${total} children`;
    // The total of a released parent does not show how many of its places were added by claims.
    const sentTotal = waitingParentOf(view)?.sentTotal;
    if (sentTotal === undefined)
      return `has been released, and was not sent as a parent of ${total} children`;
    if (sentTotal !== total) return `was sent with ${sentTotal} children instead of ${total}`;
  }
  if (job?.parent === undefined) return undefined;
  const outerId = messageIdBytes(job.parent.id);
  const isSameChild =
    outerId !== undefined && (await hasMark(nestedMarkOf(message, outerId, job.parent.index ?? 0)));
  return isSameChild ? undefined : OTHER_PLACE;
}

/**
 * Applies `complete`, which acknowledges a message and sends its follow-up messages in one step. A follow-up for a
 * queue that this step cannot reach is stored in the outbox of the acknowledged message's queue, from where the courier
 * delivers it exactly once.
 */
import { type Completion, readComplete } from "../commands/job-commands.ts";
import { copyOptions } from "../commands/message-options.ts";
import { SETTLED, type StoredMessage } from "../commands/outcome.ts";
import type { Core } from "../core.ts";
import { queueId, sequence } from "../ids.ts";
import { OUTBOX_FOLLOW_UPS_MAX } from "../limits.ts";
import { type Call, finishJob, queueOf, reject, rejectAsFull } from "../operations/call.ts";
import { checkLease, hasLeaseEnded } from "../operations/settle.ts";
import { linkLast } from "../order/fifo.ts";
import { deleteMessage, detach } from "../pages/state-transitions.ts";
import { jobsOf, type QueueState } from "../queue.ts";
import { putOutbox } from "../transfer/outbox.ts";
import { PLAIN_JOB } from "./job.ts";
import { attachJob, type Located, locate, storeResult } from "./job-index.ts";
import { append, exceedsHardLimits, exceedsLength, storeMessage } from "./store-message.ts";

type FollowUp = Completion["messages"][number];

/** Applies `complete`. */
export function applyComplete(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const completion = readComplete(call.reader());
  const found = locate(queue, completion.sequence);
  const checked = found && checkLease(found.page, found.slot, completion.token);
  if (found === undefined || checked === SETTLED.gone) {
    finishJob(core, call, "gone");
    return;
  }
  const { page, slot } = found;
  // As with a tombstone, a FIFO queue does not accept the acknowledgement of an expired lease.
  if (checked !== SETTLED.ok || (queue.fifo !== undefined && hasLeaseEnded(core, page, slot))) {
    finishJob(core, call, "stale");
    return;
  }
  const { messages } = completion;
  if (rejectIfUnstorable(core, call, queue, messages)) return;
  core.touch(queue);
  core.touch(page);
  // In a FIFO queue, the messages in the outbox need the group of the acknowledged message to still exist.
  const shipped = messages.map((message) =>
    localTarget(core, message) === undefined ? addToOutbox(core, found, message) : undefined,
  );
  detach(core, page, slot);
  storeResult(core, found, "done", completion.result);
  deleteMessage(core, page, slot);
  const stored = messages.flatMap((message, i) => shipped[i] ?? storeLocally(core, message));
  finishJob(core, call, "completed", stored);
}

/** Returns the queue of a follow-up message if it is in this Raft group and has not been partitioned. */
function localTarget(core: Core, { target }: FollowUp): QueueState | undefined {
  const queue = core.queues.get(target);
  return queue?.sealedAtMs === undefined ? queue : undefined;
}

/** Rejects the command unless all of its messages can be stored, and returns whether it did. */
function rejectIfUnstorable(
  core: Core,
  call: Call,
  source: QueueState,
  messages: readonly FollowUp[],
): boolean {
  for (const target of new Set(messages.map((message) => localTarget(core, message)))) {
    const own = messages.filter((message) => localTarget(core, message) === target);
    const waiting = (source.jobs?.waitingFollowUps ?? 0) + own.length;
    if (target ? exceedsHardLimits(target, own) : waiting > OUTBOX_FOLLOW_UPS_MAX) {
      reject(core, call, "limit-reached");
      return true;
    }
    if (target === undefined) continue;
    if (own.some(({ isFifo }) => isFifo !== (target.fifo !== undefined))) {
      reject(core, call, "wrong-kind");
      return true;
    }
    if (exceedsLength(core, target, own, target === source ? 1 : 0)) {
      rejectAsFull(core, call, target, own.length);
      return true;
    }
  }
  return false;
}

function addToOutbox(core: Core, acknowledged: Located, message: FollowUp): StoredMessage {
  const { queue } = acknowledged.page;
  const { page, slot } = append(core, queue, message, 1);
  if (queue.fifo !== undefined) {
    page.setGroup(slot, acknowledged.page.group(acknowledged.slot));
    linkLast(core.pool, queue.fifo, page, slot);
  }
  putOutbox(core, { page, slot }, message.target, "follow-up");
  const followUp = { isFifo: message.isFifo, options: copyOptions(message.options) };
  attachJob(core, page, slot, { ...PLAIN_JOB, followUp });
  jobsOf(core, queue).followUps += 1;
  return { queueId: queue.id, sequence: sequence(page.firstSequence + slot) };
}

function storeLocally(core: Core, message: FollowUp): StoredMessage[] {
  const target = localTarget(core, message);
  if (target === undefined) return [];
  core.touch(target);
  const stored = storeMessage(core, target, message);
  return [{ queueId: queueId(message.target), sequence: sequence(stored) }];
}

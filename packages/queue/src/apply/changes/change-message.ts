/** Applies `changeMessage`, which cancels, reschedules or retries one message. */

import { type MessageChange, readChangeMessage } from "../../format/commands/job-commands.ts";
import type { JobResult, StoredMessage } from "../../format/commands/outcome.ts";
import { sequence as asSequence } from "../../format/ids.ts";
import { PLAIN_JOB } from "../../format/messages/job-record.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { isSuccessor } from "../../state/slots/slot-order.ts";
import { type Call, finishJob, queueOf, reject } from "../call.ts";
import { originFor } from "../dead-letters/dead-letter.ts";
import { releaseParent, waitingProgress } from "../fan-in/parents.ts";
import { outlivesRetention } from "../leases/retry.ts";
import { raiseLevelFor } from "../levels/raise-level.ts";
import { cancelLease } from "../messages/cancelled-lease.ts";
import { hasExpired, isAcknowledged, startTimeToLive } from "../messages/job-index.ts";
import { restartRetention } from "../messages/retention.ts";
import { hasSlotConflict, orderOf } from "../messages/slot-precedence.ts";
import { detach, putDue } from "../messages/state-transitions.ts";
import { canTakeFrom, moveAsNew } from "../moves/move.ts";
import { markDestination } from "../outbox/moved-jobs.ts";
import { putOutbox } from "../outbox/outbox.ts";
import { restartRetryWindow } from "../partitions/sealed.ts";
import { awaitsDelayChange, exemptFromDelayChanges } from "../queues/fifo-delay.ts";
import { cancelMessage } from "./cancel-message.ts";

/** Applies `changeMessage`. */
export function applyChangeMessage(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const wanted = readChangeMessage(call.reader());
  if (wanted.origin !== undefined || wanted.includesRunning)
    raiseLevelFor(core, "cancelsAnyMessage");
  const result = change(core, queue, wanted);
  const isSealed = queue.sealedAtMs !== undefined && core.rules.sealKeepsSlots;
  const hasLeft =
    typeof wanted.message === "string" && queue.jobs?.slots.has(wanted.message) !== true;
  if (result === "gone" && isSealed && hasLeft) reject(core, call, "moved");
  else finishJob(core, call, result, result === "retried" ? refusable(core, queue, wanted) : []);
}

/** Lists the position of a retried dead letter that is in the outbox, if its source may find its slot occupied. */
function refusable(core: Core, queue: QueueState, { message }: MessageChange): StoredMessage[] {
  if (!core.rules.hasUniqueSlots || typeof message === "string") return [];
  const found = locate(queue, message);
  if (found?.page.job(found.position)?.movedSlot === undefined) return [];
  return [{ queueId: queue.id, sequence: asSequence(message) }];
}

function change(core: Core, queue: QueueState, wanted: MessageChange): JobResult {
  const { action, message, origin, includesRunning } = wanted;
  const sequence = typeof message === "string" ? queue.jobs?.slots.get(message)?.at(-1) : message;
  const found = sequence === undefined ? undefined : locate(queue, sequence);
  const state = found?.page.state(found.position) ?? STATE.dead;
  if (found === undefined || state === STATE.dead) return "gone";
  if (isAcknowledged(found.page, found.position)) return "gone";
  const actual = origin && originFor(found.page, found.position);
  if (actual?.queue !== origin?.queue || actual?.sequence !== origin?.sequence) return "gone";
  if (state === STATE.leased && !includesRunning) return "in-flight";
  if (state === STATE.outbox) return "moving";
  core.touch(queue);
  restartRetryWindow(core, queue);
  core.chain.number(found.page.firstSequence + found.position);
  switch (action) {
    case "cancel":
      if (includesRunning) cancelRunning(core, found, message);
      cancelMessage(core, found);
      return "cancelled";
    case "reschedule":
      return reschedule(core, found, wanted);
    case "retry":
      return retry(core, found, wanted.destination);
  }
}

/** Cancels the named message, or the first message of the named slot, if it is in flight. */
function cancelRunning(core: Core, found: Located, named: MessageChange["message"]): void {
  const { queue } = found.page;
  const first =
    typeof named === "string" ? locate(queue, queue.jobs?.slots.get(named)?.[0] ?? 0) : found;
  if (first?.page.state(first.position) === STATE.leased) cancelLease(core, first);
}

function reschedule(
  core: Core,
  message: Located,
  { delayMs = 0, retainsFromDue, acceptsIncomplete }: MessageChange,
): JobResult {
  const { page, position } = message;
  const dueAt = core.now + delayMs;
  const progress = waitingProgress(page, position);
  if (progress !== undefined) {
    if (progress.isClosed) return "parent-closed";
    if (!acceptsIncomplete) return "waits-for-children";
    releaseParent(core, message, dueAt);
    return "rescheduled";
  }
  // Many messages can expire at once, and this one may be waiting for its turn to be removed.
  if (hasExpired(core, page, position) && !awaitsDelayChange(page, position)) return "gone";
  if (!retainsFromDue && dueAt > core.now && outlivesRetention(core, page, position, dueAt))
    return "too-late";
  core.touch(page);
  core.chain.number(dueAt);
  if (retainsFromDue) restartRetention(core, message, dueAt);
  if (isSuccessor(page, position)) {
    page.setJob(position, { ...(page.job(position) ?? PLAIN_JOB), dueAt });
    return "rescheduled";
  }
  detach(core, page, position);
  if (page.receivesHere(position) === 0) startTimeToLive(core, message, dueAt);
  putDue(core, page, position, dueAt);
  exemptFromDelayChanges(core, page, position);
  return "rescheduled";
}

/** Returns a dead letter to its source. Unlike a move task, it may exceed the source's maximum length. */
function retry(core: Core, message: Located, destination: number | undefined): JobResult {
  const { page, position } = message;
  const source = destination ?? page.sourceQueue(position);
  if (source === 0) return "not-dead-letter";
  // A message that was sent to this queue may still be waiting for its children or for its slot.
  const isHeld = waitingProgress(page, position) !== undefined || isSuccessor(page, position);
  if (isHeld && page.sourceQueue(position) === 0) return "not-dead-letter";
  const here = core.queues.get(source);
  const target = here?.sealedAtMs === undefined ? here : undefined;
  if (
    target === undefined
      ? core.deletedQueues.some((id) => id === source)
      : !canTakeFrom(target, page.queue)
  )
    return "source-gone";
  const changesQueue = source !== page.sourceQueue(position);
  const arrival = { job: page.job(position), order: orderOf(message), changesQueue };
  if (target !== undefined && hasSlotConflict(core, target, arrival)) return "slot-conflict";
  core.touch(page);
  detach(core, page, position);
  if (destination !== undefined) markDestination(core, message, changesQueue);
  if (target === undefined) putOutbox(core, message, source, "retry");
  else moveAsNew(core, message, target);
  return "retried";
}

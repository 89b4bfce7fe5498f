/** Stores one new message with job options, whether a client, a schedule or an acknowledgement sends it. */

import { must } from "@kqueuey/base";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS, readKey, sameKey } from "../../format/keys.ts";
import {
  DEDUPLICATION_BYTES_MAX,
  DELAY_MS_MAX,
  FIFO_GROUPS_MAX,
  SLOTS_MAX,
} from "../../format/limits.ts";
import { type Job, jobFor, type SlotSend } from "../../format/messages/job-record.ts";
import type { MessageOptions } from "../../format/messages/message-options.ts";
import { sizeClassOf } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { locate } from "../../state/message-location.ts";
import { setInterruptions } from "../../state/pages/interruptions.ts";
import type { Origin } from "../../state/pages/origin.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { isSuccessor } from "../../state/slots/slot-order.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { lookUpDuplicate, recordDeduplication, recordedId } from "../dedup/fifo-deduplication.ts";
import { enqueueParent } from "../fan-in/parents.ts";
import { forgetUncountedRun } from "../history/recording.ts";
import { attachJob, hasExpired, startTimeToLive } from "../messages/job-index.ts";
import { restartRetention } from "../messages/retention.ts";
import { findOccupant, isOvertaken } from "../messages/slot-precedence.ts";
import {
  appendMessage,
  deleteMessage,
  detach,
  openPage,
  putDelayed,
  putDue,
  releaseJob,
} from "../messages/state-transitions.ts";
import { joinTenant } from "../order/fair.ts";
import { joinGroup } from "../order/fifo.ts";
import { MOVED_SEQUENCE, turnsAway } from "../partitions/sealed.ts";
import { storeResult } from "../results/results.ts";

/** A message to store, and the location of its body record in the entry that is being applied. */
export interface NewMessage {
  readonly options: MessageOptions;
  readonly offset: number;
  readonly length: number;
  /** The queue and the sequence number from which the id of a follow-up message from another queue is derived. */
  readonly origin?: Pick<Origin, "queue" | "sequence">;
  /** How long a follow-up message has been in transit. Its timers and its deduplication count from its send. */
  readonly ageMs?: number;
}

type SentMessage = Omit<NewMessage, "offset" | "length">;

const groupKey: Key = new Uint32Array(KEY_WORDS);
const deduplicationKey: Key = new Uint32Array(KEY_WORDS);
const keys = { group: groupKey, deduplication: deduplicationKey, ageMs: 0 };

/** Whether storing these messages could exceed a hard limit of the state machine. */
export function exceedsHardLimits(
  { fifo, jobs, isCapped }: QueueState,
  messages: readonly Pick<NewMessage, "options">[],
  ignoresCap = false,
): boolean {
  if (fifo === undefined) {
    const free = isCapped && !ignoresCap ? 0 : Math.max(0, SLOTS_MAX - (jobs?.slots.size ?? 0));
    if (messages.length <= free) return false;
    return messages.filter(({ options: { slot } }) => slot && !jobs?.slots.has(slot)).length > free;
  }
  return (
    fifo.groups.count + messages.length > FIFO_GROUPS_MAX ||
    fifo.deduplications.bytes > DEDUPLICATION_BYTES_MAX
  );
}

/**
 * Whether storing these messages would exceed the queue's maximum length, if `freed` messages leave it in the same
 * step. Duplicates, replacements and overtaken follow-up messages need no room.
 */
export function exceedsLength(
  core: Core,
  queue: QueueState,
  messages: readonly Pick<NewMessage, "options">[],
  freed = 0,
): boolean {
  const room = core.roomIn(queue) + freed;
  if (messages.length <= room) return false;
  const added = new Set<unknown>();
  for (const [position, { options }] of messages.entries()) {
    const { slot } = options;
    if (queue.fifo !== undefined) {
      if (findDuplicate(core, queue, options) === undefined) added.add(position);
    } else if (slot === undefined) added.add(position);
    else if (
      (waitingInSlot(queue, slot) ?? findOccupant(core, queue, options)) === undefined &&
      !isOvertaken(core, queue, slot, slotSendOf(core, { options }))
    )
      added.add(slot);
  }
  return added.size > Math.max(0, room);
}

/**
 * Stores a message in a queue that the caller has touched. Returns its sequence number, that of the message that it
 * duplicates, or `MOVED_SEQUENCE`. `locateSent` finds the message by that number. `expected` is the number of messages
 * that the command has left. The caller must have ruled out a duplicate in a unique slot with `joinOccupant`.
 */
export function storeMessage(
  core: Core,
  queue: QueueState,
  message: NewMessage,
  expected = 1,
): number {
  if (queue.fifo !== undefined) return storeInFifo(core, queue, message, expected);
  const { options } = message;
  let job = jobFor(options);
  const sentAt = sendTimeOf(core, message);
  let dueAt = sentAt + (options.delayMs ?? queue.attributes.delayMs);
  if (options.groupKey !== undefined) readKey(options.groupKey, 0, groupKey);
  if (job !== undefined && job.slot !== "") {
    let sent = core.rules.slotsKeepLaterSend ? slotSendOf(core, message) : undefined;
    if (sent !== undefined && isOvertaken(core, queue, job.slot, sent))
      return cancelOnArrival(core, queue, message, job);
    if (sent !== undefined && sent.at < 0) sent = { ...sent, at: 0 };
    const waiting = waitingInSlot(queue, job.slot);
    // A message that waits for a retry has already been delivered, so the maximum delay counts from this send.
    const isUntried = waiting !== undefined && waiting.page.receivesHere(waiting.position) === 0;
    const firstSentAt =
      (isUntried ? waiting.page.job(waiting.position)?.firstSentAt : undefined) ?? sentAt;
    dueAt = Math.min(dueAt, firstSentAt + (options.maxDelayMs ?? Number.POSITIVE_INFINITY));
    dueAt = Math.max(dueAt, sentAt);
    job = { ...job, sent, firstSentAt: Math.max(0, firstSentAt), dueAt: Math.max(0, dueAt) };
    const order = options.imported?.order;
    if (order !== undefined)
      job = { ...job, movedSlot: { name: job.slot, leftAtMs: core.wall, order } };
    if (waiting !== undefined) {
      countEvent(queue, "replaced");
      if (dueAt <= core.now && keepsPlace(core, waiting, message))
        return replaceInPlace(core, waiting, message, job);
      removeWaiting(core, waiting);
    }
  }
  const stored = append(core, queue, message, expected);
  if (options.groupKey !== undefined) joinTenant(core, stored.page, stored.position, groupKey);
  if (options.retainsFromDue && dueAt > core.now) restartRetention(core, stored, dueAt);
  if (job?.children === undefined) enqueue(core, stored, job, dueAt);
  else enqueueParent(core, stored, job, job.children);
  return stored.page.firstSequence + stored.position;
}

/** The time is negative if the message is older than this Raft group. */
function sendTimeOf(core: Core, { options, ageMs = options.transitMs ?? 0 }: SentMessage): number {
  return core.now - ageMs;
}

function slotSendOf(core: Core, message: SentMessage): SlotSend {
  const { origin, options } = message;
  const order = origin ? { source: origin.queue, sequence: origin.sequence } : options.outboxOrder;
  return { at: sendTimeOf(core, message), order };
}

/** Ends a message as if it had arrived in time and had been replaced, so that it has an id, a result and a history. */
function cancelOnArrival(core: Core, queue: QueueState, message: NewMessage, job: Job): number {
  const stored = append(core, queue, message, 1);
  const { page, position } = stored;
  countEvent(queue, "replaced");
  // The message does not join its slot, so it must not have that slot when it is deleted.
  page.setJob(position, job);
  storeResult(core, stored, "cancelled");
  page.setJob(position, undefined);
  deleteMessage(core, page, position);
  return page.firstSequence + position;
}

/** Returns the message of a slot that is not in flight. */
export function waitingInSlot(queue: QueueState, name: string): Located | undefined {
  const last = queue.jobs?.slots.get(name)?.at(-1);
  const found = last === undefined ? undefined : locate(queue, last);
  return found?.page.state(found.position) === STATE.leased ? undefined : found;
}

/** Deletes a ready or delayed message, whose result is then "cancelled". */
export function removeWaiting(core: Core, message: Located): void {
  const { page, position } = message;
  core.touch(page);
  detach(core, page, position);
  storeResult(core, message, "cancelled");
  deleteMessage(core, page, position);
}

/**
 * Whether a new message takes the position of the one it replaces. Otherwise a slot that is updated more often than the
 * backlog turns over would never reach the front of the queue.
 */
function keepsPlace(
  core: Core,
  { page, position }: Located,
  { options, origin }: NewMessage,
): boolean {
  if (page.state(position) !== STATE.fresh) return false;
  const hasForeignId = origin !== undefined || page.originQueue(position) !== 0;
  if (hasForeignId && core.rules.replacementSharesId) return false;
  const group = page.group(position);
  if (group === 0 || options.groupKey === undefined)
    return group === 0 && options.groupKey === undefined;
  return sameKey(must(page.queue.fair, "the queue's groups").tenants.keyOf(group), groupKey);
}

/**
 * From feature level 6, the new message inherits only the position, and has its own id, age and result. Below that
 * level, it shares all of them with the message that it replaces.
 */
function replaceInPlace(core: Core, waiting: Located, message: NewMessage, job: Job): number {
  const { page, position } = waiting;
  const sharesId = core.rules.replacementSharesId;
  const sequence = sharesId
    ? page.firstSequence + position
    : skipSequence(core, page.queue, message);
  const keepResultMs = Math.max(job.keepResultMs, page.job(position)?.keepResultMs ?? 0);
  core.touch(page);
  detach(core, page, position);
  if (!sharesId) storeResult(core, waiting, "cancelled");
  releaseJob(core, page, position);
  core.releasedBodies.add(page.entry(position), 1);
  core.addedBodies.add(core.appliedIndex, 1);
  page.replaceBody(position, core.appliedIndex, message.offset, sizeClassOf(message.length));
  setInterruptions(page, position, 0);
  forgetUncountedRun(page, position);
  if (!sharesId) {
    const { origin = { queue: page.queue.id, sequence } } = message;
    const enqueuedSecond = Math.floor(core.now / 1_000);
    page.setOrigin(position, { source: 0, enqueuedSecond, countOnArrival: 0, ...origin });
  }
  // The replaced message may have had deliveries that were undone, and their receipts name this position.
  const own = core.rules.acceptsEarlierReceipts ? { tokenMin: page.queue.nextToken, ...job } : job;
  enqueue(core, waiting, sharesId ? { ...job, keepResultMs } : own, job.dueAt);
  return sequence;
}

/** Takes the next sequence number and leaves its position empty. The numbers within a page must be consecutive. */
function skipSequence(core: Core, queue: QueueState, message: NewMessage): number {
  const { page, position } = append(core, queue, message, 1);
  deleteMessage(core, page, position);
  return page.firstSequence + position;
}

function storeInFifo(core: Core, queue: QueueState, message: NewMessage, expected: number): number {
  const { options } = message;
  const original = findDuplicate(core, queue, options, message.ageMs);
  if (original !== undefined) return original;
  // A schedule that was created while its queue was being partitioned stays in the sealed partition.
  if (options.deduplicationKey !== undefined && turnsAway(queue, groupKey)) return MOVED_SEQUENCE;
  const stored = append(core, queue, message, expected);
  const sequence = stored.page.firstSequence + stored.position;
  joinGroup(core.pool, stored.page, stored.position, groupKey);
  const job = jobFor({
    ttlMs: options.ttlMs,
    keepResultMs: options.keepResultMs,
    owner: options.owner,
    place: options.place,
    cost: options.cost,
  });
  enqueue(core, stored, job, sendTimeOf(core, message) + queue.attributes.delayMs);
  if (options.deduplicationKey !== undefined)
    recordDeduplication(core, queue, { origin: message.origin, ...keys }, sequence);
  return sequence;
}

/** Reads the keys of a FIFO message into `keys`, and returns the sequence number of the message that it duplicates. */
export function findDuplicate(
  core: Core,
  queue: QueueState,
  options: MessageOptions,
  ageMs = 0,
): number | undefined {
  keys.ageMs = ageMs;
  if (options.groupKey === undefined) groupKey.fill(0);
  else readKey(options.groupKey, 0, groupKey);
  if (options.deduplicationKey === undefined) return undefined;
  readKey(options.deduplicationKey, 0, deduplicationKey);
  return lookUpDuplicate(core, queue, keys);
}

/** Returns the id of the FIFO message that the queue has stored for the deduplication key in `options`. */
export function findOriginalId(
  core: Core,
  queue: QueueState,
  options: MessageOptions,
  ageMs = 0,
): StoredMessage | undefined {
  if (queue.fifo === undefined || findDuplicate(core, queue, options, ageMs) === undefined)
    return undefined;
  return recordedId(queue, deduplicationKey);
}

/** Appends a detached message whose body is in the entry that is being applied. */
export function append(
  core: Core,
  queue: QueueState,
  { offset, length, origin }: NewMessage,
  expected: number,
): Located {
  const enqueuedSecond = Math.floor(core.now / 1_000);
  const page = openPage(core, queue, expected, enqueuedSecond);
  const entry = core.appliedIndex;
  const position = appendMessage(core, page, { entry, offset, sizeClass: sizeClassOf(length) });
  core.addedBodies.add(entry, 1);
  if (origin !== undefined) {
    const { queue, sequence } = origin;
    page.setOrigin(position, { source: 0, enqueuedSecond, countOnArrival: 0, queue, sequence });
  }
  return { page, position };
}

/** Gives a detached message its job record, and makes it due at `dueAt` or after the in-flight message of its slot. */
export function enqueue(core: Core, message: Located, job: Job | undefined, dueAt: number): void {
  const { page, position } = message;
  core.chain.number(page.firstSequence + position);
  core.chain.number(Math.max(core.now, dueAt));
  if (job !== undefined) attachJob(core, page, position, job);
  if (job !== undefined && isSuccessor(page, position)) {
    // No lease lasts this long, so the end of the slot's in-flight message always comes first.
    putDelayed(core, page, position, core.now + DELAY_MS_MAX);
    return;
  }
  startTimeToLive(core, message, dueAt);
  // A message that has expired in transit stays hidden until the timers of the next entry remove it.
  putDue(core, page, position, hasExpired(core, page, position) ? core.now + 1 : dueAt);
}

/**
 * Stores the copies of a `deliver` in their queues. A copy respects the delay, the size limit and the maximum length of
 * its queue. It bypasses deduplication, because a backlog can bring two legitimate uses of one id close together.
 *
 * No queue gains room while copies are stored, so a copy never overtakes one that was refused for lack of room.
 */
import { must } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES } from "../commands/attributes.ts";
import { type CopyOptions, storedCopyOptions } from "../commands/body-record.ts";
import { CopyRow, type CopyTable, type SharedMessage } from "../commands/copy-table.ts";
import { DELIVERY } from "../commands/transfer-commands.ts";
import type { Core } from "../core.ts";
import { type CopySize, measureCopy } from "../envelopes/copy-size.ts";
import { recordCopy } from "../fates.ts";
import { jobFor } from "../jobs/job.ts";
import type { Located } from "../jobs/job-index.ts";
import { restartRetention } from "../jobs/retention.ts";
import { enqueue } from "../jobs/store-message.ts";
import { FIFO_GROUPS_MAX, UNIFORM_LEVEL } from "../limits.ts";
import { NO_GROUP_KEY } from "../operations/dead-letter.ts";
import { joinTenant } from "../order/fair.ts";
import { joinGroup } from "../order/fifo.ts";
import { NO_ENVELOPE, setNotification } from "../pages/notifications.ts";
import { sizeClassOf } from "../pages/size-class.ts";
import { appendMessage, openPage, putDue } from "../pages/state-transitions.ts";
import { raiseLevel, turnsAway } from "../partitions/sealed.ts";
import type { QueueState } from "../queue.ts";

interface Measured {
  readonly message: SharedMessage;
  readonly size: CopySize;
  readonly options: CopyOptions | undefined;
  isReferenced: boolean;
}

/** Stores the copies of the entry with this data, and sets their `DELIVERY` results. */
export function storeCopies(
  core: Core,
  data: Uint8Array,
  table: CopyTable,
  results: Uint8Array,
): void {
  // The level of this group follows that of group 0, and may not have done so yet.
  raiseLevel(core, UNIFORM_LEVEL);
  const measured = table.messages.map((message) => ({
    message,
    isReferenced: false,
    options: message.isFifo ? undefined : storedCopyOptions(data, message.offset),
    size: measureCopy(data.subarray(message.offset, message.offset + message.length)),
  }));
  for (const row = new CopyRow(table); row.next(); ) {
    const published = must(measured[row.index], "a message for each copy");
    const queue = core.queues.get(row.target);
    const result = queue === undefined ? DELIVERY.noQueue : decide(core, queue, row, published);
    if (queue !== undefined && result === DELIVERY.stored) store(core, queue, row, published);
    results[row.position] = result;
  }
}

function decide(
  core: Core,
  queue: QueueState,
  row: CopyRow,
  { message, size, options }: Measured,
): number {
  const isOfWrongType = queue.topic !== undefined || (queue.fifo !== undefined && !message.isFifo);
  if (isOfWrongType || turnsAway(queue, message.groupKey ?? NO_GROUP_KEY)) return DELIVERY.noQueue;
  const isRaw = !row.hasEnvelope;
  const bytesMax = queue.attributes.maximumMessageBytes;
  // The default limit cannot be raised. If it counted the envelope, no queue could store some confirmed messages.
  const countsEnvelope = !isRaw && bytesMax < DEFAULT_ATTRIBUTES.maximumMessageBytes;
  if ((countsEnvelope ? size.envelopeBytes : size.rawBytes) > bytesMax) return DELIVERY.unsuitable;
  if (isRaw && size.hasTooManyAttributes && !row.isDeadLetter) return DELIVERY.unsuitable;
  if ((queue.fifo?.groups.count ?? 0) >= FIFO_GROUPS_MAX) return DELIVERY.full;
  // A time to live needs job state, and the leader's check of that memory sees only sends.
  if (queue.isCapped && options?.ttlMs !== undefined && !row.isDeadLetter) return DELIVERY.full;
  return core.roomIn(queue) > 0 ? DELIVERY.stored : DELIVERY.queueFull;
}

function store(core: Core, queue: QueueState, row: CopyRow, published: Measured): void {
  const { message, size, options, isReferenced } = published;
  const { offset, length, groupKey } = message;
  const { hasEnvelope, subscription } = row;
  // The byte limit of a receive counts the envelope, which is rendered only then.
  const sizeClass = sizeClassOf(Math.max(length, hasEnvelope ? size.envelopeBytes : 0));
  const enqueuedSecond = Math.floor(core.now / 1_000);
  core.touch(queue);
  const page = openPage(core, queue, 1, enqueuedSecond);
  const slot = appendMessage(core, page, { entry: core.appliedIndex, offset, sizeClass });
  (isReferenced ? core.sharedBodies : core.addedBodies).add(core.appliedIndex, 1);
  published.isReferenced = true;
  page.setOrigin(slot, {
    queue: message.topic,
    sequence: message.sequence + row.distance,
    source: 0,
    enqueuedSecond,
    countOnArrival: 0,
  });
  recordCopy(queue, message.topic, message.sequence + row.distance);
  if (hasEnvelope) setNotification(page, slot, row);
  else if (subscription !== 0) setNotification(page, slot, { subscription, distance: NO_ENVELOPE });
  if (queue.fifo !== undefined) joinGroup(core.pool, page, slot, groupKey ?? NO_GROUP_KEY);
  else if (groupKey !== undefined) joinTenant(core, page, slot, groupKey);
  const publishedAt = core.now - message.ageMs;
  if (options === undefined) putDue(core, page, slot, publishedAt + queue.attributes.delayMs);
  else {
    // A dead letter must neither be hidden from the operator nor expire before it is seen.
    const kept = row.isDeadLetter ? { priority: options.priority, ageMs: 0 } : options;
    enqueueWithOptions(core, { page, slot }, kept, publishedAt);
  }
}

function enqueueWithOptions(
  core: Core,
  copy: Located,
  options: CopyOptions,
  publishedAt: number,
): void {
  const { delayMs, ageMs } = options;
  const dueAt = publishedAt - ageMs + (delayMs ?? copy.page.queue.attributes.delayMs);
  if (delayMs !== undefined && dueAt > core.now) restartRetention(core, copy, dueAt);
  enqueue(core, copy, jobFor(options), dueAt);
}

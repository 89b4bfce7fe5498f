/**
 * Stores the copies of a `deliver` in their queues. A copy respects the delay, the size limit and the maximum length of
 * its queue. It bypasses deduplication, because a backlog can bring two legitimate uses of one id close together.
 *
 * No queue gains room while copies are stored, so a copy never overtakes one that was refused for lack of room.
 */

import { must } from "@kqueuey/base";
import { type CopySize, measureCopy } from "../../format/envelopes/copy-size.ts";
import { NO_ENVELOPE } from "../../format/envelopes/notification.ts";
import { FIFO_GROUPS_MAX } from "../../format/limits.ts";
import { type CopyOptions, storedCopyOptions } from "../../format/messages/body-record.ts";
import { jobFor } from "../../format/messages/job-record.ts";
import { sizeClassOf } from "../../format/messages/size-class.ts";
import { DEFAULT_ATTRIBUTES } from "../../format/queues/attributes.ts";
import { CopyRow, type CopyTable, type SharedMessage } from "../../format/transfers/copy-table.ts";
import { DELIVERY } from "../../format/transfers/transfer-commands.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { setNotification } from "../../state/pages/notifications.ts";
import { tallySource } from "../../state/pages/source-tally.ts";
import type { QueueState } from "../../state/queue.ts";
import { recordCopy } from "../../state/statistics/fates.ts";
import { NO_GROUP_KEY } from "../dead-letters/dead-letter.ts";
import { raiseLevelFor } from "../levels/raise-level.ts";
import { storeFailure } from "../limits/memory-cap.ts";
import { restartRetention } from "../messages/retention.ts";
import { appendMessage, openPage, putDue } from "../messages/state-transitions.ts";
import { joinTenant } from "../order/fair.ts";
import { joinGroup } from "../order/fifo.ts";
import { turnsAway } from "../partitions/sealed.ts";
import { enqueue } from "../sends/store-message.ts";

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
  raiseLevelFor(core, "hasTopics");
  const measured = table.messages.map((message) => ({
    message,
    isReferenced: false,
    options: optionsOf(data, message),
    size: measureCopy(data.subarray(message.offset, message.offset + message.length)),
  }));
  for (const row = new CopyRow(table); row.next();) {
    const published = must(measured[row.index], "a message for each copy");
    const queue = core.queues.get(row.target);
    const result = queue === undefined ? DELIVERY.noQueue : decide(core, queue, row, published);
    if (queue !== undefined && result === DELIVERY.stored) store(core, queue, row, published);
    results[row.position] = result;
  }
}

/** Of the options in the record of a FIFO topic's message, only the cost applies. */
function optionsOf(data: Uint8Array, { offset, isFifo }: SharedMessage): CopyOptions | undefined {
  const options = storedCopyOptions(data, offset);
  if (!isFifo) return options;
  return options?.cost === undefined ? undefined : { cost: options.cost, ageMs: 0 };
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
  const isTooLarge = (countsEnvelope ? size.envelopeBytes : size.rawBytes) > bytesMax;
  // A dead letter has nowhere else to go.
  if (isTooLarge && !(row.isDeadLetter && core.rules.keepsCopies)) return DELIVERY.unsuitable;
  if (isRaw && size.hasTooManyAttributes && !row.isDeadLetter) return DELIVERY.unsuitable;
  if ((queue.fifo?.groups.count ?? 0) >= FIFO_GROUPS_MAX) return DELIVERY.full;
  // The leader's check of memory sees only sends. The copies wait in their topic, which then refuses publishes.
  const needsMemory = core.rules.hasNodeBudget
    ? core.roomIn(queue) > 0
    : options?.ttlMs !== undefined;
  if (queue.isCapped && needsMemory && !row.isDeadLetter) return DELIVERY.full;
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
  const position = appendMessage(core, page, { entry: core.appliedIndex, offset, sizeClass });
  (isReferenced ? core.sharedBodies : core.addedBodies).add(core.appliedIndex, 1);
  published.isReferenced = true;
  page.setOrigin(position, {
    queue: message.topic,
    sequence: message.sequence + row.distance,
    source: row.source,
    enqueuedSecond,
    countOnArrival: 0,
  });
  recordCopy(queue, message.topic, message.sequence + row.distance);
  if (hasEnvelope) setNotification(page, position, row);
  else if (subscription !== 0)
    setNotification(page, position, { subscription, distance: NO_ENVELOPE });
  if (subscription !== 0 || row.source !== 0) tallySource(page, position, 1);
  if (row.failure !== "") storeFailure(core, page, position, row.failure);
  if (queue.fifo !== undefined) joinGroup(core.pool, page, position, groupKey ?? NO_GROUP_KEY);
  else if (groupKey !== undefined) joinTenant(core, page, position, groupKey);
  const publishedAt = core.now - message.ageMs;
  if (options === undefined) putDue(core, page, position, publishedAt + queue.attributes.delayMs);
  else {
    // A dead letter must neither be hidden from the operator nor expire before it is seen.
    const { priority, cost } = options;
    const kept = row.isDeadLetter ? { priority, cost, ageMs: 0 } : options;
    enqueueWithOptions(core, { page, position }, kept, publishedAt);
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

/**
 * Sends, leases and acknowledges a range of consecutive messages of one page in one step. The first message of a range
 * takes the general path in state-transitions.ts. The functions here handle the messages after it: they copy its rows,
 * and update the counters and the deadlines once. A range ends at the first message that needs different treatment.
 *
 * The resulting state and chain hash are exactly those of the general path, so ranges appear in no stored format, and
 * replicas need not agree on them. page.ts and lease-plane.ts describe the words of a row.
 */

import { assert } from "@kqueuey/base";
import { nextRow, rowSizeClass } from "../../format/commands/stored-batch.ts";
import { ID_END } from "../../format/ids.ts";
import { BODY_RECORD_PREFIX_BYTES } from "../../format/messages/body-record.ts";
import { sizeClassOf, sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import {
  FIRST_RECEIVED_WORD,
  isNear,
  LEASE_WORDS,
  NEXT_WORD,
  TOKEN_WORD,
} from "../../state/pages/lease-plane.ts";
import {
  BASE_WORDS,
  FLAG_LEASE,
  FLAG_ORIGIN,
  PAGE_POSITIONS_MAX,
  STATE,
  STATE_MASK,
} from "../../state/pages/page-layout.ts";
import { tallySource } from "../../state/pages/source-tally.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import type { Call } from "../call.ts";

/** The flags on which a range depends. An origin, which every copy from a topic has, does not end a range. */
const RANGE_FLAGS = 0xff & ~FLAG_ORIGIN;
/** Those flags of a leased message without a failure reason. */
const PLAIN_LEASE = STATE.leased | FLAG_LEASE;
/** The bits of word 5 of a base row that hold the high byte of the visible-at time. */
const VISIBLE_AT_HIGH = 0xff_0000;
const DELAY_BYTES = 4;
/** A range needs a dense lease plane. A shorter range than this does not justify converting a sparse one. */
const DENSE_RANGE_MIN = 16;

/** Advances the call past a body record, or past a row of a stored batch, and returns the message's size class. */
export function passMessage(call: Call, isBatch: boolean): number {
  const { at, data } = call;
  if (isBatch) {
    call.at = nextRow(data, at);
    return rowSizeClass(data, at);
  }
  const length = call.view.getUint32(at, true) + BODY_RECORD_PREFIX_BYTES;
  call.at = at + length;
  return sizeClassOf(length);
}

/**
 * Appends up to `max` further messages of a send while they have `delayWord` and fit into the page. The last
 * message of the page must be the command's previous one, and ready. Returns the number of messages appended.
 */
export function appendRange(
  core: Core,
  call: Call,
  page: QueuePage,
  { max, delayWord }: { readonly max: number; readonly delayWord: number },
): number {
  if (!core.usesRanges) return 0;
  const { base, ready, queue, used: start } = page;
  const isBatch = call.kind === "sendBatch";
  const entryLow = base[(start - 1) * BASE_WORDS] ?? 0;
  const entryHighAndTime = base[(start - 1) * BASE_WORDS + 5] ?? 0;
  const end = Math.min(page.size, start + max);
  let position = start;
  for (; position < end; position++) {
    if (!isBatch) {
      if (call.view.getUint32(call.at, true) !== delayWord) break;
      call.at += DELAY_BYTES;
    }
    const row = position * BASE_WORDS;
    base[row] = entryLow;
    base[row + 1] = (call.at << 8) | STATE.fresh;
    base[row + 2] = 0;
    const sizeClass = passMessage(call, isBatch);
    base[row + 3] = sizeClass;
    queue.bodyBytes += sizeOfClass(sizeClass);
    base[row + 4] = 0;
    base[row + 5] = entryHighAndTime;
  }
  const count = position - start;
  flipBits(ready, start, position);
  page.used = position;
  page.live += count;
  page.freshCount += count;
  queue.available += count;
  queue.nextSequence += count;
  assert(queue.nextSequence < ID_END, "the queue has run out of sequence numbers");
  return count;
}

/**
 * Leases the never-received messages that follow `first`, which the current receive has just leased, and adds them to
 * the call. Reduces `budget` accordingly.
 */
export function leaseRange(
  core: Core,
  call: Call,
  { page, first }: { readonly page: QueuePage; readonly first: number },
  budget: { messages: number; bytes: number },
): void {
  if (page.leasePositions !== undefined && budget.messages < DENSE_RANGE_MIN) return;
  if (!startsRange(core, page, first) || page.receiveCount(first) !== 1) return;
  if (page.leasePositions !== undefined && page.freshCount < DENSE_RANGE_MIN) return;
  const { base, ready, queue, firstSequence } = page;
  const lease = core.pool.ensureLeasePlane(page);
  const token = lease[first * LEASE_WORDS + TOKEN_WORD] ?? 0;
  if (!isNear(token + PAGE_POSITIONS_MAX)) return;
  const durationAndCount = lease[first * LEASE_WORDS + 1] ?? 0;
  const firstReceived = lease[first * LEASE_WORDS + FIRST_RECEIVED_WORD] ?? 0;
  const visibleAtLow = base[first * BASE_WORDS + 2] ?? 0;
  const visibleAtHigh = (base[first * BASE_WORDS + 5] ?? 0) & VISIBLE_AT_HIGH;
  const end = Math.min(page.used, first + 1 + budget.messages);
  let position = first + 1;
  for (; position < end; position++) {
    const row = position * BASE_WORDS;
    const offsetAndFlags = base[row + 1] ?? 0;
    const bytes = sizeOfClass((base[row + 3] ?? 0) & 0xff);
    if ((offsetAndFlags & RANGE_FLAGS) !== STATE.fresh || bytes > budget.bytes) break;
    budget.bytes -= bytes;
    base[row + 1] = (offsetAndFlags & ~RANGE_FLAGS) | PLAIN_LEASE;
    base[row + 2] = visibleAtLow;
    base[row + 5] = ((base[row + 5] ?? 0) & ~VISIBLE_AT_HIGH) | visibleAtHigh;
    lease[position * LEASE_WORDS + TOKEN_WORD] = token + (position - first);
    lease[position * LEASE_WORDS + 1] = durationAndCount;
    lease[position * LEASE_WORDS + FIRST_RECEIVED_WORD] = firstReceived;
  }
  const count = position - first - 1;
  if (count === 0) return;
  flipBits(ready, first + 1, position);
  call.leased.extendRange(count);
  core.chain.mixSeries(firstSequence + first + 1, 1, count);
  core.deadlines.insertRange(page, first, count);
  budget.messages -= count;
  page.freshCount -= count;
  if (page.freshCount === 0) queue.pages.setReady(page, false, false);
  queue.available -= count;
  queue.inFlight += count;
  queue.nextToken += count;
  assert(queue.nextToken < ID_END, "the queue has run out of fencing tokens");
}

/**
 * Deletes up to `max` messages after that of `receipt`, while their fencing tokens also follow its token. Returns their
 * number. The caller must then acknowledge `receipt` itself, which frees the page if that leaves it empty.
 */
export function deleteRange(
  core: Core,
  queue: QueueState,
  receipt: { readonly sequence: number; readonly token: number; readonly max: number },
): number {
  const page = queue.find(receipt.sequence);
  if (page?.lease === undefined || page.leasePositions !== undefined) return 0;
  const { base, lease, firstSequence, tokenBase } = page;
  const first = receipt.sequence - firstSequence;
  if (!startsRange(core, page, first) || page.token(first) !== receipt.token) return 0;
  core.touch(page);
  const firstToken = receipt.token - tokenBase;
  const end = Math.min(page.used, first + 1 + receipt.max);
  let position = first + 1;
  for (; position < end; position++) {
    const offsetAndFlags = base[position * BASE_WORDS + 1] ?? 0;
    if ((offsetAndFlags & RANGE_FLAGS) !== PLAIN_LEASE) break;
    if (lease[(position - 1) * LEASE_WORDS + NEXT_WORD] !== position) break;
    if (lease[position * LEASE_WORDS + TOKEN_WORD] !== firstToken + (position - first)) break;
    base[position * BASE_WORDS + 1] = offsetAndFlags & ~STATE_MASK;
    queue.bodyBytes -= sizeOfClass((base[position * BASE_WORDS + 3] ?? 0) & 0xff);
  }
  const count = position - first - 1;
  if (count === 0) return 0;
  if (queue.sources !== undefined)
    for (let each = first + 1; each < position; each++) tallySource(page, each, -1);
  releaseBodies(core, page, first + 1, position);
  core.deadlines.removeRange(page, first, count);
  page.live -= count;
  page.changesUntilReview -= count;
  queue.inFlight -= count;
  core.stored -= count;
  core.leaseObserver?.onFinished(queue.id, receipt.token + 1, count);
  return count;
}

/** Inverts the bits from `start` up to `end`, a word at a time. */
function flipBits(bitmap: Uint32Array, start: number, end: number): void {
  for (let from = start; from < end; from = (from | 31) + 1) {
    const bits = -1 >>> (32 - Math.min(32, end - from));
    bitmap[from >>> 5] = (bitmap[from >>> 5] ?? 0) ^ (bits << (from & 31));
  }
}

/** Releases the bodies of the positions from `start` up to `end`, with one count for each log entry. */
function releaseBodies(core: Core, page: QueuePage, start: number, end: number): void {
  if (page.isInLogOrder && page.entry(start) === page.entry(end - 1)) {
    core.releasedBodies.add(page.entry(start), end - start);
    return;
  }
  for (let from = start, position = start; from < end; from = position) {
    const entry = page.entry(from);
    while (position < end && page.entry(position) === entry) position += 1;
    core.releasedBodies.add(entry, position - from);
  }
}

/** Whether the position is leased, and neither its queue nor its page keeps state outside the two planes' rows. */
function startsRange(core: Core, page: QueuePage, position: number): boolean {
  const { queue } = page;
  return (
    core.usesRanges &&
    (queue.fifo ?? queue.fair ?? queue.jobs) === undefined &&
    queue.countsInTable.size === 0 &&
    (page.rows ?? page.jobs ?? page.tokenHighs ?? page.firstReceivedHighs) === undefined &&
    (page.flags(position) & RANGE_FLAGS) === PLAIN_LEASE
  );
}

/** Applies sends to FIFO queues. Each message is appended to its group unless its deduplication id is already known. */

import type { Original, SentOutcome } from "../../format/commands/outcome.ts";
import { encodeOriginals, HAS_OCCUPANTS } from "../../format/dedup/originals.ts";
import { HAS_REPLACEMENTS } from "../../format/dedup/replacements.ts";
import { sequence as asSequence, type Sequence } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS } from "../../format/keys.ts";
import { DEDUPLICATION_BYTES_MAX, FIFO_GROUPS_MAX } from "../../format/limits.ts";
import { bodyRecordLength } from "../../format/messages/body-record.ts";
import { sizeClassOf } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import { type Call, queueOf, reject, rejectAsFull } from "../call.ts";
import type { FifoKeys } from "../dedup/fifo-deduplication.ts";
import { lookUpDuplicate, recordDeduplication, recordedId } from "../dedup/fifo-deduplication.ts";
import { appendMessage, openPage, putDelayed, putReady } from "../messages/state-transitions.ts";
import { joinGroup } from "../order/fifo.ts";
import { MOVED_SEQUENCE, turnsAway } from "../partitions/sealed.ts";

const groupKey: Key = new Uint32Array(KEY_WORDS);
const deduplicationKey: Key = new Uint32Array(KEY_WORDS);
const keys: FifoKeys = { group: groupKey, deduplication: deduplicationKey };

/** Applies `sendFifo`. */
export function applySendFifo(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const { fifo } = queue;
  if (fifo === undefined) {
    reject(core, call, "wrong-kind");
    return;
  }
  const count = call.u16();
  const full =
    fifo.groups.count + count > FIFO_GROUPS_MAX ||
    fifo.deduplications.bytes > DEDUPLICATION_BYTES_MAX;
  if (full) {
    reject(core, call, "limit-reached");
    return;
  }
  const room = core.roomIn(queue);
  if (count > room && countNew(core, call, queue, count) > Math.max(0, room)) {
    rejectAsFull(core, call, queue, count);
    return;
  }
  core.touch(queue);
  const first = queue.nextSequence;
  const sequences = new Float64Array(count);
  const originals: Original[] = [];
  for (let i = 0; i < count; i++) {
    const sequence = sendOne(core, call, { queue, expected: count - i });
    sequences[i] = sequence;
    const id = sequence < first ? recordedId(queue, deduplicationKey) : undefined;
    if (id !== undefined) originals.push({ position: i, ...id });
  }
  const stored = queue.nextSequence - first;
  if (stored > 0) core.addedBodies.add(call.index, stored);
  core.chain.mix(STEP.send);
  core.chain.number(queue.id);
  core.chain.number(first);
  core.chain.mix(stored);
  completeSend(
    call,
    queue,
    sequences,
    stored < count ? { newFrom: asSequence(first), originals } : undefined,
  );
}

/** Counts the messages of the call that are not duplicates, without moving its cursor. */
function countNew(core: Core, call: Call, queue: QueueState, count: number): number {
  const start = call.at;
  let found = 0;
  for (let i = 0; i < count; i++) {
    call.key(groupKey);
    call.key(deduplicationKey);
    call.at += bodyRecordLength(call.data, call.at) ?? 0;
    if (lookUpDuplicate(core, queue, keys) === undefined) found += 1;
  }
  call.at = start;
  return found;
}

/** Enqueues one message and returns its sequence number, that of its original, or `MOVED_SEQUENCE`. */
function sendOne(
  core: Core,
  call: Call,
  to: { readonly queue: QueueState; readonly expected: number },
): number {
  const { queue } = to;
  call.key(groupKey);
  call.key(deduplicationKey);
  const offset = call.at;
  const length = bodyRecordLength(call.data, offset) ?? 0;
  call.at = offset + length;
  const original = lookUpDuplicate(core, queue, keys);
  if (original !== undefined) return original;
  if (turnsAway(queue, groupKey)) return MOVED_SEQUENCE;
  const page = openPage(core, queue, to.expected, Math.floor(core.now / 1_000));
  const body = { entry: call.index, offset, sizeClass: sizeClassOf(length) };
  const position = appendMessage(core, page, body);
  const sequence = page.firstSequence + position;
  joinGroup(core.pool, page, position, groupKey);
  const { delayMs } = queue.attributes;
  if (delayMs > 0) {
    putDelayed(core, page, position, core.now + delayMs);
    core.chain.mix(delayMs);
  } else {
    putReady(core, page, position);
  }
  core.chain.mix(groupKey[0] ?? 0);
  recordDeduplication(core, queue, keys, sequence);
  return sequence;
}

/** Completes a send whose messages have these sequence numbers. */
export function completeSend(
  call: Call,
  queue: QueueState,
  sequences: Float64Array,
  details: Pick<SentOutcome, "newFrom" | "originals" | "replacements" | "occupants"> | undefined,
): void {
  const { newFrom, replacements, occupants } = details ?? {};
  // The caller derives every other id from the sequence number.
  const foreign = details?.originals?.filter(
    (each) => each.queueId !== queue.id || each.sequence !== sequences[each.position],
  );
  const originals = foreign?.length === 0 ? undefined : foreign;
  const count = sequences.length;
  const first = sequences[0] ?? 0;
  const isConsecutive =
    originals === undefined &&
    first !== MOVED_SEQUENCE &&
    sequences.every((sequence, i) => sequence === first + i);
  const record = call.beginRecord();
  record?.u48(first);
  record?.u16(count + (replacements ? HAS_REPLACEMENTS : 0) + (occupants ? HAS_OCCUPANTS : 0));
  if (replacements !== undefined) record?.raw(replacements);
  if (record !== undefined && occupants !== undefined) encodeOriginals(record, occupants);
  if (!isConsecutive) for (const sequence of sequences) record?.u48(sequence);
  if (record !== undefined && originals !== undefined) encodeOriginals(record, originals);
  if (!call.needsOutcome) return;
  call.outcome = {
    kind: "sent",
    queueId: queue.id,
    firstSequence: first as Sequence,
    count,
    ...(isConsecutive ? {} : { sequences }),
    ...(newFrom === undefined ? {} : { newFrom }),
    ...(originals && { originals }),
    ...(replacements && { replacements }),
    ...(occupants && { occupants }),
    replayed: false,
  };
}

/** Applies sends to FIFO queues. Each message is appended to its group unless its deduplication id is already known. */

import { ByteWriter } from "@kqueuey/base";
import type { Original, SentOutcome, StoredMessage } from "../../format/commands/outcome.ts";
import { fifoMarkOf } from "../../format/dedup/key-marks.ts";
import { encodeOriginals } from "../../format/dedup/originals.ts";
import { HAS_REPLACEMENTS } from "../../format/dedup/replacements.ts";
import { sequence as asSequence, queueId, type Sequence } from "../../format/ids.ts";
import { DEDUPLICATION_BYTES_MAX, FIFO_GROUPS_MAX, FIFO_WINDOW_MS } from "../../format/limits.ts";
import { bodyRecordLength } from "../../format/messages/body-record.ts";
import { sizeClassOf } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import { KEY_WORDS, type Key } from "../../state/dedup/key-index.ts";
import type { WindowLog } from "../../state/dedup/window-log.ts";
import type { Origin } from "../../state/pages/origin.ts";
import type { QueueState } from "../../state/queue.ts";
import { type Call, queueOf, reject, rejectAsFull } from "../call.ts";
import { appendMessage, openPage, putDelayed, putReady } from "../messages/state-transitions.ts";
import { joinGroup } from "../order/fifo.ts";
import { MOVED_SEQUENCE, turnsAway } from "../partitions/sealed.ts";

/** The two keys of a FIFO message. */
interface FifoKeys {
  readonly group: Key;
  readonly deduplication: Key;
  /**
   * How long a follow-up message has been in transit. The deduplication window lies between the times of two sends, so
   * that a backlog cannot turn two distinct messages into duplicates.
   */
  readonly ageMs?: number;
  /** The id of a follow-up message from an outbox. */
  readonly origin?: Pick<Origin, "queue" | "sequence"> | undefined;
}

/** How long an expired deduplication record is kept for follow-up messages that are still in transit. */
const GRACE_MS = 24 * 3_600_000;
/** Expired records are kept while a queue's records take no more than this, which is about 2,000 of them. */
const GRACE_BYTES = 64 * 1024;
/** The same for a queue that has had a follow-up message from an outbox, which is about 450,000 records. */
const FOLLOW_UP_GRACE_BYTES = 16 * 1024 * 1024;

const groupKey: Key = new Uint32Array(KEY_WORDS);
const deduplicationKey: Key = new Uint32Array(KEY_WORDS);
const keys: FifoKeys = { group: groupKey, deduplication: deduplicationKey };
const scratch = new ByteWriter(24);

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
  const slot = appendMessage(core, page, body);
  const sequence = page.firstSequence + slot;
  joinGroup(core.pool, page, slot, groupKey);
  const { delayMs } = queue.attributes;
  if (delayMs > 0) {
    putDelayed(core, page, slot, core.now + delayMs);
    core.chain.mix(delayMs);
  } else {
    putReady(core, page, slot);
  }
  core.chain.mix(groupKey[0] ?? 0);
  recordDeduplication(core, queue, keys, sequence);
  return sequence;
}

/**
 * Frees up to about `bytesMax` of the deduplication records that neither a send nor a late follow-up message needs, and
 * returns their size.
 */
export function expireDeduplications(core: Core, queue: QueueState, bytesMax: number): number {
  const graceMs = core.rules.followUpsKeepSendTime ? GRACE_MS : 0;
  const graceBytes = queue.isFollowUpTarget ? FOLLOW_UP_GRACE_BYTES : GRACE_BYTES;
  return queue.fifo?.deduplications.expireWithGrace(core.now, graceMs, graceBytes, bytesMax) ?? 0;
}

/** Records the deduplication key of a new message, as `lookUpDuplicate` has left it. */
export function recordDeduplication(
  core: Core,
  queue: QueueState,
  keys: FifoKeys,
  sequence: number,
): void {
  if (queue.sealedAtMs !== undefined) queue.keyedAtMs = Math.max(core.now, queue.keyedAtMs ?? 0);
  const { ageMs = 0, origin } = keys;
  const recorded = queue.fifo?.deduplications;
  // The record of a later send must stay, because that send may still be repeated.
  if (ageMs > 0 && recorded && ageOfRecord(core, recorded, keys.deduplication) < ageMs) return;
  scratch.truncate(0);
  scratch.u48(sequence);
  if (origin !== undefined && core.rules.followUpsKeepSendTime) {
    scratch.u48(ageMs);
    scratch.u48(origin.queue);
    scratch.u48(origin.sequence);
  }
  recorded?.record(keys.deduplication, core.now, scratch.view());
}

/**
 * Returns the sequence number of the message that a new one would duplicate, if there is any. It changes
 * `keys.deduplication` to the key under which the queue records the message.
 *
 * Partitioning narrows the scope to the message group. A sealed partition whose scope was the whole queue still
 * recognises the keys that it recorded before the seal, but records new ones per message group.
 */
export function lookUpDuplicate(core: Core, queue: QueueState, keys: FifoKeys): number | undefined {
  const recorded = queue.fifo?.deduplications;
  if (queue.attributes.fifo?.deduplicationScope !== "messageGroup") {
    const original = recorded && findOriginal(core, queue, recorded, keys);
    if (original !== undefined || queue.sealedAtMs === undefined) return original;
  }
  scopeKeyToGroup(keys);
  return recorded && findOriginal(core, queue, recorded, keys);
}

function findOriginal(
  core: Core,
  queue: QueueState,
  recorded: WindowLog,
  keys: FifoKeys,
): number | undefined {
  const original = recorded.find(keys.deduplication, core.now - (keys.ageMs ?? 0))?.u48();
  if (original === undefined) return undefined;
  const id = recordedId(queue, keys.deduplication);
  // A cancellation has released the key.
  if (id !== undefined && recorded.find(fifoMarkOf(id), 0) !== undefined) return undefined;
  const apartMs = ageOfRecord(core, recorded, keys.deduplication) - (keys.ageMs ?? 0);
  return Math.abs(apartMs) < FIFO_WINDOW_MS ? original : undefined;
}

/**
 * Returns the time since the recorded message was sent, or infinity if the key has no record. A record holds a sequence
 * number. For a follow-up message from an outbox, the time in transit and the two numbers of its id follow.
 */
function ageOfRecord(core: Core, recorded: WindowLog, key: Key): number {
  const reader = recorded.find(key, 0);
  if (reader === undefined) return Number.POSITIVE_INFINITY;
  reader.u48();
  return core.now - recorded.timeOf(key) + (reader.remaining > 0 ? reader.u48() : 0);
}

/** Returns the id of the message that is recorded under a key, as `lookUpDuplicate` has left it. */
export function recordedId(queue: QueueState, key: Key): StoredMessage | undefined {
  const reader = queue.fifo?.deduplications.find(key, 0);
  if (reader === undefined) return undefined;
  const sequence = asSequence(reader.u48());
  if (reader.remaining === 0) return { queueId: queue.id, sequence };
  reader.u48();
  return { queueId: queueId(reader.u48()), sequence: asSequence(reader.u48()) };
}

/** Scopes the deduplication key to the group by xoring in the rotated group key. Both keys are hashes already. */
function scopeKeyToGroup({ group, deduplication }: FifoKeys): void {
  for (let word = 0; word < KEY_WORDS; word++) {
    const other = group[(word + 1) % KEY_WORDS] ?? 0;
    deduplication[word] = (deduplication[word] ?? 0) ^ ((other << 7) | (other >>> 25));
  }
}

/** Completes a send whose messages have these sequence numbers. */
export function completeSend(
  call: Call,
  queue: QueueState,
  sequences: Float64Array,
  details: Pick<SentOutcome, "newFrom" | "originals" | "replacements"> | undefined,
): void {
  const { newFrom, replacements } = details ?? {};
  // The caller derives every other id from the sequence number.
  const foreign = details?.originals?.filter(
    (each) => each.queueId !== queue.id || each.sequence !== sequences[each.position],
  );
  const originals = foreign?.length === 0 ? undefined : foreign;
  const count = sequences.length;
  const first = sequences[0] ?? 0;
  const isRun =
    originals === undefined &&
    first !== MOVED_SEQUENCE &&
    sequences.every((sequence, i) => sequence === first + i);
  const record = call.beginRecord();
  record?.u48(first);
  record?.u16(count + (replacements === undefined ? 0 : HAS_REPLACEMENTS));
  if (replacements !== undefined) record?.raw(replacements);
  if (!isRun) for (const sequence of sequences) record?.u48(sequence);
  if (record !== undefined && originals !== undefined) encodeOriginals(record, originals);
  if (!call.needsOutcome) return;
  call.outcome = {
    kind: "sent",
    queueId: queue.id,
    firstSequence: first as Sequence,
    count,
    ...(isRun ? {} : { sequences }),
    ...(newFrom === undefined ? {} : { newFrom }),
    ...(originals && { originals }),
    ...(replacements && { replacements }),
    replayed: false,
  };
}

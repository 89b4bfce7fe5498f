/**
 * The options with which a job command sends one message:
 *
 *     u8 mask of the fields that follow · [u32 delay] · [16 bytes group key] · [16 bytes deduplication key]
 *     [u8 priority] · [u32 time to live] · [text slot] · [u32 maximum delay] · [u32 time to keep the result]
 *
 * From feature level 6, the delay can be the marker `FROM_DUE_TIME`, which is followed by a u48 delay, and
 * the time to keep the result can have the flag `HAS_OWNER`, which is followed by a text.
 *
 * From feature level 8, flags in the priority announce the last fields: [12 bytes order] · [16 bytes lookup key].
 * Another flag marks a unique message, which can have an owner although the time to keep its result is 0.
 *
 * From feature level 9, a further flag announces [12 bytes order in the outbox · u48 time in transit] at the very end.
 *
 * From feature level 10, another flag announces the options of fan-in (see place.ts), directly after the priority.
 *
 * From feature level 11, the last free flag announces [u32 cost], between the priority and the options of fan-in.
 */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { assert } from "@kqueuey/base";
import { durationMs, durationWord } from "../duration.ts";
import {
  decodeFanInOptions,
  encodeFanInOptions,
  type FanInOptions,
  usesFanIn,
} from "../fan-in/place.ts";
import { KEY_BYTES } from "../keys.ts";
import {
  COST_MAX,
  DELAY_MS_MAX,
  DUE_MS_MAX,
  KEEP_RESULT_MS_MAX,
  SLOT_LENGTH_MAX,
} from "../limits.ts";
import { decodeSendOrder, encodeSendOrder, type SendOrder } from "./send-order.ts";

/** The priorities, in the order of delivery. The index is persisted. */
export const PRIORITIES = ["high", "normal", "low"] as const;
/** One of `PRIORITIES`. */
export type Priority = (typeof PRIORITIES)[number];

/** The job control options of a message. */
export interface JobOptions extends FanInOptions {
  /** Ignored in a FIFO queue, like `slot`. */
  readonly priority?: Priority | undefined;
  /** The time to live, from when the message first becomes available: 1 to 2^32 - 1. */
  readonly ttlMs?: number | undefined;
  /** 1 to 128 characters. */
  readonly slot?: string | undefined;
  /** With `slot`, makes the message a duplicate while that slot is occupied. It needs feature level 8. */
  readonly isUnique?: true | undefined;
  /** Caps the delay of a slot's waiting message, counted from the first send that is still waiting. */
  readonly maxDelayMs?: number | undefined;
  /** 1 to 86,400,000. */
  readonly keepResultMs?: number | undefined;
  /** With `keepResultMs` or `isUnique`, the id of the access key that sent the message. It needs feature level 6. */
  readonly owner?: string | undefined;
  /** What each delivery takes from a rate in costs: 1 (the default) to 1,000,000. It needs feature level 11. */
  readonly cost?: number | undefined;
}

/** Everything that the state machine needs to know about a new message, apart from its body record. */
export interface MessageOptions extends JobOptions {
  /** Defaults to the queue's delay, which is the only delay in a FIFO queue. */
  readonly delayMs?: number | undefined;
  /** With `delayMs`, makes the retention period count from the due time. It needs feature level 6. */
  readonly retainsFromDue?: true | undefined;
  /** With `ttlMs` or `outboxOrder` in a `sendJobs`, how long ago the message was sent. It needs feature level 7. */
  readonly transitMs?: number | undefined;
  /** For a keyed follow-up message with a slot, its order in the outbox of its source. It needs feature level 9. */
  readonly outboxOrder?: SendOrder | undefined;
  /** A 16-byte hash of the message group id. */
  readonly groupKey?: Uint8Array | undefined;
  /** For a FIFO queue, a 16-byte hash of the deduplication id. Without it, the message is never a duplicate. */
  readonly deduplicationKey?: Uint8Array | undefined;
  /** Set for an imported message, which must be the only one of a `sendJobs`. It needs feature level 8. */
  readonly imported?: ImportOptions | undefined;
}

/** What a message keeps from the queue or system from which it was imported. */
interface ImportOptions {
  /** Decides whether the message may take its slot from another. */
  readonly order: SendOrder | undefined;
  /** The 16-byte request id of the producer's deduplication key, by which the message can be found. */
  readonly lookupKey: Uint8Array | undefined;
}

const HAS = {
  delay: 1,
  group: 2,
  deduplication: 4,
  priority: 8,
  ttl: 16,
  slot: 32,
  maxDelay: 64,
  keepResult: 128,
} as const;

/** The bits of the two keys in the mask. */
export const KEYS_MASK: number = HAS.group | HAS.deduplication;

/** No delay is encoded as this word. */
const FROM_DUE_TIME = 0xffff_ffff;
/** In place of a time to live, this word announces a u48 time in transit, which the time to live follows. */
const AFTER_TRANSIT = 0;

const HAS_COST = 0x04;
const USES_FAN_IN = 0x08;
const FROM_OUTBOX = 0x10;
const IS_UNIQUE = 0x20;
const HAS_ORDER = 0x40;
const HAS_LOOKUP_KEY = 0x80;

const HAS_OWNER = 0x8000_0000;
const OWNER_LENGTH_MAX = 128;

/** Appends the options of a message. */
export function encodeOptions(writer: ByteWriter, options: MessageOptions): void {
  const { delayMs, groupKey, deduplicationKey, ttlMs, slot, isUnique, imported } = options;
  const { outboxOrder, cost } = options;
  const flags =
    bit(cost, HAS_COST) |
    (usesFanIn(options) ? USES_FAN_IN : 0) |
    bit(outboxOrder, FROM_OUTBOX) |
    bit(isUnique, IS_UNIQUE) |
    bit(imported?.order, HAS_ORDER) |
    bit(imported?.lookupKey, HAS_LOOKUP_KEY);
  const priority = flags === 0 ? options.priority : (options.priority ?? "normal");
  // A duplicate may ask for the result later, which must then belong to the sender of this message.
  const needsOwner = isUnique && options.owner !== undefined;
  const { maxDelayMs, keepResultMs = needsOwner ? 0 : undefined } = options;
  writer.u8(
    bit(delayMs, HAS.delay) |
      bit(groupKey, HAS.group) |
      bit(deduplicationKey, HAS.deduplication) |
      bit(priority, HAS.priority) |
      bit(ttlMs, HAS.ttl) |
      bit(slot, HAS.slot) |
      bit(maxDelayMs, HAS.maxDelay) |
      bit(keepResultMs, HAS.keepResult),
  );
  if (delayMs !== undefined) {
    writer.u32(options.retainsFromDue ? FROM_DUE_TIME : durationWord(delayMs));
    if (options.retainsFromDue) writer.u48(delayMs);
  }
  if (groupKey !== undefined) writeKey(writer, groupKey);
  if (deduplicationKey !== undefined) writeKey(writer, deduplicationKey);
  if (priority !== undefined) writer.u8(PRIORITIES.indexOf(priority) | flags);
  if (cost !== undefined) writer.u32(cost);
  if ((flags & USES_FAN_IN) !== 0) encodeFanInOptions(writer, options);
  if (ttlMs !== undefined && options.transitMs !== undefined && outboxOrder === undefined) {
    writer.u32(AFTER_TRANSIT);
    writer.u48(options.transitMs);
  }
  if (ttlMs !== undefined) writer.u32(ttlMs);
  if (slot !== undefined) writer.text(slot);
  if (maxDelayMs !== undefined) writer.u32(maxDelayMs);
  if (keepResultMs !== undefined) encodeResultOptions(writer, keepResultMs, options.owner);
  if (imported?.order !== undefined) encodeSendOrder(writer, imported.order);
  if (imported?.lookupKey !== undefined) writeKey(writer, imported.lookupKey);
  if (outboxOrder === undefined) return;
  encodeSendOrder(writer, outboxOrder);
  writer.u48(options.transitMs ?? 0);
}

/** Appends how long a result is kept, and its owner if it has one. */
export function encodeResultOptions(
  writer: ByteWriter,
  keepResultMs: number,
  owner: string | undefined,
): void {
  writer.u32(keepResultMs + (owner === undefined ? 0 : HAS_OWNER));
  if (owner !== undefined) writer.text(owner);
}

/** Reads what `encodeResultOptions` has written. */
export function decodeResultOptions(reader: ByteReader): {
  readonly keepResultMs: number;
  readonly owner: string | undefined;
} {
  const word = reader.u32();
  return {
    keepResultMs: word % HAS_OWNER,
    owner: word < HAS_OWNER ? undefined : decodeOwner(reader),
  };
}

/** Reads the owner of a result. */
export function decodeOwner(reader: ByteReader): string {
  const owner = reader.text();
  if (owner === "" || owner.length > OWNER_LENGTH_MAX) reader.fail();
  return owner;
}

function bit(field: unknown, flag: number): number {
  return field === undefined ? 0 : flag;
}

/** Appends a 16-byte key. */
export function writeKey(writer: ByteWriter, key: Uint8Array): void {
  assert(key.length === KEY_BYTES, "a group, deduplication or attempt key must have 16 bytes");
  writer.raw(key);
}

/** Reads the options of a message. The keys share memory with the reader. Invalid fields fail the reader. */
export function decodeOptions(reader: ByteReader): MessageOptions {
  const mask = reader.u8();
  const word = (mask & HAS.delay) === 0 ? 0 : reader.u32();
  const retainsFromDue = word === FROM_DUE_TIME || undefined;
  const delayMs = retainsFromDue ? reader.u48() : durationMs(word);
  const groupKey = (mask & HAS.group) === 0 ? undefined : reader.raw(KEY_BYTES);
  const deduplicationKey = (mask & HAS.deduplication) === 0 ? undefined : reader.raw(KEY_BYTES);
  const priorityByte = (mask & HAS.priority) === 0 ? 0 : reader.u8();
  if (priorityByte % HAS_COST >= PRIORITIES.length) reader.fail();
  const priority = (mask & HAS.priority) === 0 ? undefined : PRIORITIES[priorityByte % HAS_COST];
  const cost = (priorityByte & HAS_COST) === 0 ? undefined : decodeCost(reader);
  const fanIn = (priorityByte & USES_FAN_IN) === 0 ? undefined : decodeFanInOptions(reader);
  const ttlWord = (mask & HAS.ttl) === 0 ? undefined : reader.u32();
  const transitMs = ttlWord === AFTER_TRANSIT ? reader.u48() : undefined;
  const ttlMs = transitMs === undefined ? ttlWord : reader.u32();
  const slot = (mask & HAS.slot) === 0 ? undefined : decodeSlotName(reader);
  const maxDelayMs = (mask & HAS.maxDelay) === 0 ? undefined : reader.u32();
  const result = (mask & HAS.keepResult) === 0 ? undefined : decodeResultOptions(reader);
  const options: MessageOptions = {
    delayMs: (mask & HAS.delay) === 0 ? undefined : delayMs,
    retainsFromDue,
    groupKey,
    deduplicationKey,
    priority,
    ttlMs,
    slot,
    maxDelayMs,
    keepResultMs: result?.keepResultMs,
    owner: result?.owner,
  };
  const { keepResultMs = 1 } = options;
  if (delayMs > (retainsFromDue ? DUE_MS_MAX : DELAY_MS_MAX) || ttlMs === 0) reader.fail();
  const isUnique = (priorityByte & IS_UNIQUE) !== 0;
  if (isUnique && options.slot === undefined) reader.fail();
  if ((keepResultMs === 0 && !isUnique) || keepResultMs > KEEP_RESULT_MS_MAX) reader.fail();
  if (fanIn !== undefined) {
    if (isUnique || priorityByte >= HAS_ORDER) reader.fail();
    if (fanIn.children !== undefined && (options.slot !== undefined || delayMs > 0)) reader.fail();
    Object.assign(options, fanIn);
  }
  const costed = cost === undefined ? options : { cost, ...options };
  const timed = transitMs === undefined ? costed : { transitMs, ...costed };
  const marked = isUnique ? { isUnique, ...timed } : timed;
  if ((priorityByte & FROM_OUTBOX) !== 0) {
    if (priorityByte >= HAS_ORDER || transitMs !== undefined) reader.fail();
    return { outboxOrder: decodeSendOrder(reader), transitMs: reader.u48(), ...marked };
  }
  return priorityByte < HAS_ORDER
    ? marked
    : { imported: decodeImportOptions(reader, priorityByte), ...marked };
}

/** Reads the cost of a message. */
export function decodeCost(reader: ByteReader): number {
  const cost = reader.u32();
  if (cost === 0 || cost > COST_MAX) reader.fail();
  return cost;
}

function decodeImportOptions(reader: ByteReader, flags: number): ImportOptions {
  return {
    order: (flags & HAS_ORDER) === 0 ? undefined : decodeSendOrder(reader),
    lookupKey: (flags & HAS_LOOKUP_KEY) === 0 ? undefined : Uint8Array.from(reader.raw(KEY_BYTES)),
  };
}

/** Returns options that share no memory with the bytes from which they were decoded. */
export function copyOptions(options: MessageOptions): MessageOptions {
  const { groupKey, deduplicationKey } = options;
  if (groupKey === undefined && deduplicationKey === undefined) return options;
  return {
    ...options,
    groupKey: groupKey && Uint8Array.from(groupKey),
    deduplicationKey: deduplicationKey && Uint8Array.from(deduplicationKey),
  };
}

/** Reads the name of a slot. */
export function decodeSlotName(reader: ByteReader): string {
  const name = reader.text();
  if (name === "" || name.length > SLOT_LENGTH_MAX) reader.fail();
  return name;
}

/** Reads a byte that is an index into `choices`. Any other byte fails the reader. */
export function decodeChoice<Choice>(
  reader: ByteReader,
  choices: readonly [Choice, ...Choice[]],
): Choice {
  const choice = choices[reader.u8()];
  if (choice === undefined) reader.fail();
  return choice ?? choices[0];
}

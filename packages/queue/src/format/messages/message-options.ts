/**
 * The options with which a job command sends one message:
 *
 *     u8 mask of the fields that follow · [u32 delay] · [16 bytes group key] · [16 bytes deduplication key]
 *     [u8 priority] · [u32 time to live] · [text slot] · [u32 maximum delay] · [u32 time to keep the result]
 *
 * From feature level 6, the delay can be the marker `FROM_DUE_TIME`, which is followed by a u48 delay, and
 * the time to keep the result can have the flag `HAS_OWNER`, which is followed by a text.
 */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { assert } from "@kqueuey/base";
import { durationMs, durationWord } from "../duration.ts";
import { KEY_BYTES } from "../keys.ts";
import { DELAY_MS_MAX, DUE_MS_MAX, KEEP_RESULT_MS_MAX, SLOT_LENGTH_MAX } from "../limits.ts";

/** The priorities, in the order of delivery. The index is persisted. */
export const PRIORITIES = ["high", "normal", "low"] as const;
/** One of `PRIORITIES`. */
export type Priority = (typeof PRIORITIES)[number];

/** The job control options of a message. */
export interface JobOptions {
  /** Ignored in a FIFO queue, like `slot`. */
  readonly priority?: Priority | undefined;
  /** The time to live, from when the message first becomes available: 1 to 2^32 - 1. */
  readonly ttlMs?: number | undefined;
  /** 1 to 128 characters. */
  readonly slot?: string | undefined;
  /** Caps the delay of a slot's waiting message, counted from the first send that is still waiting. */
  readonly maxDelayMs?: number | undefined;
  /** 1 to 86,400,000. */
  readonly keepResultMs?: number | undefined;
  /** With `keepResultMs`, the id of the access key that sent the message. It needs feature level 6. */
  readonly owner?: string | undefined;
}

/** Everything that the state machine needs to know about a new message, apart from its body record. */
export interface MessageOptions extends JobOptions {
  /** Defaults to the queue's delay, which is the only delay in a FIFO queue. */
  readonly delayMs?: number | undefined;
  /** With `delayMs`, makes the retention period count from the due time. It needs feature level 6. */
  readonly retainsFromDue?: true | undefined;
  /** A 16-byte hash of the message group id. */
  readonly groupKey?: Uint8Array | undefined;
  /** For a FIFO queue, a 16-byte hash of the deduplication id. Without it, the message is never a duplicate. */
  readonly deduplicationKey?: Uint8Array | undefined;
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

const HAS_OWNER = 0x8000_0000;
const OWNER_LENGTH_MAX = 128;
const NO_RESULT = { keepResultMs: undefined };

/** Appends the options of a message. */
export function encodeOptions(writer: ByteWriter, options: MessageOptions): void {
  const { delayMs, groupKey, deduplicationKey, priority, ttlMs, slot } = options;
  const { maxDelayMs, keepResultMs } = options;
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
  if (priority !== undefined) writer.u8(PRIORITIES.indexOf(priority));
  if (ttlMs !== undefined) writer.u32(ttlMs);
  if (slot !== undefined) writer.text(slot);
  if (maxDelayMs !== undefined) writer.u32(maxDelayMs);
  if (keepResultMs !== undefined) encodeResultOptions(writer, keepResultMs, options.owner);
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
  const options: MessageOptions = {
    delayMs: (mask & HAS.delay) === 0 ? undefined : delayMs,
    retainsFromDue,
    groupKey: (mask & HAS.group) === 0 ? undefined : reader.raw(KEY_BYTES),
    deduplicationKey: (mask & HAS.deduplication) === 0 ? undefined : reader.raw(KEY_BYTES),
    priority: (mask & HAS.priority) === 0 ? undefined : decodeChoice(reader, PRIORITIES),
    ttlMs: (mask & HAS.ttl) === 0 ? undefined : reader.u32(),
    slot: (mask & HAS.slot) === 0 ? undefined : decodeSlotName(reader),
    maxDelayMs: (mask & HAS.maxDelay) === 0 ? undefined : reader.u32(),
    ...((mask & HAS.keepResult) === 0 ? NO_RESULT : decodeResultOptions(reader)),
  };
  const { ttlMs, keepResultMs = 1 } = options;
  if (delayMs > (retainsFromDue ? DUE_MS_MAX : DELAY_MS_MAX) || ttlMs === 0) reader.fail();
  if (keepResultMs === 0 || keepResultMs > KEEP_RESULT_MS_MAX) reader.fail();
  return options;
}

/** Returns options that share no memory with the bytes from which they were decoded. */
export function copyOptions(options: MessageOptions): MessageOptions {
  const { groupKey, deduplicationKey } = options;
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

/**
 * The marks that make the deduplication key of a cancelled message free again. The state machine does not know the key
 * of a stored message, so a mark is a record under a hash of the message's id. It is stored beside the record of the
 * key and later than that record, so it is kept for at least as long.
 *
 * - A *cancelled* mark says that the message was cancelled. Its key still deduplicates.
 * - A *purged* mark says the same of the messages that a purge has removed from a block of sequence numbers.
 * - A *released* mark hides the record of the key, so that the next send with that key is stored.
 *
 * cancelled-keys.ts and purged-keys.ts explain who writes each of these marks.
 *
 * Two further marks are stored together with the key of a parent. With them, a repeated send can be compared with the
 * original even after that has ended. A *parent* mark has its number of children and whether it allows failures, and a
 * *nested* mark has its own place.
 */

import { ByteReader, ByteWriter } from "@kqueuey/base";
import { COMMAND } from "../commands/command.ts";
import type { StoredMessage } from "../commands/outcome.ts";
import type { QueueId, Sequence } from "../ids.ts";
import type { Key } from "../keys.ts";
import { KEY_BYTES, KEY_WORDS, readKey } from "../keys.ts";
import { decodeOriginals, HAS_OCCUPANTS } from "./originals.ts";
import { asKeyHash, withContent } from "./request-hash.ts";

/** These values are part of the stored hashes, so they must never change. */
const SEEDS = {
  cancelled: 0x6c63_6e63,
  released: 0x736c_6572,
  purged: 0x6772_7570,
  parent: 0x746e_7270,
  nested: 0x7473_656e,
} as const;
const HIGH = 0x1_0000_0000;

/** Returns the request id hash of a mark. Each mixing step is reversible, so different ids have different hashes. */
export function markHashOf(
  mark: keyof typeof SEEDS,
  { queueId, sequence }: StoredMessage,
): Uint8Array {
  const highs = Math.floor(queueId / HIGH) | (Math.floor(sequence / HIGH) << 16);
  const second = queueId ^ mix(sequence ^ SEEDS[mark]);
  const third = highs ^ mix(second);
  const first = sequence ^ mix(third ^ SEEDS[mark]);
  const writer = new ByteWriter(KEY_BYTES);
  for (const word of [first, second, third, 0]) writer.u32(word >>> 0);
  return asKeyHash(writer.take());
}

/** Returns the hash of the mark which says that a message was sent as a parent with these options. */
export function parentMarkOf(
  message: StoredMessage,
  total: number,
  allowFailures: boolean,
): Uint8Array {
  return withContent(markHashOf("parent", message), 2 * total + Number(allowFailures));
}

/**
 * Returns the hash of the mark which says that a parent was sent as the child with this place. The place is named by
 * the outer parent's binary id, because the broker cannot find the address of a parent that has ended.
 */
export function nestedMarkOf(
  message: StoredMessage,
  outerId: Uint8Array,
  index: number,
): Uint8Array {
  const content = outerId.reduce<number>((sum, byte) => mix(sum ^ byte), 0) ^ index;
  return withContent(markHashOf("nested", message), content);
}

/** Returns the key of a released mark among the deduplication records of a FIFO queue. */
export function fifoMarkOf(message: StoredMessage): Key {
  const key = new Uint32Array(KEY_WORDS);
  readKey(markHashOf("released", message), 0, key);
  return key;
}

/** Returns the message that a standard send of one message has stored or joined, given its retry record. */
export function messageOfRecord(record: Uint8Array): StoredMessage | undefined {
  const reader = new ByteReader(record);
  if (reader.u8() !== COMMAND.send) return undefined;
  const message = { queueId: reader.u48() as QueueId, sequence: reader.u48() as Sequence };
  const word = reader.u16();
  if (word % HAS_OCCUPANTS !== 1) return undefined;
  return (word & HAS_OCCUPANTS) === 0 ? message : decodeOriginals(reader)[0];
}

function mix(word: number): number {
  const once = Math.imul(word ^ (word >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return twice ^ (twice >>> 16);
}

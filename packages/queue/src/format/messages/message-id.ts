/** Derives message ids from the queue id and the sequence number, so that ids need not be stored. */
import type { QueueId, Sequence } from "../ids.ts";
import { messageIdKey } from "./cluster-secret.ts";

/** The size of a binary message id. */
export const MESSAGE_ID_BYTES = 16;

/**
 * Returns the id of the message with the given sequence number in `queue`: a version 8 (vendor-defined) UUID made from
 * a keyed 128-bit mix of both numbers. `key` is the cluster secret, of which only `messageIdKey` is used.
 *
 * The same pair always yields the same id. The mix has the rounds of HalfSipHash (add, rotate and xor on 32-bit lanes,
 * 2 + 8 rounds), but it outputs nearly its whole state and can be run backwards. A client can therefore compute the key
 * from its own ids, and then predict or decode any other id. An id must never confer a right.
 */
export function messageId(key: Uint8Array, queue: QueueId, sequence: Sequence): string {
  mix(key, queue, sequence);
  const [a = 0, b = 0, c = 0, d = 0] = mixed;
  // Build the string in one call. Concatenating short strings would create a rope that every reader must traverse.
  // biome-ignore format: a line for each group of digits
  return String.fromCharCode(
    hex(a, 28), hex(a, 24), hex(a, 20), hex(a, 16), hex(a, 12), hex(a, 8), hex(a, 4), hex(a, 0), HYPHEN,
    hex(b, 28), hex(b, 24), hex(b, 20), hex(b, 16), HYPHEN,
    hex(b, 12), hex(b, 8), hex(b, 4), hex(b, 0), HYPHEN,
    hex(c, 28), hex(c, 24), hex(c, 20), hex(c, 16), HYPHEN,
    hex(c, 12), hex(c, 8), hex(c, 4), hex(c, 0),
    hex(d, 28), hex(d, 24), hex(d, 20), hex(d, 16), hex(d, 12), hex(d, 8), hex(d, 4), hex(d, 0),
  );
}

/** Returns the concatenated 16-byte ids of `count` messages with consecutive sequence numbers from `first`. */
export function messageIdRange(
  key: Uint8Array,
  queue: QueueId,
  range: { readonly first: Sequence; readonly count: number },
): Uint8Array {
  const bytes = new Uint8Array(range.count * MESSAGE_ID_BYTES);
  for (let i = 0; i < range.count; i++) {
    writeMessageId(key, queue, { sequence: range.first + i, bytes, at: i * MESSAGE_ID_BYTES });
  }
  return bytes;
}

/** Writes the 16 bytes of one id to `to.bytes` at offset `to.at`. */
export function writeMessageId(
  key: Uint8Array,
  queue: number,
  to: { readonly sequence: number; readonly bytes: Uint8Array; readonly at: number },
): void {
  mix(key, queue, to.sequence);
  const { bytes } = to;
  let { at } = to;
  for (let w = 0; w < 4; w++) {
    const word = mixed[w] ?? 0;
    bytes[at++] = word >>> 24;
    bytes[at++] = word >>> 16;
    bytes[at++] = word >>> 8;
    bytes[at++] = word;
  }
}

/** The result of the last `mix`. Sharing it is safe because each caller consumes it synchronously. */
const mixed = new Uint32Array(4);
const words = new Uint32Array(5);
/** Caches the last key as 32-bit words. A node only ever uses one key. */
const keyWords = new Uint32Array(4);
let keyOfWords: Uint8Array | undefined;

function mix(key: Uint8Array, queue: number, sequence: number): void {
  if (key !== keyOfWords) readKey(key);
  let a = (keyWords[0] ?? 0) ^ 0x736f6d65;
  let b = (keyWords[1] ?? 0) ^ 0x646f7261;
  let c = (keyWords[2] ?? 0) ^ 0x6c796765;
  let d = (keyWords[3] ?? 0) ^ 0x74656462;
  words[0] = queue;
  words[1] = Math.floor(queue / 0x1_0000_0000);
  words[2] = sequence;
  words[3] = Math.floor(sequence / 0x1_0000_0000);
  words[4] = 0xff;
  for (let w = 0; w < 5; w++) {
    const word = words[w] ?? 0;
    d ^= word;
    const rounds = w === 4 ? 8 : 2;
    for (let round = 0; round < rounds; round++) {
      a = (a + b) | 0;
      b = ((b << 5) | (b >>> 27)) ^ a;
      a = (a << 16) | (a >>> 16);
      c = (c + d) | 0;
      d = ((d << 8) | (d >>> 24)) ^ c;
      a = (a + d) | 0;
      d = ((d << 7) | (d >>> 25)) ^ a;
      c = (c + b) | 0;
      b = ((b << 13) | (b >>> 19)) ^ c;
      c = (c << 16) | (c >>> 16);
    }
    a ^= word;
  }
  // Six bits are overwritten with the UUID version (8) and the variant of RFC 9562.
  mixed[0] = a;
  mixed[1] = (b & 0xffff_0fff) | 0x8000;
  mixed[2] = (c & 0x3fff_ffff) | 0x8000_0000;
  mixed[3] = d;
}

/** Fills the key cache. Keys are never mutated, so the identity of the array identifies the key. */
function readKey(secret: Uint8Array): void {
  const key = messageIdKey(secret);
  for (let w = 0; w < 4; w++) {
    const at = w * 4;
    keyWords[w] =
      (key[at] ?? 0) |
      ((key[at + 1] ?? 0) << 8) |
      ((key[at + 2] ?? 0) << 16) |
      ((key[at + 3] ?? 0) << 24);
  }
  keyOfWords = secret;
}

const HYPHEN = 0x2d;

/** Returns the character code of the hex digit at bit position `shift` of `word`. */
function hex(word: number, shift: number): number {
  const digit = (word >>> shift) & 15;
  return digit < 10 ? 0x30 + digit : 0x57 + digit;
}

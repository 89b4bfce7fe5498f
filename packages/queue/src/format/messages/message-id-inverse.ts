/**
 * Inverts `messageId`: recovers a message's sequence number from its id. The mix produces 128 bits, of which the UUID
 * keeps 122, and each of its steps is invertible. A lookup therefore needs no index and takes a fraction of a
 * millisecond, regardless of the number of messages.
 *
 * Only the word that holds the low bits of the sequence number cannot be undone directly, because it enters the mix
 * both before and after its rounds. The known states on both sides leave one equation, `rotl(x + m, 16) + (rotl(x, 17)
 * ^ k) = c`, in which each bit of x follows from the bit below it.
 */
import { equalBytes } from "@kqueuey/base";
import { blockOf, type QueueId, type Sequence } from "../ids.ts";
import { messageIdKey } from "./cluster-secret.ts";
import { MESSAGE_ID_BYTES, writeMessageId } from "./message-id.ts";

const HIGH = 0x1_0000_0000;
/** The final word that the mix absorbs. */
const END_WORD = 0xff;

interface Lanes {
  a: number;
  b: number;
  c: number;
  d: number;
}

/** Parses a UUID into 16 bytes. Returns undefined if the text is not a UUID. */
export function messageIdBytes(text: string): Uint8Array | undefined {
  if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text)) return undefined;
  const bytes = new Uint8Array(MESSAGE_ID_BYTES);
  for (let byte = 0, at = 0; byte < MESSAGE_ID_BYTES; byte++, at += 2) {
    if (text[at] === "-") at += 1;
    bytes[byte] = (hexValue(text.charCodeAt(at)) << 4) | hexValue(text.charCodeAt(at + 1));
  }
  return bytes;
}

/** Only the codes of letters have bit 6, and their low four bits count from 1 in both cases. */
function hexValue(code: number): number {
  return (code & 15) + 9 * (code >>> 6);
}

/**
 * Returns the sequence number that has this id in `queue`, or undefined if none has. It searches the numbers below
 * `end` that are in the same block as `end - 1`. `key` is the key that `messageId` used.
 */
export function sequenceOfId(
  key: Uint8Array,
  id: Uint8Array,
  { queue, end }: { readonly queue: QueueId; readonly end: number },
): Sequence | undefined {
  const before = initialLanes(key);
  absorb(before, queue);
  absorb(before, Math.floor(queue / HIGH));
  const { a, b, c, d } = wordsOf(id);
  const high = blockOf(end - 1);
  const lowBits = 32 - Math.clz32(end - 1 - high * HIGH);
  // Try all values of the six bits that the UUID version and variant replaced.
  for (let lost = 0; lost < 64; lost++) {
    const after = { a, b, c, d };
    after.b = (after.b & ~0xf000) | ((lost & 15) << 12);
    after.c = (after.c & 0x3fff_ffff) | ((lost >>> 4) << 30);
    unabsorb(after, END_WORD, 8);
    unabsorb(after, high, 2);
    for (const low of wordsBetween(before, after, lowBits)) {
      const sequence = high * HIGH + low;
      if (sequence === 0 || sequence >= end) continue;
      if (isIdOf(key, queue, sequence, id)) return sequence as Sequence;
    }
  }
  return undefined;
}

const candidate = new Uint8Array(MESSAGE_ID_BYTES);

/** Whether a message has this id. The test costs a small fraction of an inversion. */
export function isIdOf(key: Uint8Array, queue: number, sequence: number, id: Uint8Array): boolean {
  writeMessageId(key, queue, { sequence, bytes: candidate, at: 0 });
  return equalBytes(candidate, id);
}

function initialLanes(key: Uint8Array): Lanes {
  const { a, b, c, d } = wordsOf(messageIdKey(key), true);
  return { a: a ^ 0x736f6d65, b: b ^ 0x646f7261, c: c ^ 0x6c796765, d: d ^ 0x74656462 };
}

function wordsOf(bytes: Uint8Array, isLittleEndian = false): Lanes {
  // A DataView would make V8 move each of these small arrays off its heap.
  const word = (at: number): number => {
    let value = 0;
    for (let byte = 0; byte < 4; byte++)
      value = (value << 8) | (bytes[at * 4 + (isLittleEndian ? 3 - byte : byte)] ?? 0);
    return value;
  };
  return { a: word(0), b: word(1), c: word(2), d: word(3) };
}

/** Absorbs one word in the same way as the mix in message-id.ts. */
function absorb(lanes: Lanes, word: number): void {
  lanes.d ^= word;
  for (let round = 0; round < 2; round++) {
    lanes.a = (lanes.a + lanes.b) | 0;
    lanes.b = rotateLeft(lanes.b, 5) ^ lanes.a;
    lanes.a = rotateLeft(lanes.a, 16);
    lanes.c = (lanes.c + lanes.d) | 0;
    lanes.d = rotateLeft(lanes.d, 8) ^ lanes.c;
    lanes.a = (lanes.a + lanes.d) | 0;
    lanes.d = rotateLeft(lanes.d, 7) ^ lanes.a;
    lanes.c = (lanes.c + lanes.b) | 0;
    lanes.b = rotateLeft(lanes.b, 13) ^ lanes.c;
    lanes.c = rotateLeft(lanes.c, 16);
  }
  lanes.a ^= word;
}

/** Undoes `absorb`: given the `word` that was mixed into the hash state `lanes`, restores the earlier state. */
function unabsorb(lanes: Lanes, word: number, rounds: number): void {
  lanes.a ^= word;
  for (let round = 0; round < rounds; round++) {
    lanes.c = rotateLeft(lanes.c, 16);
    lanes.b = rotateLeft(lanes.b ^ lanes.c, 19);
    lanes.c = (lanes.c - lanes.b) | 0;
    lanes.d = rotateLeft(lanes.d ^ lanes.a, 25);
    lanes.a = (lanes.a - lanes.d) | 0;
    lanes.d = rotateLeft(lanes.d ^ lanes.c, 24);
    lanes.c = (lanes.c - lanes.d) | 0;
    lanes.a = rotateLeft(lanes.a, 16);
    lanes.b = rotateLeft(lanes.b ^ lanes.a, 27);
    lanes.a = (lanes.a - lanes.b) | 0;
  }
  lanes.d ^= word;
}

function rotateLeft(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}

/** Returns the words of up to `bits` bits that lead from `before` to `after`, together with false positives. */
function wordsBetween(before: Lanes, after: Lanes, bits: number): number[] {
  // x is the word xor `before.d`. Lane c after the first addition of the second round is known without x.
  const last = rotateLeft(after.c, 16);
  const c = (last - rotateLeft(after.b ^ last, 19)) | 0;
  const m = (before.c + (rotateLeft(before.b, 5) ^ (before.a + before.b))) | 0;
  const k = rotateLeft(rotateLeft(after.d ^ after.a ^ before.d, 25) ^ c, 24);
  const words: number[] = [];
  // Compared with the word 0, a word of n >= 16 bits moves the low halves of the two terms by at most 2^(n-16) and
  // 2^(n-15). A larger error in the low half of the equation therefore rules out all such words.
  const error = ((rotateLeft(before.d + m, 16) + (rotateLeft(before.d, 17) ^ k) - c) << 16) >> 16;
  if (Math.abs(error) >= 1 << (Math.max(16, bits) - 14)) return words;
  for (let guess = 0; guess < 4; guess++) {
    const x = solve({ c, m, k }, guess);
    if (x !== undefined) words.push((x ^ before.d) >>> 0);
  }
  return words;
}

/** Solves the equation in the file header for x, given a guess of bit 15 of x and of the carry into bit 16 of x + m. */
function solve(of: { c: number; m: number; k: number }, guess: number): number | undefined {
  const { c, m, k } = of;
  const isCarried = guess >>> 1;
  let inner = isCarried;
  let outer = 0;
  let below = guess & 1;
  let x = 0;
  for (let bit = 0; bit < 32; bit++) {
    if (bit === 16) inner = 0;
    const at = (bit + 16) & 31;
    const other = below ^ ((k >>> bit) & 1);
    const sum = ((c >>> bit) & 1) ^ other ^ outer;
    outer = (sum + other + outer) >>> 1;
    const added = (m >>> at) & 1;
    below = sum ^ added ^ inner;
    inner = (below + added + inner) >>> 1;
    x |= below << at;
  }
  return below === (guess & 1) && inner === isCarried ? x : undefined;
}

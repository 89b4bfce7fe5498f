/** The 16-byte keys that stand for message groups, deduplication ids and receive attempts. */

/** A 16-byte key (a message group, deduplication or attempt key) as four words. */
export type Key = Uint32Array;

/** The size of a `Key` in bytes. */
export const KEY_BYTES = 16;
/** The size of a `Key` in 32-bit words. */
export const KEY_WORDS = 4;

/** Whether two keys are equal. */
export function sameKey(a: Key, b: Key): boolean {
  return a[0] === b[0] && a[1] === b[1] && a[2] === b[2] && a[3] === b[3];
}

/** Reads the key at offset `at` into `into`. */
export function readKey(bytes: Uint8Array, at: number, into: Key): void {
  for (let word = 0; word < KEY_WORDS; word++) into[word] = wordAt(bytes, at + word * 4);
}

/** Reads a little-endian 32-bit word. */
export function wordAt(bytes: Uint8Array, at: number): number {
  const high = (byteAt(bytes, at + 3) << 8) | byteAt(bytes, at + 2);
  return ((high << 16) | (byteAt(bytes, at + 1) << 8) | byteAt(bytes, at)) >>> 0;
}

function byteAt(bytes: Uint8Array, at: number): number {
  return bytes[at] ?? 0;
}

/** Packs a group key into a string, for use as the key of a map. */
export function keyText(key: Key): string {
  const [a, b, c, d] = [key[0] ?? 0, key[1] ?? 0, key[2] ?? 0, key[3] ?? 0];
  // Each argument is truncated to its low 16 bits.
  return String.fromCharCode(a, a >>> 16, b, b >>> 16, c, c >>> 16, d, d >>> 16);
}

const scratch: Key = new Uint32Array(KEY_WORDS);

/** Returns the `keyText` of the key with these 16 bytes. */
export function keyTextOf(bytes: Uint8Array): string {
  readKey(bytes, 0, scratch);
  return keyText(scratch);
}

/** Returns the 16 bytes of the key from which `keyText` has made this string. */
export function keyBytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(KEY_BYTES);
  for (let at = 0; at < KEY_BYTES; at++) bytes[at] = text.charCodeAt(at >> 1) >> (8 * (at % 2));
  return bytes;
}

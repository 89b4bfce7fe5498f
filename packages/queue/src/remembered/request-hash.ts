/**
 * The 16 bytes by which a call is known again. They are read and written one by one: V8 keeps so few in its heap, and a
 * `DataView` of them would have it move them out first, for every call.
 */

/** After a minute or two only the first of them are left. */
export const LATE_HASH_BYTES = 12;
/** What follows them in the hash of a key: "key!". Of other hashes one in four billion ends so, which does no harm. */
const KEY_MARK = Uint8Array.of(0x6b, 0x65, 0x79, 0x21);
/** Of the number that stands for a content. */
const CONTENT_BYTES = 4;

/** The hash of a call with this content. Each content has another one, and in the bytes that are left, too. */
export function withContent(hash: Uint8Array, content: number): Uint8Array {
  const mixed = new Uint8Array(hash);
  for (let byte = 0; byte < CONTENT_BYTES; byte++) {
    const at = LATE_HASH_BYTES - 1 - byte;
    mixed[at] = (hash[at] ?? 0) ^ (content >>> (8 * byte));
  }
  return mixed;
}

/** The hash of a send that is one for a day, whatever it sends: its command is remembered for so long. */
export function asKeyHash(hash: Uint8Array): Uint8Array {
  const marked = new Uint8Array(hash);
  marked.set(KEY_MARK, LATE_HASH_BYTES);
  return marked;
}

export function isKeyHash(hash: Uint8Array): boolean {
  for (let at = 0; at < KEY_MARK.length; at++) {
    if (hash[LATE_HASH_BYTES + at] !== KEY_MARK[at]) return false;
  }
  return true;
}

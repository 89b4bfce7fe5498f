/**
 * Derives variants of the 16-byte request id hash. The bytes are accessed one by one because V8 stores such small
 * arrays on its heap, and creating a `DataView` would move the array off the heap for every request.
 */

/** The request archive keeps only this many leading bytes of a hash. */
export const ARCHIVED_HASH_BYTES = 12;
/**
 * The last four bytes ("key!") of a deduplication key's hash. One in four billion request id hashes has the same ending
 * by chance. That is harmless: such a request id is just kept for longer.
 */
const KEY_MARK = Uint8Array.of(0x6b, 0x65, 0x79, 0x21);
/** The last four bytes ("bat!") of a batch key's hash. */
const BATCH_MARK = Uint8Array.of(0x62, 0x61, 0x74, 0x21);
/** The size of the content checksum. */
const CONTENT_BYTES = 4;

/** Mixes a 32-bit content checksum into a request id hash, within the bytes that the archive keeps. */
export function withContent(hash: Uint8Array, content: number): Uint8Array {
  const mixed = new Uint8Array(hash);
  for (let byte = 0; byte < CONTENT_BYTES; byte++) {
    const at = ARCHIVED_HASH_BYTES - 1 - byte;
    mixed[at] = (hash[at] ?? 0) ^ (content >>> (8 * byte));
  }
  return mixed;
}

/**
 * Marks a hash as that of a deduplication key, so that its send is deduplicated for a day regardless of its content.
 */
export function asKeyHash(hash: Uint8Array): Uint8Array {
  const marked = new Uint8Array(hash);
  marked.set(KEY_MARK, ARCHIVED_HASH_BYTES);
  return marked;
}

/** Whether `asKeyHash` marked the hash that begins at `start`. */
export function isKeyHash(hash: Uint8Array, start = 0): boolean {
  return hasMark(hash, start, KEY_MARK);
}

/** Marks a hash as that of a batch key, which is routed like a request id but kept as long as a deduplication key. */
export function asBatchHash(hash: Uint8Array): Uint8Array {
  const marked = new Uint8Array(hash);
  marked.set(BATCH_MARK, ARCHIVED_HASH_BYTES);
  return marked;
}

/** Whether `asBatchHash` marked the hash that begins at `start`. */
export function isBatchHash(hash: Uint8Array, start = 0): boolean {
  return hasMark(hash, start, BATCH_MARK);
}

function hasMark(hash: Uint8Array, start: number, mark: Uint8Array): boolean {
  for (let at = 0; at < mark.length; at++) {
    if (hash[start + ARCHIVED_HASH_BYTES + at] !== mark[at]) return false;
  }
  return true;
}

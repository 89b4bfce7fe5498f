/**
 * Selects the partition of a queue that a call goes to. A client computes the same hash as the server, so that it can
 * call the partition's leader directly. Stored retry records are found by this hash, so it must never change.
 */

/** Returns a 32-bit hash of a request id. Modulo the number of partitions, it is the index of the call's partition. */
export function routeOfRequestId(requestId: string): number {
  let hash = 0x811c_9dc5;
  for (let at = 0; at < requestId.length; at++) {
    hash = Math.imul(hash ^ requestId.charCodeAt(at), 0x0100_0193);
  }
  // The low bits of FNV-1a depend only on the low bits of the characters, so the high bits are mixed into them.
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  return (hash ^ (hash >>> 13)) >>> 0;
}

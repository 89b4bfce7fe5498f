/**
 * Selects the partition of a queue that a call goes to. A client computes the same hash as the server, so that it can
 * call the partition's leader directly. Stored retry records are found by this hash, so it must never change.
 */

/**
 * What selects a call's partition: the request id of a send or receive, or the Raft group that issued the call's first
 * receipt.
 */
export type PartitionKey = string | number;

const BASE64_URL = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
/** A receipt begins with this byte, followed by its Raft group as a little-endian u16. */
const RECEIPT_VERSION = 1;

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

/**
 * Returns the Raft group that issued a receipt handle or the head of packed receipts, or 0 if the format is unknown.
 * The receipt is not verified, so the result is only good for routing.
 */
export function groupOfReceipt(receipt: string | Uint8Array): number {
  let bits = 0;
  if (typeof receipt === "string") {
    for (let at = 0; at < 4; at++) bits = (bits << 6) | BASE64_URL.indexOf(receipt[at] ?? "=");
  } else {
    for (let at = 0; at < 3; at++) bits = (bits << 8) | (receipt[at] ?? 0);
  }
  return bits >> 16 === RECEIPT_VERSION ? ((bits >> 8) & 0xff) | ((bits & 0xff) << 8) : 0;
}

/** Distinguishes TLS from plaintext on a port that accepts both. */

/** Returns whether a connection's first bytes start a TLS handshake record. */
export function isTlsStart(first: Uint8Array): boolean {
  return first[0] === 0x16;
}

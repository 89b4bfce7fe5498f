/** Whether a connection that began with these bytes speaks TLS: its first record is a handshake's. */
export function isTlsStart(first: Uint8Array): boolean {
  return first[0] === 0x16;
}

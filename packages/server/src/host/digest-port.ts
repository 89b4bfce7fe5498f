/**
 * The interface through which the server computes the MD5 checksums of SQS messages, so that it can use a native
 * implementation.
 */
export interface Digests {
  /**
   * Returns the MD5 (RFC 1321) of `bytes` in lower-case hex. SQS clients use it as a checksum of bodies and attributes.
   * It provides no security.
   */
  md5(bytes: Uint8Array): string;
}

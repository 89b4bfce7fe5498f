/** Base64 (RFC 4648, section 4) for binary message attributes, page tokens and task handles. */

/** `Buffer` skips invalid characters and also accepts the URL-safe alphabet, so the input is validated first. */
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** Encodes with padding. */
export function encodeBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("base64");
}

/** Returns undefined if `text` is not base64. Up to two padding characters are allowed, but none is required. */
export function decodeBase64(text: string): Uint8Array | undefined {
  if (!BASE64.test(text)) return undefined;
  const paddingAt = text.indexOf("=");
  const digits = paddingAt < 0 ? text : text.slice(0, paddingAt);
  // A single digit in the last group has too few bits for a byte.
  if (digits.length % 4 === 1) return undefined;
  return new Uint8Array(Buffer.from(digits, "base64"));
}

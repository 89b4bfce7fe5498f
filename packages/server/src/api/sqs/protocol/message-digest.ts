/**
 * Computes the MD5 digests that SQS clients verify. For the attribute digest, the attributes are sorted by name, and
 * each contributes its name, its type (with label), one transport byte (1 for string, 2 for binary) and its value.
 * Name, type and value are each preceded by a 4-byte big-endian length. Source: Amazon SQS Developer Guide,
 * "Calculating the MD5 message digest for message attributes".
 */
import { encodeUtf8 } from "@kqueuey/base";
import type { MessageAttribute } from "../../../broker/broker.ts";
import type { Digests } from "../../../host/digest-port.ts";

/** Encodes a digest as lower-case hex. */
export function hexOf(digest: Uint8Array): string {
  return Buffer.from(digest.buffer, digest.byteOffset, digest.byteLength).toString("hex");
}

/** Decodes a digest from lower-case hex. */
export function digestOf(hex: string): Uint8Array {
  const digest = new Uint8Array(hex.length / 2);
  for (let at = 0; at < digest.length; at++) {
    digest[at] = digitValue(hex.charCodeAt(2 * at)) * 16 + digitValue(hex.charCodeAt(2 * at + 1));
  }
  return digest;
}

/** The value of a lower-case hex digit, given its character code. */
function digitValue(code: number): number {
  return code <= 0x39 ? code - 0x30 : code - 0x57;
}

/** The hex MD5 digest of one or more attributes. Their order does not matter. */
export function attributesDigest(
  digests: Digests,
  attributes: readonly MessageAttribute[],
): string {
  const parts: Uint8Array[] = [];
  let length = 0;
  const add = (bytes: Uint8Array): void => {
    parts.push(bytes);
    length += bytes.length;
  };
  const addWithLength = (bytes: Uint8Array): void => {
    add(bigEndian(bytes.length));
    add(bytes);
  };
  for (const { name, type, value } of [...attributes].sort(byName)) {
    addWithLength(encodeUtf8(name));
    addWithLength(encodeUtf8(type));
    add(isBinary(type) ? BINARY : TEXT);
    addWithLength(value);
  }
  const joined = new Uint8Array(length);
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return digests.md5(joined);
}

/** Whether `type` is "Binary", with or without a custom label. */
export function isBinary(type: string): boolean {
  return type === "Binary" || type.startsWith("Binary.");
}

const TEXT = new Uint8Array([1]);
const BINARY = new Uint8Array([2]);

/** Names contain no surrogates, so UTF-16 order is the same as UTF-8 byte order. */
function byName(a: MessageAttribute, b: MessageAttribute): number {
  return a.name < b.name ? -1 : 1;
}

function bigEndian(value: number): Uint8Array {
  return new Uint8Array([value >>> 24, value >>> 16, value >>> 8, value]);
}

/**
 * Fast truncated SHA-256 and HMAC. The digests are requested from Node as latin1 strings, which costs half as much as
 * buffers.
 */
import { hash } from "node:crypto";
import { assert } from "@kqueuey/base";

/** The block size and the digest size of SHA-256. */
const BLOCK_BYTES = 64;
const HASH_BYTES = 32;

/** The first `count` bytes of the SHA-256 of a text. */
export function digestOf(text: string, count: number): Uint8Array {
  return firstBytes(hash("sha256", text, "binary"), count);
}

/**
 * Returns a function that computes the first `count` bytes of HMAC-SHA-256 (RFC 2104) keyed with `secret`. It uses two
 * one-shot hashes, which cost a third as much as Node's `Hmac` object.
 */
export function createMac(secret: Uint8Array, count: number): (bytes: Uint8Array) => Uint8Array {
  const inner = paddedBlock(secret, 0x36);
  const outer = paddedBlock(secret, 0x5c, HASH_BYTES);
  return (bytes) => {
    outer.write(hash("sha256", Buffer.concat([inner, bytes]), "binary"), BLOCK_BYTES, "binary");
    return firstBytes(hash("sha256", outer, "binary"), count);
  };
}

/**
 * Like `createMac`, but for texts, and with the whole HMAC in hex as the result. It allocates no buffer while the texts
 * have the same length.
 */
export function createTextMac(secret: Uint8Array): (text: string) => string {
  let inner = paddedBlock(secret, 0x36);
  const outer = paddedBlock(secret, 0x5c, HASH_BYTES);
  return (text) => {
    const length = Buffer.byteLength(text);
    if (inner.length !== BLOCK_BYTES + length) inner = paddedBlock(secret, 0x36, length);
    inner.write(text, BLOCK_BYTES);
    outer.write(hash("sha256", inner, "binary"), BLOCK_BYTES, "binary");
    return hash("sha256", outer, "hex");
  };
}

/** Returns the key block of an HMAC, followed by room for a message. */
function paddedBlock(secret: Uint8Array, pad: number, messageBytes = 0): Buffer {
  assert(secret.length <= BLOCK_BYTES, "a longer secret would have to be hashed first");
  const block = Buffer.alloc(BLOCK_BYTES + messageBytes, pad);
  secret.forEach((byte, at) => {
    block[at] = byte ^ pad;
  });
  return block;
}

function firstBytes(latin1: string, count: number): Uint8Array {
  const bytes = new Uint8Array(count);
  for (let at = 0; at < count; at++) bytes[at] = latin1.charCodeAt(at);
  return bytes;
}

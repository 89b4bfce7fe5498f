/** Generators of random message bodies, which no system can compress or deduplicate. */
import { randomBytes } from "node:crypto";

const POOL_BYTES = 1_048_576;

/** Returns a body generator. Bodies are views into one random pool, so generating one copies no bytes. */
export function bodySource(bytes: number): () => Uint8Array {
  const pool = randomBytes(Math.max(POOL_BYTES, 4 * bytes));
  let at = 0;
  return () => {
    at = at + bytes > pool.length - bytes ? (at + 7) % bytes : at + bytes;
    return pool.subarray(at, at + bytes);
  };
}

/** Returns a generator of random strings that need no escaping in JSON. */
export function textSource(bytes: number): () => string {
  const pool = randomBytes(POOL_BYTES).toString("base64url");
  let at = 0;
  return () => {
    at = at + 2 * bytes > pool.length ? at % 7 : at + bytes;
    return pool.slice(at, at + bytes);
  };
}

/** Returns a body whose first four bytes hold `number`, so that the receiver can identify the message. */
export function numberedBody(number: number, source: () => Uint8Array): Uint8Array {
  const body = Uint8Array.from(source());
  new DataView(body.buffer).setUint32(0, number);
  return body;
}

/** Reads the number that `numberedBody` stored in a body. */
export function numberOf(body: Uint8Array): number {
  return new DataView(body.buffer, body.byteOffset, body.byteLength).getUint32(0);
}

/**
 * Creates and verifies receipt handles. All handles of one grant (the leases that one receive creates) share one MAC,
 * which is keyed with the cluster secret.
 */
import { assert, type GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { Base64Url, Grant, GrantedOutcome, Mac, Receipt } from "@kqueuey/queue";
import {
  CLUSTER_SECRET_BYTES,
  decodeReceipt,
  decodeReceiptRun,
  encodeGrantReceipts,
  fencingToken,
  GRANT_BYTES,
  grantMac,
  packReceipts,
} from "@kqueuey/queue";
import type { ReceiptRun } from "../broker.ts";
import { createMac } from "../messages/digests.ts";

/** The length of the truncated MAC in a receipt. */
const MAC_BYTES = 16;
/**
 * The number of slots in the MAC cache. Each running job may have a grant of its own, which every renewal presents
 * again. The number is prime, so that grants of any constant size use all slots.
 */
const MAC_CACHE_SIZE = 16_381;
const SLOT_BYTES = GRANT_BYTES + MAC_BYTES;

let viewed: { readonly bytes: Uint8Array; readonly view: Buffer } | undefined;

/** The handles of the native API. Node's base64 is much faster than a portable one. */
const NATIVE_CODEC: Base64Url = {
  encode: (bytes) => viewOf(bytes).toString("base64url"),
  decode: (text) => decodeExactly(text, "base64url"),
};

/**
 * The same bytes in standard base64, which always ends in "=". Amazon SQS uses this alphabet, and libraries that wrap
 * its handles rely on the absence of hyphens.
 */
const SQS_CODEC: Base64Url = {
  encode: (bytes) => viewOf(bytes).toString("base64"),
  // A plus sign arrives as a space if a Query request has the handle without URL encoding.
  decode: (text) => decodeExactly(text.replaceAll(" ", "+"), "base64"),
};

/** Encodes and decodes the receipts of one cluster. */
export class Receipts {
  readonly #mac: Mac;

  /** `secret` must be the whole cluster secret, because message ids reveal its first half. */
  constructor(secret: Uint8Array) {
    assert(secret.length === CLUSTER_SECRET_BYTES, "receipts need the whole cluster secret");
    this.#mac = withCache(createMac(secret, MAC_BYTES));
  }

  /** Returns one receipt handle for each message of the grant, in order. */
  make(group: GroupId, grant: GrantedOutcome, usesSqsHandles = false): string[] {
    const grantFirst = fencingToken(grant.grantFirst);
    const whole = { group, queueId: grant.queueId, grantFirst, grantCount: grant.grantCount };
    const mac = grantMac(whole, this.#mac);
    return encodeGrantReceipts(whole, grant, {
      mac16: mac,
      base64: usesSqsHandles ? SQS_CODEC : NATIVE_CODEC,
    });
  }

  /** Returns the receipts of a whole grant in packed form. */
  pack(group: GroupId, grant: GrantedOutcome): ReceiptRun {
    const grantFirst = fencingToken(grant.grantFirst);
    const whole = { group, queueId: grant.queueId, grantFirst, grantCount: grant.grantCount };
    return { tail: grantMac(whole, this.#mac), ...packReceipts(whole, grant) };
  }

  /** Verifies packed receipts and returns their grant, or undefined if this cluster did not issue them. */
  readRun(run: ReceiptRun): Grant | undefined {
    const result = decodeReceiptRun(run, this.#mac);
    return result.ok ? result.grant : undefined;
  }

  /** Decodes a handle of either alphabet. Returns undefined if this cluster did not issue it. */
  read(handle: string): Receipt | undefined {
    const result = decodeReceipt(
      handle,
      this.#mac,
      handle.endsWith("=") ? SQS_CODEC : NATIVE_CODEC,
    );
    return result.ok ? result.receipt : undefined;
  }
}

/** The queue package encodes from the same buffer repeatedly, so one cached view is enough. */
function viewOf(bytes: Uint8Array): Buffer {
  if (viewed?.bytes !== bytes)
    viewed = { bytes, view: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength) };
  return viewed.view;
}

/** Node's decoder is lenient, so the text is accepted only if its bytes encode to the same text. */
function decodeExactly(text: string, encoding: "base64" | "base64url"): Uint8Array | undefined {
  const bytes = Buffer.from(text, encoding);
  return bytes.toString(encoding) === text ? bytes : undefined;
}

/**
 * Caches the MACs of recent grants. Each slot holds a grant and then its MAC. An empty slot matches no grant, because a
 * grant starts with a version other than 0. A result is valid only until the next call.
 */
function withCache(mac: Mac): Mac {
  const slots = new Uint8Array(MAC_CACHE_SIZE * SLOT_BYTES);
  const result = new Uint8Array(MAC_BYTES);
  return (grant) => {
    assert(grant.length === GRANT_BYTES && grant[0] !== 0, "only a grant has a cached MAC");
    const start = slotOf(grant) * SLOT_BYTES;
    let equal = 0;
    while (equal < GRANT_BYTES && slots[start + equal] === grant[equal]) equal += 1;
    if (equal < GRANT_BYTES) {
      slots.set(mac(grant), start + GRANT_BYTES);
      slots.set(grant, start);
    }
    for (let at = 0; at < MAC_BYTES; at++) result[at] = slots[start + GRANT_BYTES + at] ?? 0;
    return result;
  };
}

/** Returns the cache slot of an encoded grant: its bytes as a little-endian number, modulo the number of slots. */
function slotOf(grant: Uint8Array): number {
  let slot = 0;
  for (let at = grant.length - 1; at >= 0; at--) {
    slot = (slot * 256 + (grant[at] ?? 0)) % MAC_CACHE_SIZE;
  }
  return slot;
}

/** Creates the error for a receipt handle, or without one for packed receipts, that the queue did not issue. */
export function invalidReceipt(handle?: string): KQueueyError {
  if (handle === undefined) {
    const text =
      "the packed receipts were not issued by this cluster for this queue: pass them exactly as received";
    return new KQueueyError("RECEIPT_INVALID", text);
  }
  const shown = handle.length > 80 ? `${handle.slice(0, 80)}…` : handle;
  return new KQueueyError(
    "RECEIPT_INVALID",
    `receipt handle "${shown}" was not issued by this cluster for this queue: pass it exactly as received`,
  );
}

/**
 * Creates and verifies receipt handles. All handles of one grant (the leases that one receive creates) share one MAC,
 * which is keyed with the cluster secret.
 */
import { assert, equalBytes, type GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { Base64Url, Grant, GrantedOutcome, Mac, Receipt } from "@kqueuey/queue";
import {
  CLUSTER_SECRET_BYTES,
  decodeReceipt,
  decodeReceiptRun,
  encodeGrantReceipts,
  fencingToken,
  grantMac,
  packReceipts,
} from "@kqueuey/queue";
import type { ReceiptRun } from "../broker.ts";
import { createMac } from "../messages/digests.ts";

/** The length of the truncated MAC in a receipt. */
const MAC_BYTES = 16;
/** The number of slots in the MAC cache. It is prime, so that grants of any constant size use all of them. */
const MAC_CACHE_SIZE = 251;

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
  /** Recent grants and their MACs, each in the slot of `slotOf`. Receipts usually come back soon and together. */
  readonly #macCache = new Array<{ readonly grant: Uint8Array; readonly mac: Uint8Array }>(
    MAC_CACHE_SIZE,
  );

  /** `secret` must be the whole cluster secret, because message ids reveal its first half. */
  constructor(secret: Uint8Array) {
    assert(secret.length === CLUSTER_SECRET_BYTES, "receipts need the whole cluster secret");
    const make = createMac(secret, MAC_BYTES);
    this.#mac = (bytes) => {
      const slot = slotOf(bytes);
      const cached = this.#macCache[slot];
      if (cached !== undefined && equalBytes(bytes, cached.grant)) return cached.mac;
      const mac = make(bytes);
      this.#macCache[slot] = { grant: new Uint8Array(bytes), mac };
      return mac;
    };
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

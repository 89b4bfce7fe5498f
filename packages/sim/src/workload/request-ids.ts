/**
 * Generates unique request ids for simulated clients. Each id also has a string key, which the auditor can recompute
 * from a log entry to match the entry with a call in the history.
 */
import { toHex } from "@kqueuey/base";
import { asBatchHash, asKeyHash, type RequestId } from "@kqueuey/queue";

/** A request id and the key by which the history and the auditor refer to it. */
export interface NamedRequestId {
  readonly id: RequestId;
  readonly key: string;
}

/** Returns the key of a 16-byte request id. */
export function requestKeyOf(hash: Uint8Array): string {
  return toHex(hash);
}

/** Returns the request id with this hash. */
export function requestIdOf(hash: Uint8Array): NamedRequestId {
  return { id: { kind: "hash", hash }, key: requestKeyOf(hash) };
}

/** Turns a request id into that of a send with a deduplication key. */
export function asKeyId(named: NamedRequestId): NamedRequestId {
  return named.id.kind === "hash" ? requestIdOf(asKeyHash(named.id.hash)) : named;
}

/** Turns a request id into that of a send or a publish with a batch key. */
export function asBatchId(named: NamedRequestId): NamedRequestId {
  return named.id.kind === "hash" ? requestIdOf(asBatchHash(named.id.hash)) : named;
}

/** Generates the request ids of one client. */
export class RequestIds {
  readonly #seed: number;
  #made = 0;

  constructor(seed: number) {
    this.#seed = seed >>> 0;
  }

  next(): NamedRequestId {
    this.#made += 1;
    const hash = new Uint8Array(16);
    const view = new DataView(hash.buffer);
    // The first word is evenly distributed, like that of a real hash, because hash tables index by it.
    view.setUint32(0, Math.imul(this.#made, 0x9e3779b1) >>> 0, true);
    view.setUint32(4, this.#seed, true);
    view.setUint32(8, this.#made, true);
    return requestIdOf(hash);
  }
}

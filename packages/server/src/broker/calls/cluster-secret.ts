/**
 * Access to the cluster secret, from which receipt handles and message ids are derived. The first leader writes it to
 * the Raft log.
 */
import { KQueueyError } from "@kqueuey/contract";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallEngine } from "./call-engine.ts";
import { Receipts } from "./receipts.ts";

/** The secret's bytes and the receipt codec keyed with them. */
export interface Secret {
  readonly bytes: Uint8Array;
  readonly receipts: Receipts;
}

/** Reads the secret from the local replica on first use and caches it. */
export class ClusterSecret {
  readonly #engine: CallEngine;
  #secret: Secret | undefined;

  constructor(engine: CallEngine) {
    this.#engine = engine;
  }

  /** Throws UNAVAILABLE until this node has applied the entry that contains the secret. */
  get(): Secret {
    if (this.#secret !== undefined) return this.#secret;
    const bytes = this.#engine.replica(METADATA_GROUP)?.machine.secret;
    if (bytes === undefined) {
      throw new KQueueyError("UNAVAILABLE", "this node is still starting: try again shortly");
    }
    this.#secret = { bytes, receipts: new Receipts(bytes) };
    return this.#secret;
  }
}

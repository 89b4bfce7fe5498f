/** The cluster's secret, of which receipts and message ids are made. The first leader gives it to the log. */
import { KQueueyError } from "@kqueuey/contract";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "./directory.ts";
import { Receipts } from "./receipts.ts";

export interface Secret {
  readonly bytes: Uint8Array;
  readonly receipts: Receipts;
}

export class ClusterSecret {
  readonly #engine: NodeEngine;
  #secret: Secret | undefined;

  constructor(engine: NodeEngine) {
    this.#engine = engine;
  }

  /** Throws UNAVAILABLE while this node has not read so far. */
  get(): Secret {
    if (this.#secret !== undefined) return this.#secret;
    const bytes = this.#engine.replica(CATALOGUE)?.machine.secret;
    if (bytes === undefined) {
      throw new KQueueyError("UNAVAILABLE", "this node is still starting: try again shortly");
    }
    this.#secret = { bytes, receipts: new Receipts(bytes) };
    return this.#secret;
  }
}

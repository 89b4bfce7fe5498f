/** Decides which failures stop the engine, and reports only the first of them to the host. */
import { assert } from "@kqueuey/base";
import type { OpenRejection, StoreFailure } from "@kqueuey/storage";
import type { NodeEvents } from "../api/node-config.ts";

/** Records whether the engine has stopped on a failure. */
export class FatalErrors {
  readonly #events: NodeEvents;
  #hasFailed = false;

  constructor(events: NodeEvents) {
    this.#events = events;
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /**
   * Handles a failure to load the state. Corruption is ignored here, because the store reports it itself after marking
   * the directory for the next start.
   */
  loadFailed(what: StoreFailure): void {
    if (what.code !== "damaged") this.storeFailed(what);
  }

  storeFailed(what: StoreFailure): void {
    if (what.newer !== undefined) {
      this.rejectDirectory({ kind: "newer-format", ...what.newer });
    } else if (what.code === "no-space") {
      this.#events.log("warn", "storage.full", { what: what.message });
    } else if (what.code !== "closed") {
      this.die(`storage: ${what.message}`);
    }
  }

  /**
   * Stops the engine, leaving the data directory unchanged, because the directory is incompatible with this version or
   * this configuration.
   */
  rejectDirectory(rejection: OpenRejection): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#events.openRejected(rejection);
  }

  die(reason: string): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    assert(reason.length > 0, "a fatal error must have a reason");
    this.#events.fatal(reason);
  }
}

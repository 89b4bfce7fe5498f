/**
 * Serializes the calls of an access key that count what exists before they add to it. Concurrent calls would all see
 * the same count and could together exceed the key's limit.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Host } from "../../host/host-port.ts";

/** A call that has waited longer than this fails as retryable, because the cluster may be unavailable. */
const WAIT_MS_MAX = 5_000;

/** Runs calls one at a time per access key. */
export class CallSerializer {
  readonly #last = new Map<string, Promise<void>>();
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  run<T>(id: string, call: () => Promise<T>): Promise<T> {
    const sinceMs = this.#host.monotonicMs();
    const result = (this.#last.get(id) ?? Promise.resolve()).then(() => {
      if (this.#host.monotonicMs() - sinceMs <= WAIT_MS_MAX) return call();
      const reason = `timed out behind other calls of access key ${id}`;
      throw new KQueueyError("UNAVAILABLE", `${reason}: retry later`);
    });
    const settled = result.then(
      () => undefined,
      () => undefined,
    );
    this.#last.set(id, settled);
    void settled.then(() => {
      if (this.#last.get(id) === settled) this.#last.delete(id);
    });
    return result;
  }
}

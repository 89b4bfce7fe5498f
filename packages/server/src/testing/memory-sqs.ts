/** The SQS API of one in-memory node, behind a simulated connection that can be reset before the response arrives. */
import type { PlainHandler, PlainRequest, PlainResponse } from "../http/exchange.ts";
import type { MemoryWire } from "./memory-wire.ts";

/** Passes requests to an SQS handler over a `MemoryWire`. */
export class MemorySqs {
  readonly #api: PlainHandler;
  readonly #wire: MemoryWire;
  /** The functions that abort the requests in flight. */
  readonly #pending = new Set<(code: string) => void>();

  constructor(api: PlainHandler, wire: MemoryWire) {
    this.#api = api;
    this.#wire = wire;
  }

  /** Sends a request. A failure rejects with the same error codes as a real socket. */
  request(request: PlainRequest): Promise<PlainResponse> {
    const { signal } = request;
    // A request that is already aborted is never sent.
    if (signal.aborted) return Promise.reject(networkError("ECONNRESET"));
    return new Promise((resolve, reject) => {
      const abort = (code: string): void => {
        settle();
        reject(networkError(code));
      };
      const onAbort = (): void => abort("ECONNRESET");
      const settle = (): void => {
        this.#pending.delete(abort);
        signal.removeEventListener("abort", onAbort);
      };
      const deliver = (response: PlainResponse): void => {
        if (!this.#pending.has(abort)) {
          response.deliveryHooks?.undelivered();
        } else if (this.#wire.losesResponse()) {
          response.deliveryHooks?.written();
          abort("ECONNRESET");
        } else {
          settle();
          resolve(runDeliveryHooks(response));
        }
      };
      this.#pending.add(abort);
      signal.addEventListener("abort", onAbort);
      this.#wire.direction()(() => {
        this.#api.handle(request).then((response) => {
          this.#wire.direction()(() => deliver(response));
        }, reject);
      });
    });
  }

  /** Resets all requests in flight, as a crash does. */
  end(): void {
    for (const abort of [...this.#pending]) abort("ECONNRESET");
  }
}

/** Runs a response's delivery hooks as the listener does before writing. */
export function runDeliveryHooks(response: PlainResponse): PlainResponse {
  const { deliveryHooks } = response;
  if (deliveryHooks === undefined) return response;
  if (deliveryHooks.stillFresh()) {
    deliveryHooks.written();
    return response;
  }
  deliveryHooks.undelivered();
  return deliveryHooks.stale;
}

/** Creates an error with a socket error code such as ECONNRESET. */
export function networkError(code: string): Error {
  return Object.assign(new Error(`the connection to the node failed: ${code}`), { code });
}

/** The SQS API of one process of a node in memory: as behind a connection, which may end before the answer is there. */
import type { PlainHandler, PlainRequest, PlainResponse } from "../http/exchange.ts";
import type { MemoryWire } from "./memory-wire.ts";

export class MemorySqs {
  readonly #api: PlainHandler;
  readonly #wire: MemoryWire;
  /** What ends the requests that are under way. */
  readonly #pending = new Set<(code: string) => void>();

  constructor(api: PlainHandler, wire: MemoryWire) {
    this.#api = api;
    this.#wire = wire;
  }

  /** Rejects as a host's socket does. */
  request(request: PlainRequest): Promise<PlainResponse> {
    const { signal } = request;
    // Whoever gave up before it began sends nothing.
    if (signal.aborted) return Promise.reject(networkError("ECONNRESET"));
    return new Promise((resolve, reject) => {
      const cut = (code: string): void => {
        settle();
        reject(networkError(code));
      };
      const onAbort = (): void => cut("ECONNRESET");
      const settle = (): void => {
        this.#pending.delete(cut);
        signal.removeEventListener("abort", onAbort);
      };
      const answer = (response: PlainResponse): void => {
        if (!this.#pending.has(cut)) {
          response.handover?.undelivered();
        } else if (this.#wire.losesAnswer()) {
          response.handover?.written();
          cut("ECONNRESET");
        } else {
          settle();
          resolve(handOver(response));
        }
      };
      this.#pending.add(cut);
      signal.addEventListener("abort", onAbort);
      this.#wire.direction()(() => {
        this.#api.handle(request).then((response) => {
          this.#wire.direction()(() => answer(response));
        }, reject);
      });
    });
  }

  /** The process is gone. */
  end(): void {
    for (const cut of [...this.#pending]) cut("ECONNRESET");
  }
}

/** As the listener does before it writes. */
function handOver(response: PlainResponse): PlainResponse {
  const { handover } = response;
  if (handover === undefined) return response;
  if (handover.stillFresh()) {
    handover.written();
    return response;
  }
  handover.undelivered();
  return handover.stale;
}

export function networkError(code: string): Error {
  return Object.assign(new Error(`the connection to the node ended: ${code}`), { code });
}

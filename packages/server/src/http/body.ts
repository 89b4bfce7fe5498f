/** Reads a request body into memory, within a per-request limit and a budget that all requests share. */

import type { BodySemaphore, ReleasePermit } from "./body-semaphore.ts";
import type { BodyRejection } from "./exchange.ts";
import type { HttpLimits } from "./limits.ts";
import type { NodeRequest } from "./node-types.ts";

/**
 * The result of reading a body. `gone` means that the client disconnected or violated the protocol, so no response is
 * needed.
 */
export type BodyResult =
  | {
      readonly kind: "read";
      readonly bytes: Uint8Array;
      readonly releasePermit?: ReleasePermit | undefined;
    }
  | { readonly kind: "rejected"; readonly rejection: BodyRejection }
  | { readonly kind: "gone" };

/** Limits the total size of the request bodies in flight on all connections. */
export class BodyBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Reserves `bytes`. Returns false, and reserves nothing, if they do not fit. */
  take(bytes: number): boolean {
    if (this.#bytes + bytes > this.#bytesMax) return false;
    this.#bytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }
}

/** The limits that all request bodies share. */
export interface SharedBodyLimits {
  readonly budget: BodyBudget;
  readonly semaphore: BodySemaphore;
}

/** A larger body needs a permit from the semaphore. */
const LARGE_BYTES = 65_536;
/** The size assumed for a large body without a Content-Length. */
const UNDECLARED_BYTES = 1_048_576;
/** A sender that stalls for this long loses its permit, so that it does not block others. */
const STALLED_MS = 3_000;

/**
 * Reads the body to its end. Bytes beyond `bodyBytesMax` are read and discarded, because a client that is still writing
 * would not see the response. A client that sends four times the limit is disconnected ("gone").
 *
 * A body that was read still holds its bytes in the budget and, if it is large, its permit. The caller must release
 * `bytes.length` bytes and the permit after responding.
 */
export function readBody(
  request: NodeRequest,
  limits: HttpLimits,
  shared: SharedBodyLimits,
): Promise<BodyResult> {
  const declared = request.headers["content-length"];
  if (declared === "0" || hasNoBody(request)) {
    request.resume();
    return Promise.resolve(EMPTY_BODY);
  }
  return new Promise((resolve) => new BodyReader(request, limits, { shared, resolve }).start());
}

class BodyReader {
  readonly #request: NodeRequest;
  readonly #limits: HttpLimits;
  readonly #shared: SharedBodyLimits;
  readonly #resolve: (result: BodyResult) => void;
  readonly #chunks: Buffer[] = [];
  #bytesSeen = 0;
  #bytesReserved = 0;
  #rejection: BodyRejection | undefined;
  #isSettled = false;
  #hasRequestedPermit = false;
  #releasePermit: ReleasePermit | undefined;
  #stallTimer: NodeJS.Timeout | undefined;

  constructor(
    request: NodeRequest,
    limits: HttpLimits,
    rest: { readonly shared: SharedBodyLimits; readonly resolve: (result: BodyResult) => void },
  ) {
    this.#request = request;
    this.#limits = limits;
    this.#shared = rest.shared;
    this.#resolve = rest.resolve;
  }

  start(): void {
    const request = this.#request;
    const declared = Number(request.headers["content-length"]);
    // Both events can also follow "end", in which case they are ignored.
    request.on("error", () => this.#settle({ kind: "gone" }));
    request.on("close", () => this.#settle({ kind: "gone" }));
    request.on("end", () => this.#ended());
    if (declared > this.#limits.bodyBytesMax) this.#reject(this.#tooLarge);
    else if (declared > LARGE_BYTES) this.#acquirePermit(declared);
    request.on("data", (chunk: Buffer) => this.#read(chunk));
  }

  get #tooLarge(): BodyRejection {
    return { reason: "too-large", bytesMax: this.#limits.bodyBytesMax };
  }

  #read(chunk: Buffer): void {
    this.#bytesSeen += chunk.length;
    const { bodyBytesMax } = this.#limits;
    if (this.#bytesSeen > bodyBytesMax * 4) this.#request.destroy();
    if (this.#rejection !== undefined) return;
    this.#stallTimer?.refresh();
    if (this.#bytesSeen > bodyBytesMax) {
      this.#reject(this.#tooLarge);
    } else if (this.#shared.budget.take(chunk.length)) {
      this.#bytesReserved += chunk.length;
      this.#chunks.push(chunk);
      if (this.#bytesSeen > LARGE_BYTES && !this.#hasRequestedPermit)
        this.#acquirePermit(UNDECLARED_BYTES);
    } else {
      this.#reject({ reason: "busy" });
    }
  }

  /** Pauses the request until the permit is granted. */
  #acquirePermit(bytes: number): void {
    const request = this.#request;
    this.#hasRequestedPermit = true;
    let isWaiting = true;
    this.#shared.semaphore.acquire(bytes, (release) => {
      isWaiting = false;
      if (this.#isSettled) {
        release?.();
        return;
      }
      if (release === undefined) this.#reject({ reason: "busy" });
      else {
        this.#releasePermit = release;
        this.#stallTimer = setTimeout(release, STALLED_MS);
      }
      request.resume();
    });
    if (isWaiting) request.pause();
  }

  #reject(rejection: BodyRejection): void {
    this.#rejection = rejection;
    this.#chunks.length = 0;
  }

  #ended(): void {
    const rejection = this.#rejection;
    if (rejection !== undefined) this.#settle({ kind: "rejected", rejection });
    else {
      const bytes = joined(this.#chunks, this.#bytesSeen);
      this.#settle({ kind: "read", bytes, releasePermit: this.#releasePermit });
    }
  }

  #settle(result: BodyResult): void {
    // Resolving a promise twice is harmless, but Node tracks each further attempt, so avoid it.
    if (this.#isSettled) return;
    this.#isSettled = true;
    clearTimeout(this.#stallTimer);
    if (result.kind !== "read") {
      this.#shared.budget.release(this.#bytesReserved);
      this.#releasePermit?.();
    }
    this.#resolve(result);
  }
}

const EMPTY_BODY: BodyResult = { kind: "read", bytes: new Uint8Array(0) };

/** Whether an HTTP/1.1 request's headers announce no body. HTTP/2 signals that by ending the stream instead. */
function hasNoBody(request: NodeRequest): boolean {
  return (
    request.httpVersionMajor === 1 &&
    request.headers["content-length"] === undefined &&
    request.headers["transfer-encoding"] === undefined
  );
}

function joined(chunks: readonly Buffer[], length: number): Uint8Array {
  const [first] = chunks;
  return chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks, length);
}

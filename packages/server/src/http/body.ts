/** Reads a request body into memory, within a per-request limit and a budget that all requests share. */

import { type BodyBudget, Upload } from "./body-budget.ts";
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

/** The limits that all request bodies share. */
export interface SharedBodyLimits {
  readonly budget: BodyBudget;
  readonly semaphore: BodySemaphore;
}

/** A body needs a permit from the semaphore once more than this many bytes have arrived. */
const LARGE_BYTES = 65_536;
/** The size assumed for a large body without a Content-Length. */
const UNDECLARED_BYTES = 1_048_576;
/**
 * A sender that delivers fewer than `PACE_BYTES_MIN` in one interval (1 MiB per second) loses its permit, so that it
 * does not block others. Its upload continues, and it requests another permit when the body is complete.
 */
const PACE_INTERVAL_MS = 250;
const PACE_BYTES_MIN = 262_144;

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
  readonly #semaphore: BodySemaphore;
  readonly #resolve: (result: BodyResult) => void;
  readonly #declaredBytes: number;
  readonly #upload: Upload;
  #bytesSeen = 0;
  #rejection: BodyRejection | undefined;
  #hasEnded = false;
  #isSettled = false;
  #permit: "unneeded" | "waiting" | "held" | "lost" = "unneeded";
  #releasePermit: ReleasePermit | undefined;
  #paceTimer: NodeJS.Timeout | undefined;

  constructor(
    request: NodeRequest,
    limits: HttpLimits,
    rest: { readonly shared: SharedBodyLimits; readonly resolve: (result: BodyResult) => void },
  ) {
    this.#request = request;
    this.#limits = limits;
    this.#semaphore = rest.shared.semaphore;
    this.#resolve = rest.resolve;
    this.#declaredBytes = Number(request.headers["content-length"]);
    this.#upload = new Upload(rest.shared.budget, this.#declaredBytes);
  }

  start(): void {
    const request = this.#request;
    // Both events can also follow "end", in which case they are ignored.
    const onGone = (): void => {
      if (!this.#hasEnded) this.#settle({ kind: "gone" });
    };
    request.on("error", onGone);
    request.on("close", onGone);
    request.on("end", () => {
      this.#hasEnded = true;
      this.#complete();
    });
    if (this.#declaredBytes > this.#limits.bodyBytesMax) this.#reject(this.#tooLarge);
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
    if (this.#bytesSeen > bodyBytesMax) this.#reject(this.#tooLarge);
    else if (!this.#upload.add(chunk)) this.#reject(BUSY);
    else if (this.#bytesSeen > LARGE_BYTES && this.#permit === "unneeded") {
      this.#acquirePermit(this.#declaredBytes || UNDECLARED_BYTES);
    }
  }

  /** Pauses the request until the permit is granted. */
  #acquirePermit(bytes: number): void {
    this.#permit = "waiting";
    this.#request.pause();
    this.#semaphore.acquire(bytes, (release) => {
      if (this.#isSettled) {
        release?.();
        return;
      }
      this.#permit = release === undefined ? "lost" : "held";
      this.#releasePermit = release;
      if (release === undefined) this.#reject(BUSY);
      else if (!this.#hasEnded) this.#watchPace();
      if (this.#hasEnded) this.#complete();
      else this.#request.resume();
    });
  }

  #watchPace(): void {
    const bytesBefore = this.#bytesSeen;
    const check = (): void => {
      if (this.#isSettled) return;
      if (this.#bytesSeen - bytesBefore >= PACE_BYTES_MIN) {
        this.#watchPace();
        return;
      }
      this.#permit = "lost";
      this.#releasePermit?.();
    };
    // The check runs after the next poll for I/O, so that a delay of this process is not blamed on the sender.
    this.#paceTimer = setTimeout(() => setImmediate(check), PACE_INTERVAL_MS);
  }

  #reject(rejection: BodyRejection): void {
    this.#rejection = rejection;
    this.#upload.release();
    this.#releasePermit?.();
  }

  /** Settles a body whose last byte has arrived, as soon as it has the permit that it needs. */
  #complete(): void {
    if (this.#rejection !== undefined) {
      this.#settle({ kind: "rejected", rejection: this.#rejection });
    } else if (this.#permit === "lost") {
      this.#acquirePermit(this.#bytesSeen);
    } else if (this.#permit !== "waiting") {
      const bytes = this.#upload.finish();
      if (bytes === undefined) this.#settle({ kind: "rejected", rejection: BUSY });
      else this.#settle({ kind: "read", bytes, releasePermit: this.#releasePermit });
    }
  }

  #settle(result: BodyResult): void {
    // Resolving a promise twice is harmless, but Node tracks each further attempt, so avoid it.
    if (this.#isSettled) return;
    this.#isSettled = true;
    clearTimeout(this.#paceTimer);
    if (result.kind !== "read") {
      this.#upload.release();
      this.#releasePermit?.();
    }
    this.#resolve(result);
  }
}

const BUSY: BodyRejection = { reason: "busy" };
const EMPTY_BODY: BodyResult = { kind: "read", bytes: new Uint8Array(0) };

/** Whether an HTTP/1.1 request's headers announce no body. HTTP/2 signals that by ending the stream instead. */
function hasNoBody(request: NodeRequest): boolean {
  return (
    request.httpVersionMajor === 1 &&
    request.headers["content-length"] === undefined &&
    request.headers["transfer-encoding"] === undefined
  );
}

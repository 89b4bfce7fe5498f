/**
 * Limits the memory of the request bodies on all connections. A body is charged as its bytes arrive. When the budget
 * runs out, the oldest unfinished uploads are evicted, so senders that stall cannot keep other requests out.
 */

/** An upload that is younger than this is never evicted, so that a burst of requests cannot displace each other. */
const EVICTION_AGE_MS = 1_000;
/** This many chunks are merged into one, because a chunk of one byte takes about a hundred bytes of memory. */
const LOOSE_CHUNKS_MAX = 1_024;

/** An upload that can be discarded. `release` returns its bytes to the budget and marks it as finished. */
export interface Evictable {
  release(): void;
}

/** The total size of the request bodies in flight. */
export class BodyBudget {
  readonly #bytesMax: number;
  readonly #monotonicMs: () => number;
  /** The unfinished uploads with their start times, oldest first. */
  readonly #unfinished = new Map<Evictable, number>();
  #bytes = 0;

  constructor(bytesMax: number, monotonicMs: () => number = () => performance.now()) {
    this.#bytesMax = bytesMax;
    this.#monotonicMs = monotonicMs;
  }

  /** Reserves `bytes`, evicting old uploads if necessary. Returns false, and reserves nothing, if they do not fit. */
  take(bytes: number): boolean {
    while (this.#bytes + bytes > this.#bytesMax) {
      const [oldest] = this.#unfinished;
      if (oldest === undefined || this.#monotonicMs() - oldest[1] < EVICTION_AGE_MS) return false;
      oldest[0].release();
    }
    this.#bytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }

  /** Records whether `upload` is still waiting for bytes, and may therefore be evicted. */
  setUnfinished(upload: Evictable, isUnfinished: boolean): void {
    if (isUnfinished) this.#unfinished.set(upload, this.#monotonicMs());
    else this.#unfinished.delete(upload);
  }
}

/** One request body, which holds its bytes in the budget until it is released or evicted. */
export class Upload {
  readonly #budget: BodyBudget;
  readonly #declaredBytes: number;
  readonly #chunks: Uint8Array[] = [];
  /** The number of leading chunks that are the result of a merge. */
  #merged = 0;
  #bytes = 0;
  #isUnfinished = false;
  #isReleased = false;

  /** `declaredBytes` is the Content-Length, or NaN if the request has none. */
  constructor(budget: BodyBudget, declaredBytes: number) {
    this.#budget = budget;
    this.#declaredBytes = declaredBytes;
  }

  /** Appends a chunk. Returns false if it does not fit or the upload was evicted. */
  add(chunk: Uint8Array): boolean {
    if (!this.charge(chunk.length)) return false;
    const chunks = this.#chunks;
    chunks.push(chunk);
    if (chunks.length - this.#merged === LOOSE_CHUNKS_MAX) {
      this.#merged = chunks.push(Buffer.concat(chunks.splice(this.#merged)));
    }
    this.#setUnfinished(this.#bytes !== this.#declaredBytes);
    return true;
  }

  /** Reserves memory for this body, such as its decompressed form. Returns false as `add` does. */
  charge(bytes: number): boolean {
    if (this.#isReleased || !this.#budget.take(bytes)) return false;
    // The budget may have evicted this very upload to make room.
    if (this.#isReleased) this.#budget.release(bytes);
    else this.#bytes += bytes;
    return !this.#isReleased;
  }

  /** Returns the complete body, or undefined if the upload was evicted. */
  finish(): Uint8Array | undefined {
    if (this.#isReleased) return undefined;
    this.#setUnfinished(false);
    const chunks = this.#chunks;
    const body = chunks.length === 1 ? chunks[0] : Buffer.concat(chunks);
    chunks.length = 0;
    return body;
  }

  /** Discards the chunks and returns their bytes to the budget. Further calls do nothing. */
  release(): void {
    this.#isReleased = true;
    this.#setUnfinished(false);
    this.#chunks.length = 0;
    this.#budget.release(this.#bytes);
    this.#bytes = 0;
  }

  #setUnfinished(isUnfinished: boolean): void {
    if (isUnfinished === this.#isUnfinished) return;
    this.#isUnfinished = isUnfinished;
    this.#budget.setUnfinished(this, isUnfinished);
  }
}

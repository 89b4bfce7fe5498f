/**
 * Decides how much garbage V8's heap may hold. It keeps the heap small for as long as that costs little CPU time.
 *
 * A node with small messages has about 30 MiB of live objects, and few of its new objects survive. V8 would still let
 * the young generation grow to 128 MiB on Node 24, which saves hardly any work.
 *
 * Large frames and entries pass through off-heap memory at the rate of the traffic, and V8 counts that memory toward
 * the limit of the heap. With a low limit, batches of 1 KiB bodies cause several full collections a second, which take
 * up to a third of the CPU time. Frequent full collections therefore raise the limits for a while.
 */

const MIB = 1_048_576;
/** The young generation consists of two semi-spaces of this size. */
const SEMI_SPACE_BYTES = 16 * MIB;
/** A young collection takes longer in a large heap, so a semi-space may also have this fraction of the old space. */
const SEMI_SPACE_FRACTION = 1 / 8;
/** How much the heap may grow from one full collection to the next. */
const GROWING_PERCENT = { normal: 50, raised: 400 };
/** Two full collections within this time raise the limits. */
export const FREQUENT_WITHIN_MS = 3_000;
/** How long the limits stay raised. */
export const RAISED_FOR_MS = 30_000;

/** The current size of the heap. */
export interface HeapSizes {
  readonly semiSpaceBytes: number;
  readonly oldBytes: number;
}

/** The limits that V8 should apply at its next collection. */
export interface HeapSettings {
  readonly growingPercent: number;
  /** Whether the young generation may double. */
  readonly mayYoungGrow: boolean;
}

/** Derives the heap's limits from its size and the frequency of full collections. */
export class HeapPolicy {
  #collectedAtMs = Number.NEGATIVE_INFINITY;
  #raisedUntilMs = Number.NEGATIVE_INFINITY;

  recordFullCollection(atMs: number): void {
    if (atMs - this.#collectedAtMs < FREQUENT_WITHIN_MS) this.#raisedUntilMs = atMs + RAISED_FOR_MS;
    this.#collectedAtMs = atMs;
  }

  settings(nowMs: number, { semiSpaceBytes, oldBytes }: HeapSizes): HeapSettings {
    if (nowMs < this.#raisedUntilMs)
      return { growingPercent: GROWING_PERCENT.raised, mayYoungGrow: true };
    const bytesMax = Math.max(SEMI_SPACE_BYTES, oldBytes * SEMI_SPACE_FRACTION);
    return { growingPercent: GROWING_PERCENT.normal, mayYoungGrow: 2 * semiSpaceBytes <= bytesMax };
  }
}

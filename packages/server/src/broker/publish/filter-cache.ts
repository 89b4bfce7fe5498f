/** A bounded cache of compiled filters. A compiled filter can take a hundred times the memory of its text. */
import { compileFilter, type Filter } from "@kqueuey/contract";
import type { Subscription } from "@kqueuey/queue";

/** A change replaces the object of a subscription, so an entry is never outdated. */
type Filtered = Pick<Subscription, "filter" | "filterScope">;

/** The estimated memory in 64-bit V8 of a filter, and of each of its characters, list elements and conditions. */
const BYTES = { filter: 1_500, character: 4, element: 40, condition: 250 } as const;
/** A filter has at most about this many conditions. Any further elements are values of `anything-but`. */
const CONDITIONS_MAX = 150;

/** Evicts the filters in the order of their compilation, so that a hit costs only a lookup. */
export class FilterCache {
  readonly #bytesMax: number;
  readonly #entries = new Map<Filtered, { readonly filter: Filter; readonly bytes: number }>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns the filter of a subscription, and compiles it if necessary. */
  get(subscription: Filtered): Filter {
    const known = this.#entries.get(subscription);
    if (known !== undefined) return known.filter;
    const filter = compileFilter(subscription.filter, subscription.filterScope);
    const bytes = estimateBytes(subscription.filter);
    this.#entries.set(subscription, { filter, bytes });
    this.#bytes += bytes;
    for (const [oldest, entry] of this.#entries) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#entries.delete(oldest);
      this.#bytes -= entry.bytes;
    }
    return filter;
  }
}

function estimateBytes(text: string): number {
  const elements = text.split(",").length;
  const conditionBytes = Math.min(elements, CONDITIONS_MAX) * BYTES.condition;
  return BYTES.filter + text.length * BYTES.character + elements * BYTES.element + conditionBytes;
}

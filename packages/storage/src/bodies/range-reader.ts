/**
 * Reads segment ranges into the range cache. Concurrent receives from a backlog need neighbouring bodies, so a request
 * can wait for a read that another one has started instead of reading and verifying the same bytes again.
 */
import type { StoreDone } from "../io/store-result.ts";
import { CachedRange, type RangeCache } from "./range-cache.ts";
import type { Missing } from "./record-finder.ts";
import type { SegmentBytes, SegmentSource } from "./segment-source.ts";

/** A disk read in flight. */
export interface PendingRead {
  readonly range: SegmentBytes;
  /** Each receives the range, or undefined if the read was invalidated and must be repeated. */
  readonly waiters: StoreDone<CachedRange | undefined>[];
}

/** Only this many of the latest reads are searched, which keeps a search cheap when a slow disk has thousands. */
const SEARCHED_MAX = 32;

/** Tracks the body reads that one group has in flight. */
export class RangeReader {
  readonly #source: SegmentSource;
  readonly #cache: RangeCache;
  #latest: PendingRead[] = [];
  #invalidations = 0;

  constructor(source: SegmentSource, cache: RangeCache) {
    this.#source = source;
    this.#cache = cache;
  }

  /** Returns a read in flight that covers the missing bytes. The caller may add itself to its waiters. */
  covering({ segment, start, end }: Missing): PendingRead | undefined {
    return this.#latest.findLast(
      ({ range }) =>
        range.segment === segment &&
        start >= range.position &&
        end <= range.position + range.length,
    );
  }

  /** Only a read that `isShared` is cached, and can be awaited by other requests. */
  read(range: SegmentBytes, isShared: boolean, done: StoreDone<CachedRange | undefined>): void {
    const pending = { range, waiters: [done] };
    const invalidations = this.#invalidations;
    if (isShared && this.#latest.push(pending) > SEARCHED_MAX) this.#latest.shift();
    this.#source.read(range, (result) => {
      if (isShared) this.#latest = this.#latest.filter((other) => other !== pending);
      const isValid = result.ok && invalidations === this.#invalidations;
      const value = isValid
        ? new CachedRange(range.segment, range.position, result.value)
        : undefined;
      if (value !== undefined && isShared) this.#cache.add(value);
      for (const waiter of pending.waiters) waiter(result.ok ? { ok: true, value } : result);
    });
  }

  /** Discards the cached ranges and the results of the reads in flight, which may have the bytes before a repair. */
  invalidate(): void {
    this.#invalidations += 1;
    this.#latest = [];
    this.#cache.clear();
  }
}

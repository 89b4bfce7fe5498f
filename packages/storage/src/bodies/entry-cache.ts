/**
 * An in-memory cache of the most recent entries of a Raft log, contiguous up to the last entry. The entries share their
 * data with Raft and the WAL writer, so nothing is copied. Only durable entries are evicted.
 *
 * The cache holds a reference to each pooled entry, which also protects the entry while the WAL writes it. Only
 * eviction releases that reference, because a write of a truncated entry may still be in flight.
 */
import { assert, type BufferPool, type Term } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { EntryMap } from "./entry-map.ts";

/** Estimated memory overhead of an entry: the entry object and its typed array. */
const ENTRY_BYTES = 256;
/** A cache keeps this many bytes even of entries without live bodies, for followers that lag a little. */
export const SPENT_BYTES_MAX: number = 2 * 1_048_576;
/** Larger entries are never evicted early. They arrive so fast that a follower can lag by the whole cache. */
export const SPENT_ENTRY_BYTES_MAX: number = 16 * 1_024;

/** A size-limited cache of the log's suffix. */
export class EntryCache {
  /**
   * The term in which this node is the leader. Entries of that term were built here and need no verification. Entries
   * from other leaders may hold corrupt bodies.
   */
  ownTerm: Term | undefined;
  readonly #buffers: BufferPool | undefined;
  #bytesMax: number;
  #entries: (Entry | undefined)[] = [];
  /** Position in `#entries` of the oldest entry still held. */
  #head = 0;
  #bytes = 0;

  /**
   * The cache uses about `bytesMax` bytes of memory. It exceeds the limit only for entries that are not durable yet.
   */
  constructor(bytesMax: number, buffers?: BufferPool) {
    this.#buffers = buffers;
    this.#bytesMax = bytesMax;
  }

  /** Changes the size limit, which takes effect at the next `evict`. */
  bound(bytesMax: number): void {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The oldest entry's index; undefined when empty. */
  get firstIndex(): number | undefined {
    return this.#entries[this.#head]?.index;
  }

  /** Returns an entry that the caller may keep. Its memory is never reused. */
  get(index: number): Entry | undefined {
    const entry = this.peek(index);
    if (entry !== undefined) this.#buffers?.pin(entry.data);
    return entry;
  }

  /** Adds references to the cached, pooled entries that contain these bodies, and returns the data to release. */
  retain(bodies: readonly { readonly entry: number }[]): readonly Uint8Array[] {
    const retained: Uint8Array[] = [];
    let previous: number | undefined;
    for (const { entry } of bodies) {
      if (entry === previous) continue;
      previous = entry;
      const data = this.peek(entry)?.data;
      if (data !== undefined && this.#buffers?.retain(data) === true) retained.push(data);
    }
    return retained;
  }

  /** Returns an entry whose data is valid only until its eviction, unless the caller has retained it. */
  peek(index: number): Entry | undefined {
    // Evicted slots hold undefined, so an older index needs no range check.
    const first = this.firstIndex;
    return first === undefined ? undefined : this.#entries[this.#head + index - first];
  }

  /** Adds the log's next entry. */
  push(entry: Entry): void {
    const last = this.#entries.at(-1);
    const follows = this.#head === this.#entries.length || last?.index === entry.index - 1;
    assert(follows, "cached entries have no gaps");
    this.#entries.push(entry);
    this.#buffers?.retain(entry.data);
    this.#bytes += weightOf(entry);
  }

  /** Removes the entries from `index` on. */
  truncateFrom(index: number): void {
    while (this.#entries.length > this.#head) {
      const last = this.#entries.at(-1);
      if (last === undefined || last.index < index) return;
      this.#bytes -= weightOf(last);
      this.#entries.pop();
    }
  }

  /**
   * Evicts the oldest entries, up to index `durable`, until the cache is within its limit. It also evicts old, small
   * entries from which `map` says that no body will be delivered any more.
   */
  evict(durable: number, map?: Pick<EntryMap, "isSpent">): void {
    while (this.#bytes > Math.min(this.#bytesMax, SPENT_BYTES_MAX)) {
      const oldest = this.#entries[this.#head];
      if (oldest === undefined || oldest.index > durable) break;
      const isSmall = oldest.data.length <= SPENT_ENTRY_BYTES_MAX;
      if (this.#bytes <= this.#bytesMax && !(isSmall && map?.isSpent(oldest.index) === true)) break;
      this.#bytes -= weightOf(oldest);
      this.#buffers?.release(oldest.data);
      this.#entries[this.#head] = undefined;
      this.#head += 1;
    }
    if (this.#head < 1024 || this.#head * 2 < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#head);
    this.#head = 0;
  }

  clear(): void {
    this.#entries = [];
    this.#head = 0;
    this.#bytes = 0;
  }
}

function weightOf(entry: Entry): number {
  return ENTRY_BYTES + entry.data.length;
}

const FOLLOWER_CACHE_FRACTION = 1 / 32;

/**
 * Returns the cache size of a follower, which serves no bodies. The cache is kept small because cached entries survive
 * into the garbage collector's old generation, where every 64 MiB would cause a full heap marking.
 */
export function followerCacheBytes(cacheBytesMax: number): number {
  return cacheBytesMax * FOLLOWER_CACHE_FRACTION;
}

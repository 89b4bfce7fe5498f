/**
 * The in-memory view of the Raft log: its bounds, the term of every entry, and a cache of the newest entries (the
 * tail). Older entries are only in storage. Terms are run-length encoded, with one run per term, so the consistency
 * check (paper §5.3) never reads the disk.
 *
 *     base          tailFirst                 last
 *      | terms only   |  terms and entries      |
 */
import { assert, logIndex, must, term } from "@kqueuey/base";
import type { Entry, TermRun } from "./types.ts";

/** The fixed cost that each entry adds to memory and window accounting. */
const ENTRY_OVERHEAD_BYTES = 32;

/** The placeholder for evicted slots before `#head`. */
const DROPPED: Entry = {
  term: term(0),
  index: logIndex(0),
  kind: "commands",
  data: new Uint8Array(0),
};

/** Returns the size of an entry for memory and window accounting. */
export function entryBytes(entry: Entry): number {
  return entry.data.length + ENTRY_OVERHEAD_BYTES;
}

/** The bounds, terms and cached entries of one node's log. */
export class RaftLog {
  #baseIndex: number;
  #baseTerm: number;
  #lastIndex: number;
  // Parallel arrays: run i covers the entries from #runFrom[i] up to the next run, and they all have #runTerm[i].
  readonly #runFrom: number[] = [];
  readonly #runTerm: number[] = [];
  // The tail is #tail[#head …]. Eviction advances #head, and the array is compacted occasionally.
  #tail: Entry[] = [];
  #head = 0;
  #tailBytes = 0;

  /** Restores a log whose entries follow (base.index, base.term). */
  constructor(
    base: { readonly index: number; readonly term: number },
    runs: readonly TermRun[],
    last: { readonly index: number; readonly tail: readonly Entry[] },
  ) {
    this.#baseIndex = base.index;
    this.#baseTerm = base.term;
    this.#lastIndex = last.index;
    assert(last.index >= base.index, "the log ends before its base");
    for (const run of runs) {
      assert(run.from > (this.#runFrom.at(-1) ?? base.index), "term runs ascend by index");
      assert(run.term >= (this.#runTerm.at(-1) ?? base.term), "term runs ascend by term");
      this.#runFrom.push(run.from);
      this.#runTerm.push(run.term);
    }
    assert((this.#runFrom[0] ?? last.index + 1) === base.index + 1, "term runs cover the log");
    let expected = last.index - last.tail.length + 1;
    assert(expected > base.index, "the tail is part of the log");
    for (const entry of last.tail) {
      assert(entry.index === expected, "the tail is contiguous");
      assert(entry.term === this.termAt(expected), "the tail agrees with the term runs");
      this.#tail.push(entry);
      this.#tailBytes += entryBytes(entry);
      expected += 1;
    }
  }

  /** The index just before the first entry, up to which the log is compacted. */
  get baseIndex(): number {
    return this.#baseIndex;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  get lastTerm(): number {
    return this.#runTerm.at(-1) ?? this.#baseTerm;
  }

  /** The first index that is cached in memory, or lastIndex + 1 if the cache is empty. */
  get tailFirst(): number {
    return this.#lastIndex - (this.#tail.length - this.#head) + 1;
  }

  /** The total size of the cached entries. */
  get tailBytes(): number {
    return this.#tailBytes;
  }

  /**
   * Returns true if every term after `since` and up to `upTo` has an entry in this log. If so, the leader of each of
   * those terms had all the entries that precede its own.
   */
  hasEveryTermAfter(since: number, upTo: number): boolean {
    let missing = upTo;
    for (let at = this.#runTerm.length - 1; missing > since && at >= 0; at--) {
      // Recovery may split the entries of one term into several runs.
      if (this.#runTerm[at] === missing) missing -= 1;
      else if (missing > must(this.#runTerm[at], "run")) return false;
    }
    return missing <= since;
  }

  /** Returns the term of the entry at `index`, or undefined if `index` is before the base or after the end. */
  termAt(index: number): number | undefined {
    if (index < this.#baseIndex || index > this.#lastIndex) return undefined;
    if (index === this.#baseIndex) return this.#baseTerm;
    return this.#runTerm[this.#runAt(index)];
  }

  /** Returns true if the log contains the entry (index, term) or has it as its base. */
  matches(index: number, term: number): boolean {
    return this.termAt(index) === term;
  }

  /** Returns true if a log that ends at (index, term) is at least as up to date as this one (paper §5.4.1). */
  isUpToDate(index: number, term: number): boolean {
    const own = this.lastTerm;
    return term > own || (term === own && index >= this.#lastIndex);
  }

  /**
   * Returns the highest index at or below `index` whose term is at most `term`, or the base if there is none. Skipping
   * whole terms lets the leader and a follower find where their logs diverge in one round trip per conflicting term
   * rather than one per entry.
   */
  lastWithTermAtMost(index: number, term: number): number {
    let at = Math.min(index, this.#lastIndex);
    while (at > this.#baseIndex) {
      const run = this.#runAt(at);
      if (must(this.#runTerm[run], "run") <= term) return at;
      at = must(this.#runFrom[run], "run") - 1;
    }
    return this.#baseIndex;
  }

  /** Returns the entry at `index`, which must be in memory. */
  entry(index: number): Entry {
    const first = this.tailFirst;
    assert(index >= first && index <= this.#lastIndex, "entry is not in memory");
    return must(this.#tail[this.#head + index - first], "missing entry in the tail");
  }

  /** Returns the cached entries from `from` to `upTo`, limited to `bytesMax` but always at least one. */
  slice(from: number, upTo: number, bytesMax: number): Entry[] {
    const first = this.tailFirst;
    assert(from >= first && from <= upTo && upTo <= this.#lastIndex, "slice is not in memory");
    const begin = this.#head + from - first;
    const limit = this.#head + upTo - first;
    let end = begin;
    let bytes = 0;
    for (; end <= limit; end++) {
      bytes += entryBytes(must(this.#tail[end], "missing entry in the tail"));
      if (bytes > bytesMax && end > begin) break;
    }
    return this.#tail.slice(begin, end);
  }

  /** Appends the next entry. */
  append(entry: Entry): void {
    assert(entry.index === this.#lastIndex + 1, "append leaves a gap");
    assert(entry.term >= this.lastTerm, "terms must not decrease along the log");
    if (this.#runTerm.length === 0 || entry.term !== this.lastTerm) {
      this.#runFrom.push(entry.index);
      this.#runTerm.push(entry.term);
    }
    this.#tail.push(entry);
    this.#tailBytes += entryBytes(entry);
    this.#lastIndex = entry.index;
  }

  /** Drops the entries at and after `index`. */
  truncateFrom(index: number): void {
    assert(index > this.#baseIndex && index <= this.#lastIndex, "truncation outside the log");
    while (this.#tail.length > this.#head && this.#lastIndex >= index) {
      this.#tailBytes -= entryBytes(must(this.#tail.pop(), "missing entry in the tail"));
      this.#lastIndex -= 1;
    }
    this.#lastIndex = index - 1;
    while ((this.#runFrom.at(-1) ?? 0) >= index) {
      this.#runFrom.pop();
      this.#runTerm.pop();
    }
  }

  /** Evicts the oldest cached entries until at most `bytesMax` bytes remain, but none above `upTo`. */
  trim(upTo: number, bytesMax: number): void {
    let first = this.tailFirst;
    while (first <= upTo && this.#tailBytes > bytesMax) {
      this.#dropFirst();
      first += 1;
    }
    this.#compactTail();
  }

  /** Drops the entries up to and including `upTo`, which becomes the new base. */
  compact(upTo: number): void {
    const term = must(this.termAt(upTo), "compaction outside the log");
    this.#baseIndex = upTo;
    this.#baseTerm = term;
    // Keep the run that contains `upTo`, because it may extend beyond it.
    const removed = this.#runAt(upTo);
    this.#runFrom.splice(0, removed);
    this.#runTerm.splice(0, removed);
    while (this.tailFirst <= upTo) this.#dropFirst();
    this.#compactTail();
  }

  /** Drops all entries and makes (index, term) the new base. */
  reset(index: number, term: number): void {
    this.#baseIndex = index;
    this.#baseTerm = term;
    this.#lastIndex = index;
    this.#runFrom.length = 0;
    this.#runTerm.length = 0;
    this.#dropTail();
  }

  #runAt(index: number): number {
    let low = 0;
    let high = this.#runFrom.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (must(this.#runFrom[middle], "run") <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #dropFirst(): void {
    this.#tailBytes -= entryBytes(must(this.#tail[this.#head], "missing entry in the tail"));
    // The slot is reclaimed later, but release the data now: 64 batches of bodies can take tens of MiB.
    this.#tail[this.#head] = DROPPED;
    this.#head += 1;
  }

  #dropTail(): void {
    this.#tail = [];
    this.#head = 0;
    this.#tailBytes = 0;
  }

  /** Copies the tail once more than half of its array is evicted, which keeps eviction amortised O(1). */
  #compactTail(): void {
    if (this.#head * 2 <= this.#tail.length) return;
    this.#tail = this.#tail.slice(this.#head);
    this.#head = 0;
  }
}

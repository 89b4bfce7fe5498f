/**
 * One Raft group's log, stored in the write-ahead log (WAL) that all groups share. It tracks which appends are pending
 * and which are durable, caches the newest entries, records the disk locations of all entries, and knows the term of
 * every entry.
 */
import {
  assert,
  type Crc32,
  type GroupId,
  type LogIndex,
  logIndex,
  must,
  type Term,
} from "@kqueuey/base";
import type { Entry, HardState } from "@kqueuey/raft";
import type { Appended, AppendRequest } from "../api/store-types.ts";
import type { EntryCache } from "../bodies/entry-cache.ts";
import type { EntryLocation, EntryMap } from "../bodies/entry-map.ts";
import { IN_MEMORY, isBodySegment } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import { corruptionFailure, type StoreDone, type StoreFailure } from "../io/store-result.ts";
import type { EntryRepairer } from "../repair/entry-repair.ts";
import { entryKindCode, entryKindOf, type Placements } from "../wal/placements.ts";
import type { LogPoint, TermRun, Wal } from "../wal/types.ts";

/** Dependencies of `LogTail`. */
export interface LogTailDeps {
  readonly wal: Pick<Wal, "append">;
  readonly group: GroupId;
  readonly crc32: Crc32;
  readonly map: EntryMap;
  readonly cache: EntryCache;
  readonly source: SegmentSource;
  readonly repairer: Pick<EntryRepairer, "salvage">;
  /** See `WalAppend.checksumOf`. */
  readonly checksumOf?: (entry: Entry) => number;
  /** The index of the latest checkpoint. */
  covered(): number;
  readonly failed: (failure: StoreFailure) => void;
}

/** The recovered extent, terms and hard state that a `LogTail` starts from. */
export interface LogStart {
  readonly base: LogPoint;
  readonly last: LogPoint;
  readonly termRuns: readonly TermRun[];
  readonly hardState: HardState | undefined;
}

/** An append that is not durable yet. */
interface PendingAppend {
  readonly request: AppendRequest;
  readonly appended: Appended;
  readonly done: StoreDone<Appended>;
  /** Entries above this index were truncated by a later append. */
  validUpTo: number;
  handedOver: boolean;
}

/** Appends, truncates and reads the entries of one group's Raft log. */
export class LogTail {
  readonly #deps: LogTailDeps;
  #base: LogPoint;
  #last: LogPoint;
  #durable: LogIndex;
  #hardState: HardState | undefined;
  #termRuns: TermRun[];
  /** Pending appends, in order. Those already submitted to the WAL come first. */
  #waiting: PendingAppend[] = [];
  /** Set by `close`: the failure that all later appends receive. */
  #closed: StoreFailure | undefined;

  constructor(deps: LogTailDeps, start: LogStart) {
    this.#deps = deps;
    this.#base = start.base;
    this.#last = start.last;
    this.#durable = start.last.index;
    this.#hardState = start.hardState;
    this.#termRuns = [...start.termRuns];
  }

  get base(): LogPoint {
    return this.#base;
  }
  get last(): LogPoint {
    return this.#last;
  }
  get durableIndex(): LogIndex {
    return this.#durable;
  }
  /** The newest hard state that is durable. */
  get hardState(): HardState | undefined {
    return this.#hardState;
  }
  /** Number of appends that are not durable yet. */
  get waiting(): number {
    return this.#waiting.length;
  }

  /**
   * Returns the term of an entry in the log or of the base (the entry just before the log), or undefined for any other
   * index.
   */
  termAt(index: number): Term | undefined {
    if (index === this.#base.index) return this.#base.term;
    if (index < this.#base.index || index > this.#last.index) return undefined;
    let low = 0;
    let high = this.#termRuns.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (must(this.#termRuns[middle], "term run").from <= index) low = middle + 1;
      else high = middle;
    }
    return must(this.#termRuns[low - 1], "every entry has a term").term;
  }

  append(request: AppendRequest, done: StoreDone<Appended>): void {
    const first = request.entries[0];
    assert(
      first !== undefined || request.hardState !== undefined,
      "an append has entries or a hard state",
    );
    if (first !== undefined) {
      assert(first.index > this.#base.index, "an append starts after the base of the log");
      assert(first.index <= this.#last.index + 1, "an append leaves no gap");
      if (first.index <= this.#last.index) this.#truncateFrom(first.index);
      for (const entry of request.entries) this.#addEntry(entry);
    }
    if (this.#closed !== undefined) {
      // The entries are still recorded, because the node may apply committed entries until it learns of the failure.
      done({ ok: false, failure: this.#closed });
      return;
    }
    const { index, term } = this.#last;
    const waiting: PendingAppend = {
      request,
      appended: { index, term },
      done,
      validUpTo: Number.MAX_SAFE_INTEGER,
      handedOver: false,
    };
    this.#waiting.push(waiting);
    this.flush();
  }

  /** Submits pending appends to the WAL until it reports that its queue is full. */
  flush(): void {
    if (this.#closed !== undefined) return;
    for (const waiting of this.#waiting) {
      if (waiting.handedOver) continue;
      const { hardState, entries } = waiting.request;
      const admission = this.#deps.wal.append(
        this.#deps.group,
        { hardState, entries, checksumOf: this.#deps.checksumOf },
        (result) => {
          if (result.ok) this.#appended(waiting, result.value.placements);
          else this.#failed(waiting, { ...result.failure });
        },
      );
      if (admission === "full") return;
      waiting.handedOver = true;
      if (admission === "accepted") continue;
      this.#deps.failed({ code: "io", message: "cannot append: the WAL has failed or is closed" });
      return;
    }
  }

  /** Removes the entries up to `index` from the log. */
  advance(index: LogIndex): void {
    const term = must(this.termAt(index), "the new base of the log has a term");
    this.#base = { index, term };
    this.#deps.map.advanceLog(index);
    let covered = 0;
    while ((this.#termRuns[covered + 1]?.from ?? Number.MAX_SAFE_INTEGER) <= index + 1)
      covered += 1;
    this.#termRuns.splice(0, covered);
  }

  /** As `GroupStore.readEntries`. */
  readEntries(
    range: { readonly from: LogIndex; readonly upTo: LogIndex; readonly bytesMax: number },
    done: StoreDone<readonly Entry[] | "compacted">,
  ): void {
    if (range.from <= this.#base.index) {
      done({ ok: true, value: "compacted" });
      return;
    }
    assert(range.from <= this.#last.index, "entries are read inside the log");
    const upTo = Math.min(range.upTo, this.#last.index);
    if (this.#deps.cache.get(range.from) !== undefined) {
      done({ ok: true, value: this.#fromMemory(range.from, upTo, range.bytesMax) });
      return;
    }
    this.#fromDisk({ ...range, upTo }, done);
  }

  /** Fails all pending and future appends with `failure`. Later WAL completions are ignored. */
  close(failure: StoreFailure): void {
    this.#closed = failure;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { done } of waiting) done({ ok: false, failure });
  }

  #truncateFrom(index: LogIndex): void {
    const { map, cache } = this.#deps;
    const before = logIndex(index - 1);
    const term = must(this.termAt(before), "an append continues the log");
    cache.truncateFrom(index);
    map.truncateFrom(index);
    for (const waiting of this.#waiting) {
      waiting.validUpTo = Math.min(waiting.validUpTo, before);
    }
    while ((this.#termRuns.at(-1)?.from ?? 0) >= index) this.#termRuns.pop();
    this.#last = { index: before, term };
    if (this.#durable > before) this.#durable = before;
  }

  #addEntry(entry: Entry): void {
    assert(entry.index === this.#last.index + 1, "entries are consecutive");
    assert(entry.term >= this.#last.term, "terms never decrease");
    if (this.#termRuns.at(-1)?.term !== entry.term) {
      this.#termRuns.push({ from: entry.index, term: entry.term });
    }
    this.#deps.cache.push(entry);
    // A leader may apply an entry that a quorum has before its own write completes, so the map must know it now.
    const kind = entryKindCode(entry.kind);
    const length = entry.data.length;
    this.#deps.map.setLocation(entry.index, {
      segment: IN_MEMORY,
      position: 0,
      length,
      kind,
      crc: 0,
    });
    this.#last = { index: entry.index, term: entry.term };
  }

  #appended(waiting: PendingAppend, placements: Placements): void {
    if (this.#closed !== undefined) return;
    assert(this.#waiting[0] === waiting, "appends complete in order");
    this.#waiting.shift();
    const { entries, hardState } = waiting.request;
    assert(placements.count === entries.length, "every appended entry has a placement");
    for (let at = 0; at < entries.length; at++) {
      const { index } = must(entries[at], "entry");
      if (index > waiting.validUpTo) break;
      this.#deps.map.setLocation(index, locationFrom(placements, at));
      this.#durable = index;
    }
    if (hardState !== undefined) this.#hardState = hardState;
    this.#deps.cache.evict(this.#durable, this.#deps.map);
    this.flush();
    waiting.done({ ok: true, value: waiting.appended });
  }

  #failed(waiting: PendingAppend, failure: StoreFailure): void {
    if (this.#closed !== undefined) return;
    this.#waiting = this.#waiting.filter((other) => other !== waiting);
    waiting.done({ ok: false, failure });
    if (failure.code !== "closed") this.#deps.failed(failure);
  }

  #fromMemory(from: number, upTo: number, bytesMax: number): Entry[] {
    const entries: Entry[] = [];
    let bytes = 0;
    for (let index = from; index <= upTo; index++) {
      const entry = must(this.#deps.cache.get(index), "the cache has no gaps");
      bytes += entry.data.length;
      if (entries.length > 0 && bytes > bytesMax) break;
      entries.push(entry);
    }
    return entries;
  }

  /** Reads consecutive entries of one segment with a single disk read. */
  #fromDisk(
    range: { readonly from: number; readonly upTo: number; readonly bytesMax: number },
    done: StoreDone<readonly Entry[] | "compacted">,
  ): void {
    const { from, upTo, bytesMax } = range;
    const { map, cache, source, crc32 } = this.#deps;
    const first = must(map.locate(from), "a log entry has a location");
    assert(!isBodySegment(first.segment), "a log entry is in a WAL segment");
    const found: { index: number; term: Term; location: EntryLocation }[] = [];
    let end = first.position;
    for (let index = from; index <= upTo && cache.get(index) === undefined; index++) {
      const location = must(map.locate(index), "a log entry has a location");
      if (location.segment !== first.segment || location.position < end) break;
      const span = location.position + location.length - first.position;
      if (found.length > 0 && span > bytesMax) break;
      found.push({ index, term: must(this.termAt(index), "an entry has a term"), location });
      end = location.position + location.length;
    }
    const position = first.position;
    source.read({ segment: first.segment, position, length: end - position }, (read) => {
      if (!read.ok) {
        done(read);
        return;
      }
      const entries: Entry[] = [];
      for (const { index, term, location } of found) {
        const at = location.position - position;
        const data = read.value.subarray(at, at + location.length);
        const kind = entryKindOf(location.kind);
        if (kind === undefined || crc32(data) !== location.crc) break;
        entries.push({ term, index: logIndex(index), kind, data });
      }
      const corrupt = found[0];
      if (entries.length > 0 || corrupt === undefined) done({ ok: true, value: entries });
      else this.#salvage(corrupt, done);
    });
  }

  #salvage(
    entry: { readonly index: number; readonly term: Term; readonly location: EntryLocation },
    done: StoreDone<readonly Entry[] | "compacted">,
  ): void {
    if (this.#closed !== undefined) {
      // The segment may have been reclaimed.
      done({ ok: false, failure: this.#closed });
      return;
    }
    const { term, location } = entry;
    const index = logIndex(entry.index);
    const kind = entryKindOf(location.kind);
    this.#deps.repairer.salvage(index, (data) => {
      if (kind !== undefined && data !== undefined) {
        done({ ok: true, value: [{ term, index, kind, data }] });
        return;
      }
      // A follower that needs the entry is sent a snapshot instead.
      if (index <= this.#deps.covered()) {
        done({ ok: true, value: "compacted" });
        return;
      }
      const what = `entry ${index} at offset ${location.position} is corrupt, and no other replica has it`;
      done({ ok: false, failure: corruptionFailure(`WAL segment ${location.segment}`, what) });
    });
  }
}

/** Converts row `at` of the placements, the positions at which the WAL wrote entries, into an entry location. */
export function locationFrom(placements: Placements, at: number): EntryLocation {
  return {
    segment: placements.segment(at),
    position: placements.position(at),
    length: placements.length(at),
    kind: entryKindCode(placements.kind(at)),
    crc: placements.crc(at),
  };
}

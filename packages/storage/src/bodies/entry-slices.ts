/**
 * Lets a body be read without the rest of its entry. Message groups that take turns return to the same large entries
 * many times. The checksum of such an entry is computed one slice at a time, and the intermediate values are kept in
 * memory. Slices that lead from one of those values to a later one are as trustworthy as the whole entry. Every replica
 * learns the values when it appends the entry. After a restart, a compaction or a snapshot, they come from the first
 * read of the whole entry.
 *
 * This module never reports corruption. If it cannot return a record, the caller reads the whole entry and decides.
 */
import type { LogIndex } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { BodyFraming, BodyRef } from "../api/store-types.ts";
import type { BlockTable } from "./body-block.ts";
import { CacheBudget } from "./cache-budget.ts";
import type { EntryLocation, EntryMap } from "./entry-map.ts";
import { type CachedRange, verifyRead } from "./range-cache.ts";
import {
  extractRecord,
  type Found,
  findInEntry,
  isRecordStart,
  type RecordFinderDeps,
  type VerifiedRead,
} from "./record-finder.ts";
import { IN_MEMORY, isBodySegment } from "./segment-ledger.ts";

const SLICE_BYTES = 4 * 1024;
/** An entry whose mean body is larger than this has slices of this size, which saves calls and memory. */
const LARGE_SLICE_BYTES = 16 * 1024;
/** An entry that is no larger is always read whole. */
export const UNSLICED_BYTES_MAX: number = 2 * SLICE_BYTES;
/** A read that continues a cached window is twice as long as that window, up to this size. */
const WINDOW_BYTES_MAX = 64 * 1024;
/** A node's memory for cached windows, and that for the checksums and block tables. */
export const SLICE_BUDGET_BYTES: Readonly<Record<"windows" | "entries", number>> = {
  windows: 16 * 1024 * 1024,
  entries: 16 * 1024 * 1024,
};
/** The estimated sizes of the objects that describe an entry, a window and a range of a block. */
const ENTRY_OBJECT_BYTES = 384;
const WINDOW_OBJECT_BYTES = 256;
const BLOCK_RANGE_BYTES = 48;
/** For each new entry, this many known ones are checked, so that obsolete entries cannot outnumber the others. */
const CHECKS_PER_ENTRY = 2;

/** Dependencies of `EntrySlices`. */
export interface EntrySlicesDeps extends RecordFinderDeps {
  readonly map: Pick<EntryMap, "counts" | "locate" | "isSpent">;
}

/** The known entries of one group, and the memory that they and their windows take. */
interface GroupEntries {
  readonly map: EntrySlicesDeps["map"];
  readonly byIndex: Map<LogIndex, KnownEntry>;
  bytes: number;
}

/** An entry or block whose checksums were computed from intact data. */
interface KnownEntry {
  readonly owner: GroupEntries;
  readonly index: LogIndex;
  /** The checksum of the entry's location, which changes when compaction or repair rewrites the entry. */
  readonly crc: number;
  readonly sliceBytes: number;
  /** For each slice, the checksum of the entry from its start to the end of that slice. */
  readonly checksums: Uint32Array;
  /** Set for a block of a body segment. */
  readonly table: BlockTable | undefined;
  /** For each slice of a block, the position in it of the first copied record, or `sliceBytes` if none starts in it. */
  readonly firstRecords: Uint16Array | undefined;
  readonly windows: Window[];
  /** The memory of this entry without its windows. */
  readonly memoryBytes: number;
}

type Sliced = Pick<KnownEntry, "crc" | "sliceBytes" | "checksums">;

/** Consecutive verified slices, which usually hold the next bodies of a message group too. */
interface Window {
  readonly entry: KnownEntry;
  /** Positions in the entry or block. */
  readonly from: number;
  readonly to: number;
  readonly bytes: Uint8Array;
  readonly verifiedBatches: Set<number>;
  readonly memoryBytes: number;
}

/** The position of a record or row in an entry or block. */
interface Target {
  readonly ref: BodyRef;
  readonly at: number;
  /** The position that the record must not exceed. */
  readonly limit: number;
  /** In a range of copied records, the position of a record at or before `at`, in the same slice. */
  readonly knownRecord: number | undefined;
}

/** Keeps the known entries and the windows of all groups of a node within one budget. */
export class SliceMemory {
  readonly #entries = new CacheBudget<KnownEntry>(SLICE_BUDGET_BYTES.entries);
  readonly #windows = new CacheBudget<Window>(SLICE_BUDGET_BYTES.windows);

  /** The size to which a window may grow, so that more message groups get smaller windows. */
  get windowBytesMax(): number {
    return Math.min(WINDOW_BYTES_MAX, this.#windows.shareBytes / 2);
  }

  /** Keeps the entry if the budget admits it. */
  offerEntry(entry: KnownEntry): void {
    for (let checks = 0; checks < CHECKS_PER_ENTRY; checks++) {
      const other = this.#entries.next();
      if (other !== undefined && isObsolete(other)) this.dropEntry(other);
    }
    if (!this.#entries.admit(entry.memoryBytes, (other) => this.dropEntry(other))) return;
    entry.owner.byIndex.set(entry.index, entry);
    entry.owner.bytes += entry.memoryBytes;
    this.#entries.add(entry);
  }

  /** Keeps the window if the budget admits it. */
  offerWindow(window: Window): void {
    const { entry, bytes, memoryBytes } = window;
    if (!this.#windows.admit(memoryBytes, (other) => this.dropWindow(other))) return;
    // A part of a merged read would keep all of that read in memory.
    const isPart = bytes.length < bytes.buffer.byteLength;
    const kept = isPart ? { ...window, bytes: new Uint8Array(bytes) } : window;
    entry.windows.push(kept);
    entry.owner.bytes += memoryBytes;
    this.#windows.add(kept);
  }

  dropEntry(entry: KnownEntry): void {
    for (const window of entry.windows.slice()) this.dropWindow(window);
    entry.owner.byIndex.delete(entry.index);
    entry.owner.bytes -= entry.memoryBytes;
    this.#entries.delete(entry);
  }

  dropWindow(window: Window): void {
    const { windows, owner } = window.entry;
    windows.splice(windows.indexOf(window), 1);
    owner.bytes -= window.memoryBytes;
    this.#windows.delete(window);
  }
}

/** The slice checksums and the cached slices of the entries that one group has read. */
export class EntrySlices {
  readonly #deps: EntrySlicesDeps;
  readonly #memory: SliceMemory;
  readonly #entries: GroupEntries;
  #isClosed = false;

  constructor(deps: EntrySlicesDeps, memory: SliceMemory = new SliceMemory()) {
    this.#deps = deps;
    this.#memory = memory;
    this.#entries = { map: deps.map, byIndex: new Map(), bytes: 0 };
  }

  get bytes(): number {
    return this.#entries.bytes;
  }

  /** Frees the cached slices. The checksums stay valid after a failover or a repair. */
  dropWindows(): void {
    for (const { windows } of this.#entries.byIndex.values())
      for (const window of windows.slice()) this.#memory.dropWindow(window);
  }

  /** Returns all memory to the node's budget. Reads and writes that are still in flight add nothing to it. */
  close(): void {
    this.#isClosed = true;
    for (const entry of this.#entries.byIndex.values()) this.#memory.dropEntry(entry);
  }

  /** Returns the checksum of an entry that is being appended, and keeps those of its slices if they may be needed. */
  checksumOf({ index, data }: Entry): number {
    const { framing, crc32 } = this.#deps;
    if (data.length <= UNSLICED_BYTES_MAX || !framing.mayScatter(data)) return crc32(data);
    const sliced = this.#slice(data, SLICE_BYTES);
    this.#keep(index, sliced, undefined, undefined);
    return sliced.crc;
  }

  /** Verifies a whole entry like `verifyRead`, and keeps the checksums of its slices if it may be needed again. */
  verify(index: LogIndex, location: EntryLocation, bytes: Uint8Array): VerifiedRead {
    const deps = this.#deps;
    const { segment, crc, length } = location;
    if (length <= UNSLICED_BYTES_MAX || this.#entries.byIndex.get(index)?.crc === crc)
      return verifyRead(deps, location, bytes);
    const { live, total } = deps.map.counts(index);
    if (live <= 1 || total <= 1) return verifyRead(deps, location, bytes);
    const sliceBytes = length / total > LARGE_SLICE_BYTES ? LARGE_SLICE_BYTES : SLICE_BYTES;
    const sliced = this.#slice(bytes, sliceBytes);
    const read = verifyRead(deps, location, bytes, sliced.crc);
    const { table, isIntact } = read;
    const isWrongBlock =
      isBodySegment(segment) && (table?.index !== index || table.blockBytes !== length);
    if (!isIntact || isWrongBlock) return read;
    this.#keep(
      index,
      sliced,
      table,
      table && firstRecordsOf(deps.framing, bytes, table, sliceBytes),
    );
    return read;
  }

  #slice(bytes: Uint8Array, sliceBytes: number): Sliced {
    const checksums = new Uint32Array(Math.ceil(bytes.length / sliceBytes));
    let crc = 0;
    for (let slice = 0; slice < checksums.length; slice++) {
      crc = this.#deps.crc32(bytes.subarray(slice * sliceBytes, (slice + 1) * sliceBytes), crc);
      checksums[slice] = crc;
    }
    return { crc, sliceBytes, checksums };
  }

  #keep(
    index: LogIndex,
    { crc, sliceBytes, checksums }: Sliced,
    table: KnownEntry["table"],
    firstRecords: KnownEntry["firstRecords"],
  ): void {
    if (this.#isClosed) return;
    const owner = this.#entries;
    const earlier = owner.byIndex.get(index);
    if (earlier !== undefined) this.#memory.dropEntry(earlier);
    const tableBytes = (table?.ranges.length ?? 0) * BLOCK_RANGE_BYTES;
    const arrayBytes = checksums.byteLength + (firstRecords?.byteLength ?? 0);
    const memoryBytes = ENTRY_OBJECT_BYTES + arrayBytes + tableBytes;
    this.#memory.offerEntry({
      owner,
      index,
      crc,
      sliceBytes,
      checksums,
      table,
      firstRecords,
      windows: [],
      memoryBytes,
    });
  }

  /**
   * Returns the record, or the slices that must be read, or undefined if the whole entry is needed. `ranges` are the
   * reads that the caller's request has made for this entry, the latest last.
   */
  find(ref: BodyRef, location: EntryLocation, ranges: readonly CachedRange[]): Found | undefined {
    const entry = this.#entries.byIndex.get(ref.entry);
    if (entry?.crc !== location.crc) return undefined;
    const target = targetOf(entry, ref, location);
    if (target === undefined) return undefined;
    const { segment, position, length } = location;
    const from = sliceStart(entry, target.at);
    const sliceEnd = (at: number): number =>
      Math.min(length, sliceStart(entry, at + entry.sliceBytes - 1));
    const cached = entry.windows.findLast((each) => each.from <= from && from <= each.to);
    const aheadBytes = Math.min(2 * (cached?.bytes.length ?? 0), this.#memory.windowBytesMax);
    let window = cached;
    let recordEnd = this.#recordEnd(window, target);
    while (recordEnd <= target.limit && (window === undefined || recordEnd > window.to)) {
      const start = position + from;
      const to = sliceEnd(
        Math.max(recordEnd, target.at + this.#expectedBytes(entry, length), from + aheadBytes),
      );
      const neededEnd = position + sliceEnd(recordEnd);
      const range = ranges.findLast((each) => each.covers(segment, start, neededEnd));
      if (range === undefined)
        return { kind: "missing", segment, start, end: position + to, isSlice: true };
      const bytes = range.bytes.subarray(start - range.start, position + to - range.start);
      window = this.#verifyWindow(entry, from, bytes);
      if (window === undefined) {
        this.#memory.dropEntry(entry);
        return undefined;
      }
      recordEnd = this.#recordEnd(window, target);
    }
    if (window === undefined || recordEnd > target.limit) return undefined;
    if (window !== cached) {
      if (cached !== undefined) this.#memory.dropWindow(cached);
      this.#memory.offerWindow(window);
    }
    return this.#take(window, target);
  }

  /** Estimates the length of a record. A few huge bodies can raise the mean far above the size of the others. */
  #expectedBytes({ index }: KnownEntry, length: number): number {
    const meanBytes = Math.ceil(length / this.#deps.map.counts(index).total);
    return meanBytes > WINDOW_BYTES_MAX ? 0 : meanBytes;
  }

  /** Returns the end of the target's record or batch record, or a lower bound if the window ends before its prefix. */
  #recordEnd(window: Window | undefined, { at }: Target): number {
    const { framing } = this.#deps;
    const headEnd = at + Math.max(framing.prefixBytes, framing.rowBytes);
    if (window === undefined || headEnd > window.to) return headEnd;
    const { from, bytes } = window;
    const start = framing.batchOffset(bytes, at - from) ?? at - from;
    const hasPrefix = start + framing.prefixBytes <= bytes.length;
    return from + start + (hasPrefix ? framing.recordLength(bytes, start) : framing.prefixBytes);
  }

  #take({ from, bytes, verifiedBatches }: Window, target: Target): Found | undefined {
    const { ref, at, knownRecord } = target;
    const isPresent =
      knownRecord === undefined ||
      isRecordStart(this.#deps.framing, bytes.subarray(knownRecord - from), at - knownRecord);
    if (!isPresent) return undefined;
    const found =
      knownRecord === undefined
        ? findInEntry(this.#deps, bytes, { ...ref, offset: at - from }, verifiedBatches)
        : extractRecord(this.#deps, bytes, at - from);
    return found.kind === "record" ? found : undefined;
  }

  /** Returns undefined unless `bytes` are the intact slices that start at `from`. */
  #verifyWindow(entry: KnownEntry, from: number, bytes: Uint8Array): Window | undefined {
    const { checksums, sliceBytes } = entry;
    const to = from + bytes.length;
    const before = from === 0 ? 0 : checksums[from / sliceBytes - 1];
    if (this.#deps.crc32(bytes, before) !== checksums[Math.ceil(to / sliceBytes) - 1])
      return undefined;
    const memoryBytes = WINDOW_OBJECT_BYTES + bytes.length;
    return { entry, from, to, bytes, verifiedBatches: new Set(), memoryBytes };
  }
}

/** Whether the entry has been removed or rewritten, or no part of it will be read without the rest. */
function isObsolete({ owner: { map }, index, crc }: KnownEntry): boolean {
  const location = map.locate(index);
  if (location === undefined || map.isSpent(index) || map.counts(index).total === 1) return true;
  return location.segment !== IN_MEMORY && location.crc !== crc;
}

function firstRecordsOf(
  framing: BodyFraming,
  block: Uint8Array,
  table: BlockTable,
  sliceBytes: number,
): Uint16Array {
  const firsts = new Uint16Array(Math.ceil(block.length / sliceBytes)).fill(sliceBytes);
  let end = table.tableBytes;
  for (const { offset, length } of table.ranges) {
    let at = end;
    end += length;
    // A range at offset 0 is a whole entry.
    if (offset === 0) continue;
    while (at + framing.prefixBytes <= end) {
      const slice = Math.floor(at / sliceBytes);
      if (firsts[slice] === sliceBytes) firsts[slice] = at % sliceBytes;
      at += Math.max(framing.prefixBytes, framing.recordLength(block, at));
    }
  }
  return firsts;
}

/** Returns undefined if a block does not hold the body, or holds the rows of the reference as separate records. */
function targetOf(entry: KnownEntry, ref: BodyRef, location: EntryLocation): Target | undefined {
  const { table, firstRecords, sliceBytes } = entry;
  if (table === undefined)
    return { ref, at: ref.offset, limit: location.length, knownRecord: undefined };
  const range = table.find(ref.offset);
  if (range === undefined) return undefined;
  const at = range.position + ref.offset - range.offset;
  const limit = range.position + range.length;
  if (range.offset === 0) return { ref, at, limit, knownRecord: undefined };
  const first = sliceStart(entry, at) + (firstRecords?.[Math.floor(at / sliceBytes)] ?? sliceBytes);
  if ((ref.count ?? 1) > 1 || first > at) return undefined;
  return { ref, at, limit, knownRecord: Math.max(first, range.position) };
}

function sliceStart({ sliceBytes }: KnownEntry, position: number): number {
  return position - (position % sliceBytes);
}

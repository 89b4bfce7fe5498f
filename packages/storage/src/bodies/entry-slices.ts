/**
 * Lets a body be read without the rest of its entry. Message groups that take turns return to the same large entries
 * many times. When an entry has been read whole and found intact twice, the checksum of each slice of 4 KiB is kept in
 * memory. A slice that matches its checksum is as trustworthy as the whole entry.
 *
 * This module never reports corruption. If it cannot return a record, the caller reads the whole entry and decides.
 */
import type { LogIndex } from "@kqueuey/base";
import type { BodyFraming, BodyRef } from "../api/store-types.ts";
import type { BlockTable } from "./body-block.ts";
import type { EntryLocation } from "./entry-map.ts";
import type { CachedRange } from "./range-cache.ts";
import {
  extractRecord,
  type Found,
  findInEntry,
  isRecordStart,
  type RecordFinderDeps,
  type VerifiedRead,
} from "./record-finder.ts";
import { isBodySegment } from "./segment-ledger.ts";

const SLICE_BYTES = 4 * 1024;
/** The size of the first read at a position. An entry that is no larger is always read whole. */
const WINDOW_BYTES_MIN = 2 * SLICE_BYTES;
/** A read that continues a cached window is twice as long as that window, up to this size. */
const WINDOW_BYTES_MAX = 64 * 1024;
/** A node's memory for cached windows, and that for the checksums and block tables. The oldest are evicted first. */
export const SLICE_BUDGET_BYTES: Readonly<Record<"windows" | "entries", number>> = {
  windows: 16 * 1024 * 1024,
  entries: 4 * 1024 * 1024,
};
/** The estimated sizes of the objects that describe an entry or a window, and a range of a block. */
const OBJECT_BYTES = 256;
const BLOCK_RANGE_BYTES = 48;

/** The known entries of one group, and the memory that they and their windows take. */
interface GroupEntries {
  readonly byIndex: Map<LogIndex, KnownEntry>;
  bytes: number;
}

/** An entry that has been read whole at least once. */
interface KnownEntry {
  readonly owner: GroupEntries;
  readonly index: LogIndex;
  /** The checksum of the entry's location, which changes when compaction or repair rewrites the entry. */
  readonly crc: number;
  /** Undefined until the second read. */
  readonly slices: Slices | undefined;
  readonly windows: Window[];
  /** The memory that this object and its `slices` take. */
  readonly bytes: number;
}

interface Slices {
  readonly checksums: Uint32Array;
  /** Set for a block of a body segment. */
  readonly table: BlockTable | undefined;
  /** For each slice of a block, the position in it of the first copied record, or `SLICE_BYTES` if none starts in it. */
  readonly firstRecords: Uint16Array | undefined;
}

/** Consecutive verified slices, which usually hold the next bodies of a message group too. */
interface Window {
  readonly entry: KnownEntry;
  /** Positions in the entry or block. */
  readonly from: number;
  readonly to: number;
  readonly bytes: Uint8Array;
  readonly verifiedBatches: Set<number>;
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
  /** Oldest first, like `#windows`. */
  readonly #entries = new Set<KnownEntry>();
  readonly #windows = new Set<Window>();
  #entryBytes = 0;
  #windowBytes = 0;

  addEntry(entry: KnownEntry): void {
    entry.owner.byIndex.set(entry.index, entry);
    entry.owner.bytes += entry.bytes;
    this.#entries.add(entry);
    this.#entryBytes += entry.bytes;
    for (const oldest of this.#entries) {
      if (this.#entryBytes <= SLICE_BUDGET_BYTES.entries) break;
      this.dropEntry(oldest);
    }
  }

  addWindow(window: Window): void {
    window.entry.windows.push(window);
    this.#windows.add(window);
    this.#countWindow(window, 1);
    for (const oldest of this.#windows) {
      if (this.#windowBytes <= SLICE_BUDGET_BYTES.windows) break;
      this.dropWindow(oldest);
    }
  }

  dropEntry(entry: KnownEntry): void {
    for (const window of entry.windows.slice()) this.dropWindow(window);
    entry.owner.byIndex.delete(entry.index);
    entry.owner.bytes -= entry.bytes;
    this.#entries.delete(entry);
    this.#entryBytes -= entry.bytes;
  }

  dropWindow(window: Window): void {
    const { windows } = window.entry;
    windows.splice(windows.indexOf(window), 1);
    this.#windows.delete(window);
    this.#countWindow(window, -1);
  }

  #countWindow({ entry, bytes }: Window, sign: 1 | -1): void {
    const change = sign * (bytes.length + OBJECT_BYTES);
    entry.owner.bytes += change;
    this.#windowBytes += change;
  }
}

/** The slice checksums and the cached slices of the entries that one group has read repeatedly. */
export class EntrySlices {
  readonly #deps: RecordFinderDeps;
  readonly #memory: SliceMemory;
  readonly #entries: GroupEntries = { byIndex: new Map(), bytes: 0 };
  readonly #noted = new WeakSet<VerifiedRead>();

  constructor(deps: RecordFinderDeps, memory: SliceMemory = new SliceMemory()) {
    this.#deps = deps;
    this.#memory = memory;
  }

  get bytes(): number {
    return this.#entries.bytes;
  }

  clear(): void {
    for (const entry of this.#entries.byIndex.values()) this.#memory.dropEntry(entry);
  }

  /** Records that a whole entry is in memory. Each disk read counts once, however many bodies are taken from it. */
  note(index: LogIndex, { segment, crc, length }: EntryLocation, read: VerifiedRead): void {
    if (length <= WINDOW_BYTES_MIN || !read.isIntact || this.#noted.has(read)) return;
    this.#noted.add(read);
    const { table } = read;
    if (isBodySegment(segment) && (table?.index !== index || table.blockBytes !== length)) return;
    const known = this.#entries.byIndex.get(index);
    if (known?.crc === crc && known.slices !== undefined) return;
    if (known !== undefined) this.#memory.dropEntry(known);
    const slices = known?.crc === crc ? slicesOf(this.#deps, read) : undefined;
    const bytes = OBJECT_BYTES + (slices === undefined ? 0 : bytesOf(slices));
    this.#memory.addEntry({ owner: this.#entries, index, crc, slices, windows: [], bytes });
  }

  /**
   * Returns the record, or the slices that must be read, or undefined if the whole entry is needed. `ranges` are the
   * reads of the caller's request, from which a window is taken again if it has been evicted in the meantime.
   */
  find(ref: BodyRef, location: EntryLocation, ranges: readonly CachedRange[]): Found | undefined {
    const entry = this.#entries.byIndex.get(ref.entry);
    if (entry?.slices === undefined || entry.crc !== location.crc) return undefined;
    const target = targetOf(entry.slices, ref, location);
    if (target === undefined) return undefined;
    const { segment, position, length } = location;
    const from = sliceStart(target.at);
    let window = entry.windows.findLast((each) => each.from <= from && from <= each.to);
    for (;;) {
      const recordEnd = this.#recordEnd(window, target);
      if (recordEnd > target.limit) return undefined;
      if (window !== undefined && recordEnd <= window.to) return this.#take(window, target);
      const doubled = Math.min(2 * (window?.bytes.length ?? 0), WINDOW_BYTES_MAX);
      const to = Math.max(from + Math.max(doubled, WINDOW_BYTES_MIN), recordEnd);
      const start = position + from;
      const end = position + Math.min(length, sliceStart(to + SLICE_BYTES - 1));
      const range = ranges.find((each) => each.covers(segment, start, end));
      if (range === undefined) return { kind: "missing", segment, start, end, isSlice: true };
      const bytes = range.bytes.subarray(start - range.start, end - range.start);
      if (!this.#match(entry.slices, from, bytes)) {
        this.#memory.dropEntry(entry);
        return undefined;
      }
      if (window !== undefined) this.#memory.dropWindow(window);
      window = this.#keep(entry, from, bytes);
    }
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

  #match({ checksums }: Slices, from: number, bytes: Uint8Array): boolean {
    for (let at = 0; at < bytes.length; at += SLICE_BYTES) {
      const crc = this.#deps.crc32(bytes.subarray(at, at + SLICE_BYTES));
      if (crc !== checksums[(from + at) / SLICE_BYTES]) return false;
    }
    return true;
  }

  #keep(entry: KnownEntry, from: number, read: Uint8Array): Window {
    // A part of a merged read would keep all of that read in memory.
    const bytes = read.length === read.buffer.byteLength ? read : new Uint8Array(read);
    const to = from + bytes.length;
    const window: Window = { entry, from, to, bytes, verifiedBatches: new Set() };
    this.#memory.addWindow(window);
    return window;
  }
}

function slicesOf({ framing, crc32 }: RecordFinderDeps, { bytes, table }: VerifiedRead): Slices {
  const checksums = Uint32Array.from({ length: Math.ceil(bytes.length / SLICE_BYTES) }, (_, at) =>
    crc32(bytes.subarray(at * SLICE_BYTES, (at + 1) * SLICE_BYTES)),
  );
  return { checksums, table, firstRecords: table && firstRecordsOf(framing, bytes, table) };
}

function firstRecordsOf(framing: BodyFraming, block: Uint8Array, table: BlockTable): Uint16Array {
  const firsts = new Uint16Array(Math.ceil(block.length / SLICE_BYTES)).fill(SLICE_BYTES);
  let end = table.tableBytes;
  for (const { offset, length } of table.ranges) {
    let at = end;
    end += length;
    // A range at offset 0 is a whole entry.
    if (offset === 0) continue;
    while (at + framing.prefixBytes <= end) {
      const slice = Math.floor(at / SLICE_BYTES);
      if (firsts[slice] === SLICE_BYTES) firsts[slice] = at % SLICE_BYTES;
      at += Math.max(framing.prefixBytes, framing.recordLength(block, at));
    }
  }
  return firsts;
}

function bytesOf({ checksums, table, firstRecords }: Slices): number {
  const tableBytes = (table?.ranges.length ?? 0) * BLOCK_RANGE_BYTES;
  return OBJECT_BYTES + checksums.byteLength + (firstRecords?.byteLength ?? 0) + tableBytes;
}

/** Returns undefined if a block does not hold the body, or holds the rows of the reference as separate records. */
function targetOf(slices: Slices, ref: BodyRef, location: EntryLocation): Target | undefined {
  const { table, firstRecords } = slices;
  if (table === undefined)
    return { ref, at: ref.offset, limit: location.length, knownRecord: undefined };
  const range = table.find(ref.offset);
  if (range === undefined) return undefined;
  const at = range.position + ref.offset - range.offset;
  const limit = range.position + range.length;
  if (range.offset === 0) return { ref, at, limit, knownRecord: undefined };
  const first = sliceStart(at) + (firstRecords?.[Math.floor(at / SLICE_BYTES)] ?? SLICE_BYTES);
  if ((ref.count ?? 1) > 1 || first > at) return undefined;
  return { ref, at, limit, knownRecord: Math.max(first, range.position) };
}

function sliceStart(position: number): number {
  return position - (position % SLICE_BYTES);
}

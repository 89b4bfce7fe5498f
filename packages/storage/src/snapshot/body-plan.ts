/**
 * Computes the body segments (files of message bodies) that the receiver of a snapshot will store, without writing
 * those files on the sender. Any byte range of such a file is assembled on demand from the sender's own segments.
 *
 * A whole WAL entry becomes a block with one range, and a block of a body segment is sent unchanged. The plan uses
 * about 44 bytes per entry for the lifetime of the snapshot.
 */
import { assert, type Crc32, must } from "@kqueuey/base";
import { blockTableBytes, encodeBlockTable } from "../bodies/body-block.ts";
import type { EntryLocation } from "../bodies/entry-map.ts";
import { isBodySegment, type SegmentRef } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import { FILE_HEADER_BYTES } from "../io/file-header.ts";
import type { StoreDone, StoreFailure } from "../io/store-result.ts";

/** A planned body segment is closed once it reaches this size. */
const FILE_BYTES = 64 * 1024 * 1024;
/** Source ranges separated by a larger gap are read separately. */
const READ_GAP = 16 * 1024;

/** One body segment of the receiver, holding rows `fromRow` … `uptoRow` (exclusive) of the plan. */
export interface PlannedFile {
  readonly number: number;
  readonly fromRow: number;
  uptoRow: number;
  length: number;
}

/** Entries that could not be repaired. The receiver fetches their corrupt live bodies from other replicas. */
export interface UnrepairableEntries {
  /** Entries that are sent unchanged: only record contents are corrupt, and each record's checksum shows which. */
  readonly partial: ReadonlySet<number>;
  /** Entries that are sent as zeroes, because none of their data can be trusted. */
  readonly blank: ReadonlySet<number>;
}

/** Maps entries to positions in the receiver's body segments, and produces any range of those files. */
export class BodyPlan {
  readonly files: PlannedFile[] = [];
  /** Entries that `check` found corrupt. */
  readonly corrupt: number[] = [];
  readonly #known: UnrepairableEntries;
  #count = 0;
  #indexes = new Float64Array(256);
  #segments = new Float64Array(256);
  #positions = new Uint32Array(256);
  #lengths = new Uint32Array(256);
  #crcs = new Uint32Array(256);
  #total = new Uint16Array(256);
  /** The position of each row's block in its planned file, and the block's checksum once it has been read. */
  #starts = new Uint32Array(256);
  #blockCrcs = new Uint32Array(256);

  constructor(known: UnrepairableEntries) {
    this.#known = known;
  }

  get rows(): number {
    return this.#count;
  }

  /** Adds the next entry. Indexes must ascend. */
  add(index: number, location: EntryLocation, total: number): void {
    if (this.#count === this.#indexes.length) this.#grow();
    const row = this.#count;
    this.#indexes[row] = index;
    this.#segments[row] = location.segment;
    this.#positions[row] = location.position;
    this.#lengths[row] = location.length;
    this.#crcs[row] = location.crc;
    this.#total[row] = total;
    let file = this.files.at(-1);
    if (file === undefined || file.length >= FILE_BYTES) {
      const number = this.files.length + 1;
      file = { number, fromRow: row, uptoRow: row, length: FILE_HEADER_BYTES };
      this.files.push(file);
    }
    this.#starts[row] = file.length;
    file.length += this.blockLength(row);
    file.uptoRow = row + 1;
    this.#count += 1;
  }

  /** Returns the entry's location on the sender, or undefined if it is not in the plan. */
  locationOf(index: number): EntryLocation | undefined {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.index(middle) < index) low = middle + 1;
      else high = middle;
    }
    if (low === this.#count || this.index(low) !== index) return undefined;
    return {
      segment: this.#segments[low] ?? 0,
      position: this.#positions[low] ?? 0,
      length: this.#lengths[low] ?? 0,
      kind: 0,
      crc: this.#crcs[low] ?? 0,
    };
  }

  index(row: number): number {
    return this.#indexes[row] ?? 0;
  }
  total(row: number): number {
    return this.#total[row] ?? 0;
  }
  start(row: number): number {
    return this.#starts[row] ?? 0;
  }
  blockCrc(row: number): number {
    return this.#blockCrcs[row] ?? 0;
  }

  /** Length of the row's block in the receiver's file. */
  blockLength(row: number): number {
    return this.#tableLength(row) + (this.#lengths[row] ?? 0);
  }

  /** Reads bytes `from` … `upTo` (exclusive) of a planned file whose file header is `header`. */
  read(
    io: {
      readonly source: Pick<SegmentSource, "read">;
      readonly crc32: Crc32;
      readonly header: Uint8Array;
    },
    range: { readonly file: PlannedFile; readonly from: number; readonly upTo: number },
    done: StoreDone<Uint8Array>,
  ): void {
    const { file, from, upTo } = range;
    const chunk = new Uint8Array(upTo - from);
    const put = (bytes: Uint8Array, at: number): void => putInto(chunk, bytes, at - from);
    put(io.header, 0);
    const wanted: SourceRange[] = [];
    for (let row = this.#rowAt(file, from); row < file.uptoRow && this.start(row) < upTo; row++) {
      const start = this.start(row);
      const tableBytes = this.#tableLength(row);
      if (tableBytes > 0) put(this.#table(row, io.crc32), start);
      const dataStart = start + tableBytes;
      const dataEnd = dataStart + (this.#lengths[row] ?? 0);
      const cutStart = Math.max(dataStart, from);
      const cutEnd = Math.min(dataEnd, upTo);
      if (cutStart >= cutEnd || this.#known.blank.has(this.index(row))) continue;
      const position = (this.#positions[row] ?? 0) + cutStart - dataStart;
      const segment = this.#segments[row] ?? 0;
      wanted.push({ segment, position, length: cutEnd - cutStart, at: cutStart });
    }
    readRanges(io.source, wanted, put, (failure) => {
      done(failure === undefined ? { ok: true, value: chunk } : { ok: false, failure });
    });
  }

  /**
   * Verifies the output of `read` while a file is read sequentially. `state` carries the running checksums of an entry
   * that spans two chunks.
   */
  check(
    crc32: Crc32,
    range: { readonly file: PlannedFile; readonly from: number; readonly chunk: Uint8Array },
    state: { crc: number; blockCrc: number },
  ): void {
    const { file, from, chunk } = range;
    const upTo = from + chunk.length;
    for (let row = this.#rowAt(file, from); row < file.uptoRow && this.start(row) < upTo; row++) {
      const start = this.start(row);
      const dataStart = start + this.#tableLength(row);
      const end = start + this.blockLength(row);
      const block = chunk.subarray(Math.max(0, start - from), Math.min(chunk.length, end - from));
      const data = chunk.subarray(
        Math.max(0, Math.min(dataStart - from, chunk.length)),
        Math.min(chunk.length, end - from),
      );
      const begins = start >= from;
      state.blockCrc = crc32(block, begins ? 0 : state.blockCrc);
      state.crc = crc32(data, begins ? 0 : state.crc);
      if (end > upTo) break;
      this.#blockCrcs[row] = state.blockCrc;
      const index = this.index(row);
      if (state.crc === (this.#crcs[row] ?? 0)) continue;
      const { blank, partial } = this.#known;
      if (!blank.has(index) && !partial.has(index)) this.corrupt.push(index);
    }
  }

  #tableLength(row: number): number {
    return isBodySegment(this.#segments[row] ?? 0) ? 0 : blockTableBytes(1);
  }

  #table(row: number, crc32: Crc32): Uint8Array {
    const length = this.#lengths[row] ?? 0;
    return encodeBlockTable(this.index(row), [{ offset: 0, length }], crc32);
  }

  /** The first row of the file whose block ends after `position`. */
  #rowAt(file: PlannedFile, position: number): number {
    let low = file.fromRow;
    let high = file.uptoRow;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.start(middle) + this.blockLength(middle) <= position) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #grow(): void {
    const capacity = this.#indexes.length * 2;
    this.#indexes = copied(this.#indexes, new Float64Array(capacity));
    this.#segments = copied(this.#segments, new Float64Array(capacity));
    this.#positions = copied(this.#positions, new Uint32Array(capacity));
    this.#lengths = copied(this.#lengths, new Uint32Array(capacity));
    this.#crcs = copied(this.#crcs, new Uint32Array(capacity));
    this.#total = copied(this.#total, new Uint16Array(capacity));
    this.#starts = copied(this.#starts, new Uint32Array(capacity));
    this.#blockCrcs = copied(this.#blockCrcs, new Uint32Array(capacity));
  }
}

function copied<T extends Float64Array | Uint32Array | Uint16Array>(from: T, to: T): T {
  to.set(from);
  return to;
}

/** A source range of a segment, and its position in the planned file. */
interface SourceRange {
  readonly segment: SegmentRef;
  readonly position: number;
  readonly length: number;
  readonly at: number;
}

/** Copies the part of `bytes` that overlaps the chunk. `at` is relative to the chunk and may be negative. */
function putInto(chunk: Uint8Array, bytes: Uint8Array, at: number): void {
  const from = Math.max(0, -at);
  const upTo = Math.min(bytes.length, chunk.length - at);
  if (from < upTo) chunk.set(bytes.subarray(from, upTo), at + from);
}

/** Reads the ranges in order, merging those that are close together in one segment. */
function readRanges(
  source: Pick<SegmentSource, "read">,
  wanted: readonly SourceRange[],
  put: (bytes: Uint8Array, at: number) => void,
  done: (failure: StoreFailure | undefined) => void,
): void {
  let at = 0;
  const next = (): void => {
    const first = wanted[at];
    if (first === undefined) {
      done(undefined);
      return;
    }
    const run = [first];
    let end = first.position + first.length;
    for (let range = wanted[at + 1]; range !== undefined; range = wanted[at + run.length]) {
      const near = range.position >= end && range.position - end <= READ_GAP;
      if (range.segment !== first.segment || !near) break;
      run.push(range);
      end = range.position + range.length;
    }
    at += run.length;
    const { segment, position } = first;
    source.read({ segment, position, length: end - position }, (read) => {
      if (!read.ok) {
        done(read.failure);
        return;
      }
      for (const range of run) {
        const from = range.position - position;
        put(read.value.subarray(from, from + range.length), range.at);
      }
      next();
    });
  };
  assert(
    wanted.every((range) => range.length > 0),
    "source ranges are not empty",
  );
  next();
}

/** Returns the planned file with the given number. */
export function plannedFile(plan: BodyPlan, number: number): PlannedFile {
  return must(plan.files[number - 1], "a planned body segment");
}

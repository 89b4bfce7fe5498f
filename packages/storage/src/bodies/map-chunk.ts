/**
 * One chunk of the entry map (the index from Raft log entries to their disk locations), covering 1,024 consecutive log
 * indexes. The entries that are present are stored in ascending order as rows of six words. Lookup is direct in a
 * dense chunk, and by binary search otherwise. One long-lived message can keep a chunk, and a typed array has about 200
 * bytes of overhead, so all rows share one array that shrinks with them.
 */
import { assert, ByteReader, ByteWriter } from "@kqueuey/base";

/** Indexes a chunk covers. */
export const CHUNK_ENTRIES = 1024;

/** The words of a row. `SLOT` has the flags in its upper half, and `COUNTS` is live << 16 | total. */
const SLOT = 0;
const SEGMENT = 1;
const POSITION = 2;
const LENGTH = 3;
const CRC = 4;
const COUNTS = 5;
const WORDS = 6;
/** The memory of one entry. */
export const ROW_BYTES: number = WORDS * Uint32Array.BYTES_PER_ELEMENT;

const IN_BODY_SEGMENT = 1;
const OMITTED = 2;
const LENGTH_MASK = 0x0fff_ffff;

/** The location of an entry's data in the WAL, or of its block in a body segment. */
export interface ChunkLocation {
  readonly segment: number;
  readonly inBodySegment: boolean;
  readonly position: number;
  /** Bytes, up to 2^28 - 1. */
  readonly length: number;
  /** The entry kind's numeric code, 0 … 15. */
  readonly kind: number;
  /** CRC-32 of the entry's data or of the whole block. */
  readonly crc: number;
}

/** The rows of one chunk. A slot is an entry's index modulo 1,024. */
export class MapChunk {
  /** The chunk covers `number * 1,024` and the 1,023 indexes after it. */
  readonly number: number;
  /** The number of entries with live bodies, which the entry map maintains. */
  liveEntries = 0;
  #rows: Uint32Array;
  #count = 0;

  constructor(number: number, capacity = 16) {
    this.number = number;
    this.#rows = new Uint32Array(capacity * WORDS);
  }

  get count(): number {
    return this.#count;
  }

  /** The memory that the rows use, in bytes. */
  get bytes(): number {
    return this.#rows.byteLength;
  }

  /** The row of `slot`, or -1. */
  find(slot: number): number {
    if (slot < this.#count && this.slot(slot) === slot) return slot;
    const row = this.lowerBound(slot);
    return row < this.#count && this.slot(row) === slot ? row : -1;
  }

  /** The first row whose slot is `slot` or more; `count` if there is none. */
  lowerBound(slot: number): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.slot(middle) < slot) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the row of `slot`, inserting an empty one if there is none. */
  insert(slot: number): number {
    const last = this.#count - 1;
    if (last < 0 || this.slot(last) < slot) return this.#insertRow(this.#count, slot);
    const row = this.lowerBound(slot);
    return this.slot(row) === slot ? row : this.#insertRow(row, slot);
  }

  remove(row: number): void {
    assert(row >= 0 && row < this.#count, "entry map row is in range");
    this.#moveRows(row, row + 1, this.#count);
    this.#shrinkTo(this.#count - 1);
  }

  /** Removes the rows up to slot `last` that have no bodies. Each remaining row moves at most once. */
  removeRowsWithoutBodies(last: number): void {
    const end = this.lowerBound(last + 1);
    let kept = 0;
    for (let row = 0; row < end; row++) {
      if (this.total(row) === 0) continue;
      if (kept < row) this.#moveRows(kept, row, row + 1);
      kept += 1;
    }
    this.#moveRows(kept, end, this.#count);
    this.#shrinkTo(kept + this.#count - end);
  }

  setLocation(row: number, location: ChunkLocation): void {
    assert(location.length <= LENGTH_MASK, "entry length fits in 28 bits");
    const at = row * WORDS;
    this.#rows[at + SEGMENT] = location.segment;
    this.#rows[at + POSITION] = location.position;
    this.#rows[at + LENGTH] = location.length | (location.kind << 28);
    this.#rows[at + CRC] = location.crc;
    this.#setFlag(row, IN_BODY_SEGMENT, location.inBodySegment);
  }

  slot(row: number): number {
    return this.#word(row, SLOT) & 0xffff;
  }
  segment(row: number): number {
    return this.#word(row, SEGMENT);
  }
  inBodySegment(row: number): boolean {
    return ((this.#word(row, SLOT) >>> 16) & IN_BODY_SEGMENT) !== 0;
  }
  position(row: number): number {
    return this.#word(row, POSITION);
  }
  length(row: number): number {
    return this.#word(row, LENGTH) & LENGTH_MASK;
  }
  kind(row: number): number {
    return this.#word(row, LENGTH) >>> 28;
  }
  crc(row: number): number {
    return this.#word(row, CRC);
  }
  /** Total number of bodies in the entry. 0 for an entry that only the log needs. */
  total(row: number): number {
    return this.#word(row, COUNTS) & 0xffff;
  }
  setTotal(row: number, count: number): void {
    assert(count >= 0 && count <= 0xffff, "an entry has at most 65,535 bodies");
    this.#rows[row * WORDS + COUNTS] = (this.live(row) << 16) | count;
  }
  live(row: number): number {
    return this.#word(row, COUNTS) >>> 16;
  }
  setLive(row: number, count: number): void {
    assert(count >= 0 && count <= 0xffff, "an entry has at most 65,535 references to its bodies");
    assert(count === 0 || this.total(row) > 0, "only an entry with bodies has references");
    this.#rows[row * WORDS + COUNTS] = (count << 16) | this.total(row);
  }
  /** Whether all of the entry's bodies died before the checkpoint started, so that its manifest omits the entry. */
  isOmitted(row: number): boolean {
    return ((this.#word(row, SLOT) >>> 16) & OMITTED) !== 0;
  }
  setOmitted(row: number, omitted: boolean): void {
    this.#setFlag(row, OMITTED, omitted);
  }

  /** Whether any row is marked as omitted. */
  hasOmitted(): boolean {
    for (let row = 0; row < this.#count; row++) if (this.isOmitted(row)) return true;
    return false;
  }

  /**
   * Encodes the rows that a checkpoint keeps: those with bodies, up to slot `last`, excluding omitted rows unless
   * `keepOmitted` is set. Returns undefined if there are none.
   */
  encode(last: number, keepOmitted: boolean): Uint8Array | undefined {
    const writer = new ByteWriter(4 + this.#count * 21);
    writer.u16(0);
    let kept = 0;
    for (let row = 0; row < this.#count && this.slot(row) <= last; row++) {
      if (this.total(row) === 0 || (this.isOmitted(row) && !keepOmitted)) continue;
      kept += 1;
      writer.u16(this.slot(row));
      writer.u8(this.inBodySegment(row) ? IN_BODY_SEGMENT : 0);
      writer.u32(this.segment(row));
      writer.u32(this.position(row));
      writer.u32(this.#word(row, LENGTH));
      writer.u32(this.crc(row));
      writer.u16(this.total(row));
    }
    if (kept === 0) return undefined;
    writer.setU16(0, kept);
    return writer.view();
  }

  /** Decodes the output of `encode`, or returns undefined if it is malformed. All live counts start at zero. */
  static decode(number: number, bytes: Uint8Array): MapChunk | undefined {
    const reader = new ByteReader(bytes);
    const count = reader.u16();
    if (count === 0 || count > CHUNK_ENTRIES) return undefined;
    const chunk = new MapChunk(number, count);
    chunk.#count = count;
    let previous = -1;
    for (let row = 0; row < count && reader.ok; row++) {
      const slot = reader.u16();
      const inBodySegment = (reader.u8() & IN_BODY_SEGMENT) !== 0;
      if (slot <= previous || slot >= CHUNK_ENTRIES) return undefined;
      previous = slot;
      chunk.#rows[row * WORDS + SLOT] = slot;
      const segment = reader.u32();
      const position = reader.u32();
      const packed = reader.u32();
      const crc = reader.u32();
      const length = packed & LENGTH_MASK;
      const kind = packed >>> 28;
      chunk.setLocation(row, { segment, inBodySegment, position, length, kind, crc });
      chunk.setTotal(row, reader.u16());
    }
    return reader.ok && reader.remaining === 0 ? chunk : undefined;
  }

  #insertRow(row: number, slot: number): number {
    assert(slot >= 0 && slot < CHUNK_ENTRIES, "entry map slot is in range");
    if (this.#count * WORDS === this.#rows.length)
      this.#resize(Math.min(CHUNK_ENTRIES, Math.max(1, this.#count * 2)));
    if (row < this.#count) this.#moveRows(row + 1, row, this.#count);
    this.#rows.fill(0, row * WORDS, (row + 1) * WORDS);
    this.#rows[row * WORDS + SLOT] = slot;
    this.#count += 1;
    return row;
  }

  #word(row: number, word: number): number {
    return this.#rows[row * WORDS + word] ?? 0;
  }

  #setFlag(row: number, flag: number, isSet: boolean): void {
    const word = this.#word(row, SLOT);
    this.#rows[row * WORDS + SLOT] = isSet ? word | (flag << 16) : word & ~(flag << 16);
  }

  #moveRows(target: number, start: number, end: number): void {
    this.#rows.copyWithin(target * WORDS, start * WORDS, end * WORDS);
  }

  /** Reduces the number of rows, and frees the unused capacity once it is half of the array. */
  #shrinkTo(count: number): void {
    this.#count = count;
    if (2 * count * WORDS <= this.#rows.length) this.#resize(count);
  }

  #resize(capacity: number): void {
    const rows = new Uint32Array(capacity * WORDS);
    rows.set(this.#rows.subarray(0, this.#count * WORDS));
    this.#rows = rows;
  }
}

/**
 * One chunk of the entry map (the index from Raft log entries to their disk locations), covering 1,024 consecutive log
 * indexes. The entries that are present are stored in ascending order in packed columns, 23 bytes per entry. Lookup is
 * direct in a dense chunk, and by binary search otherwise.
 */
import { assert, ByteReader, ByteWriter } from "@kqueuey/base";

/** Indexes a chunk covers. */
export const CHUNK_ENTRIES = 1024;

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

/** Columnar rows of one chunk. A slot is an entry's index modulo 1,024. */
export class MapChunk {
  /** The chunk covers `number * 1,024` and the 1,023 indexes after it. */
  readonly number: number;
  #slots: Uint16Array;
  #segments: Uint32Array;
  #positions: Uint32Array;
  #lengths: Uint32Array;
  #crcs: Uint32Array;
  #total: Uint16Array;
  #live: Uint16Array;
  #flags: Uint8Array;
  #count = 0;

  constructor(number: number, capacity = 16) {
    this.number = number;
    this.#slots = new Uint16Array(capacity);
    this.#segments = new Uint32Array(capacity);
    this.#positions = new Uint32Array(capacity);
    this.#lengths = new Uint32Array(capacity);
    this.#crcs = new Uint32Array(capacity);
    this.#total = new Uint16Array(capacity);
    this.#live = new Uint16Array(capacity);
    this.#flags = new Uint8Array(capacity);
  }

  get count(): number {
    return this.#count;
  }

  /** The memory that the columns use, in bytes. */
  get bytes(): number {
    return this.#slots.length * 23;
  }

  /** The row of `slot`, or -1. */
  find(slot: number): number {
    if (slot < this.#count && this.#slots[slot] === slot) return slot;
    const row = this.lowerBound(slot);
    return row < this.#count && this.#slots[row] === slot ? row : -1;
  }

  /** The first row whose slot is `slot` or more; `count` if there is none. */
  lowerBound(slot: number): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#slots[middle] ?? 0) < slot) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the row of `slot`, inserting an empty one if there is none. */
  insert(slot: number): number {
    const last = this.#count - 1;
    if (last < 0 || (this.#slots[last] ?? 0) < slot) return this.#insertRow(this.#count, slot);
    const row = this.lowerBound(slot);
    return this.#slots[row] === slot ? row : this.#insertRow(row, slot);
  }

  remove(row: number): void {
    assert(row >= 0 && row < this.#count, "entry map row is in range");
    for (const column of this.#columns()) column.copyWithin(row, row + 1, this.#count);
    this.#shrinkTo(this.#count - 1);
  }

  /** Removes the rows up to slot `last` that have no bodies. Each remaining row moves at most once. */
  removeRowsWithoutBodies(last: number): void {
    const end = this.lowerBound(last + 1);
    const columns = this.#columns();
    let kept = 0;
    for (let row = 0; row < end; row++) {
      if (this.#total[row] === 0) continue;
      if (kept < row) for (const column of columns) column[kept] = column[row] ?? 0;
      kept += 1;
    }
    for (const column of columns) column.copyWithin(kept, end, this.#count);
    this.#shrinkTo(kept + this.#count - end);
  }

  setLocation(row: number, location: ChunkLocation): void {
    assert(location.length <= LENGTH_MASK, "entry length fits in 28 bits");
    this.#segments[row] = location.segment;
    this.#positions[row] = location.position;
    this.#lengths[row] = (location.length | (location.kind << 28)) >>> 0;
    this.#crcs[row] = location.crc;
    const flags = (this.#flags[row] ?? 0) & ~IN_BODY_SEGMENT;
    this.#flags[row] = flags | (location.inBodySegment ? IN_BODY_SEGMENT : 0);
  }

  slot(row: number): number {
    return this.#slots[row] ?? 0;
  }
  segment(row: number): number {
    return this.#segments[row] ?? 0;
  }
  inBodySegment(row: number): boolean {
    return ((this.#flags[row] ?? 0) & IN_BODY_SEGMENT) !== 0;
  }
  position(row: number): number {
    return this.#positions[row] ?? 0;
  }
  length(row: number): number {
    return (this.#lengths[row] ?? 0) & LENGTH_MASK;
  }
  kind(row: number): number {
    return (this.#lengths[row] ?? 0) >>> 28;
  }
  crc(row: number): number {
    return this.#crcs[row] ?? 0;
  }
  /** Total number of bodies in the entry. 0 for an entry that only the log needs. */
  total(row: number): number {
    return this.#total[row] ?? 0;
  }
  setTotal(row: number, count: number): void {
    assert(count >= 0 && count <= 0xffff, "an entry has at most 65,535 bodies");
    this.#total[row] = count;
  }
  live(row: number): number {
    return this.#live[row] ?? 0;
  }
  setLive(row: number, count: number): void {
    assert(count >= 0 && count <= 0xffff, "an entry has at most 65,535 references to its bodies");
    assert(count === 0 || this.total(row) > 0, "only an entry with bodies has references");
    this.#live[row] = count;
  }
  /** Whether all of the entry's bodies died before the checkpoint started, so that its manifest omits the entry. */
  isOmitted(row: number): boolean {
    return ((this.#flags[row] ?? 0) & OMITTED) !== 0;
  }
  setOmitted(row: number, omitted: boolean): void {
    this.#flags[row] = ((this.#flags[row] ?? 0) & ~OMITTED) | (omitted ? OMITTED : 0);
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
      writer.u32(this.#lengths[row] ?? 0);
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
      chunk.#slots[row] = slot;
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
    const capacity = this.#slots.length;
    if (this.#count === capacity) this.#resize(Math.min(CHUNK_ENTRIES, capacity * 2));
    for (const column of this.#columns()) {
      column.copyWithin(row + 1, row, this.#count);
      column[row] = 0;
    }
    this.#slots[row] = slot;
    this.#count += 1;
    return row;
  }

  /** Reduces the number of rows, and frees memory if less than a quarter of the capacity is used. */
  #shrinkTo(count: number): void {
    this.#count = count;
    let capacity = this.#slots.length;
    while (capacity > 64 && count * 4 < capacity) capacity >>>= 1;
    if (capacity < this.#slots.length) this.#resize(capacity);
  }

  #columns(): readonly (Uint8Array | Uint16Array | Uint32Array)[] {
    return [
      this.#slots,
      this.#segments,
      this.#positions,
      this.#lengths,
      this.#crcs,
      this.#total,
      this.#live,
      this.#flags,
    ];
  }

  #resize(capacity: number): void {
    const count = this.#count;
    const grow = <T extends Uint8Array | Uint16Array | Uint32Array>(from: T, to: T): T => {
      to.set(from.subarray(0, count));
      return to;
    };
    this.#slots = grow(this.#slots, new Uint16Array(capacity));
    this.#segments = grow(this.#segments, new Uint32Array(capacity));
    this.#positions = grow(this.#positions, new Uint32Array(capacity));
    this.#lengths = grow(this.#lengths, new Uint32Array(capacity));
    this.#crcs = grow(this.#crcs, new Uint32Array(capacity));
    this.#total = grow(this.#total, new Uint16Array(capacity));
    this.#live = grow(this.#live, new Uint16Array(capacity));
    this.#flags = grow(this.#flags, new Uint8Array(capacity));
  }
}

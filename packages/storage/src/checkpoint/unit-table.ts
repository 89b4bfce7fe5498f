/**
 * The index of the latest durable checkpoint: it maps the key of each unit (a separately stored piece of the state) to
 * the unit's location in a page file, at 28 bytes per unit. A running checkpoint collects its changes in a `UnitDelta`,
 * which is applied to the table once the checkpoint is durable.
 */
import { assert, must } from "@kqueuey/base";

/** The location of a unit in a page file. */
export interface UnitLocation {
  /** Number of the page file. */
  readonly file: number;
  /** Offset of the record in the file, and its length including the header. */
  readonly position: number;
  readonly length: number;
  /** The record's checksum. */
  readonly crc: number;
}

/** Units by row, in no particular order. */
export interface UnitRows {
  readonly size: number;
  keyAt(row: number): number;
  fileAt(row: number): number;
  locationAt(row: number): UnitLocation;
}

/** Maps unit keys to locations, stored in packed columns. */
export class UnitTable implements UnitRows {
  readonly #rows = new Map<number, number>();
  #keys = new Float64Array(64);
  #files = new Uint32Array(64);
  #positions = new Uint32Array(64);
  #lengths = new Uint32Array(64);
  #crcs = new Uint32Array(64);
  #count = 0;

  get size(): number {
    return this.#count;
  }

  has(key: number): boolean {
    return this.#rows.has(key);
  }

  get(key: number): UnitLocation | undefined {
    const row = this.#rows.get(key);
    return row === undefined ? undefined : this.locationAt(row);
  }

  set(key: number, location: UnitLocation): void {
    let row = this.#rows.get(key);
    if (row === undefined) {
      row = this.#count;
      if (row === this.#keys.length) this.#resize(row * 2);
      this.#count += 1;
      this.#rows.set(key, row);
      this.#keys[row] = key;
    }
    this.#files[row] = location.file;
    this.#positions[row] = location.position;
    this.#lengths[row] = location.length;
    this.#crcs[row] = location.crc;
  }

  /** Removes a unit and moves the last row into the gap. */
  delete(key: number): void {
    const row = this.#rows.get(key);
    if (row === undefined) return;
    if (this.#keys.length > Math.max(64, this.#count * 4)) this.#resize(this.#keys.length / 2);
    const last = this.#count - 1;
    this.#rows.delete(key);
    this.#count = last;
    if (row === last) return;
    const moved = must(this.#keys[last], "last row");
    this.#keys[row] = moved;
    this.#files[row] = this.#files[last] ?? 0;
    this.#positions[row] = this.#positions[last] ?? 0;
    this.#lengths[row] = this.#lengths[last] ?? 0;
    this.#crcs[row] = this.#crcs[last] ?? 0;
    this.#rows.set(moved, row);
  }

  /** Rows are numbered 0 … size - 1. A row number is valid only until the table changes. */
  keyAt(row: number): number {
    assert(row < this.#count, "unit table row is in range");
    return this.#keys[row] ?? 0;
  }
  fileAt(row: number): number {
    return this.#files[row] ?? 0;
  }
  lengthAt(row: number): number {
    return this.#lengths[row] ?? 0;
  }
  locationAt(row: number): UnitLocation {
    assert(row < this.#count, "unit table row is in range");
    return {
      file: this.#files[row] ?? 0,
      position: this.#positions[row] ?? 0,
      length: this.#lengths[row] ?? 0,
      crc: this.#crcs[row] ?? 0,
    };
  }

  /** Returns an immutable copy of the rows, for a reader that outlives the next change. */
  freeze(): UnitRows {
    const count = this.#count;
    const keys = this.#keys.slice(0, count);
    const files = this.#files.slice(0, count);
    const positions = this.#positions.slice(0, count);
    const lengths = this.#lengths.slice(0, count);
    const crcs = this.#crcs.slice(0, count);
    return {
      size: count,
      keyAt: (row) => keys[row] ?? 0,
      fileAt: (row) => files[row] ?? 0,
      locationAt: (row) => ({
        file: files[row] ?? 0,
        position: positions[row] ?? 0,
        length: lengths[row] ?? 0,
        crc: crcs[row] ?? 0,
      }),
    };
  }

  #resize(capacity: number): void {
    const keys = new Float64Array(capacity);
    keys.set(this.#keys.subarray(0, capacity));
    this.#keys = keys;
    this.#files = resized(this.#files, capacity);
    this.#positions = resized(this.#positions, capacity);
    this.#lengths = resized(this.#lengths, capacity);
    this.#crcs = resized(this.#crcs, capacity);
  }
}

function resized(from: Uint32Array, capacity: number): Uint32Array<ArrayBuffer> {
  const to = new Uint32Array(capacity);
  to.set(from.subarray(0, capacity));
  return to;
}

/** The changes that a running checkpoint makes to a unit table. */
export class UnitDelta {
  readonly locations: Map<number, UnitLocation> = new Map();
  readonly removed: Set<number> = new Set();

  set(key: number, location: UnitLocation): void {
    this.removed.delete(key);
    this.locations.set(key, location);
  }

  remove(key: number): void {
    this.locations.delete(key);
    this.removed.add(key);
  }

  /** Removes every unit of `table`, so that only the units that are set afterwards remain. */
  removeAll(table: UnitRows): void {
    for (let row = 0; row < table.size; row++) this.remove(table.keyAt(row));
  }

  /** Whether this delta replaces or removes the table's row for `key`. */
  hides(key: number): boolean {
    return this.locations.has(key) || this.removed.has(key);
  }

  /** Applies the changes to `table`. */
  applyTo(table: UnitTable): void {
    for (const key of this.removed) table.delete(key);
    for (const [key, location] of this.locations) table.set(key, location);
  }
}

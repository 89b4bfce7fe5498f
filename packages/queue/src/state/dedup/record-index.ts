/**
 * A compact hash index over records that start with a hash and are stored in chunks of up to 64 KiB. It uses linear
 * probing with one word per record: 26 bits of position, and 6 bits of the hash to avoid most false probes. The index
 * is sharded into small tables that grow independently, so that no insertion takes long.
 */
import { must } from "@kqueuey/base";

/** The maximum size of a chunk. */
export const CHUNK_BYTES: number = 64 * 1024;
/** The maximum number of chunks whose positions fit in 26 bits. */
export const CHUNKS_MAX = 1_023;
const POSITION_MASK = 0x3ff_ffff;
const TABLES = 64;
/**
 * The initial size of the first table. Later tables start with up to 1.5 times this size, so that the tables grow at
 * different times.
 */
const CELLS_MIN = 32;

interface Table {
  /** 0 means free. Otherwise the top 6 bits are from the hash and the rest is the position plus 1. */
  cells: Uint32Array;
  count: number;
}

/** Finds the position of a record by its hash. */
export class RecordIndex {
  readonly #chunks: readonly Uint8Array[];
  readonly #hashBytes: number;
  readonly #tables: Table[] = [];
  #cells = 0;

  /**
   * Records start with `hashBytes` of hash, at least 5. The caller may append to `chunks` but must not change records.
   */
  constructor(chunks: readonly Uint8Array[], hashBytes: number) {
    this.#chunks = chunks;
    this.#hashBytes = hashBytes;
    for (let i = 0; i < TABLES; i++) {
      const cells = new Uint32Array(CELLS_MIN + (i * CELLS_MIN) / (2 * TABLES));
      this.#tables.push({ cells, count: 0 });
      this.#cells += cells.length;
    }
  }

  get bytes(): number {
    return this.#cells * 4;
  }

  /** Returns the position (chunk * `CHUNK_BYTES` + offset) of a record with this hash that is not hidden, or -1. */
  find(hash: Uint8Array, isHidden?: (position: number) => boolean): number {
    const { cells } = this.#tableOf(hash, 0);
    const tag = byteAt(hash, 4) & 0x3f;
    for (let at = homeOf(hash, 0, cells.length); ; at = at + 1 === cells.length ? 0 : at + 1) {
      const cell = cells[at] ?? 0;
      if (cell === 0) return -1;
      const position = (cell & POSITION_MASK) - 1;
      if (cell >>> 26 === tag && this.#isAt(position, hash) && isHidden?.(position) !== true)
        return position;
    }
  }

  /** Indexes the record at `offset` of a chunk. */
  add(chunk: number, offset: number): void {
    const bytes = this.#chunkAt(chunk);
    const table = this.#tableOf(bytes, offset);
    table.count += 1;
    if (table.count * 4 > table.cells.length * 3) this.#grow(table);
    const tag = byteAt(bytes, offset + 4) & 0x3f;
    const cell = ((tag << 26) | (chunk * CHUNK_BYTES + offset + 1)) >>> 0;
    put(table.cells, homeOf(bytes, offset, table.cells.length), cell);
  }

  #tableOf(hash: Uint8Array, at: number): Table {
    return must(this.#tables[byteAt(hash, at) % TABLES], "a table for each hash");
  }

  #chunkAt(chunk: number): Uint8Array {
    return must(this.#chunks[chunk], "the chunk of a record");
  }

  #isAt(position: number, hash: Uint8Array): boolean {
    const bytes = this.#chunkAt(position >>> 16);
    const offset = position & 0xffff;
    for (let i = 0; i < this.#hashBytes; i++) if (bytes[offset + i] !== hash[i]) return false;
    return true;
  }

  /** Grows the table by 50 % instead of doubling it, to limit the memory of free cells. */
  #grow(table: Table): void {
    const old = table.cells;
    const cells = new Uint32Array(Math.ceil(old.length * 1.5));
    table.cells = cells;
    this.#cells += cells.length - old.length;
    for (const cell of old) {
      if (cell === 0) continue;
      const position = (cell & POSITION_MASK) - 1;
      const bytes = this.#chunkAt(position >>> 16);
      put(cells, homeOf(bytes, position & 0xffff, cells.length), cell);
    }
  }
}

/** Returns the first cell to probe, by scaling 24 bits of the hash to the table size. */
function homeOf(bytes: Uint8Array, at: number, cells: number): number {
  const part = (byteAt(bytes, at + 1) << 16) | (byteAt(bytes, at + 2) << 8) | byteAt(bytes, at + 3);
  return Math.floor((part * cells) / 0x100_0000);
}

function byteAt(bytes: Uint8Array, at: number): number {
  return bytes[at] ?? 0;
}

function put(cells: Uint32Array, home: number, cell: number): void {
  let at = home;
  while (cells[at] !== 0) at = at + 1 === cells.length ? 0 : at + 1;
  cells[at] = cell;
}

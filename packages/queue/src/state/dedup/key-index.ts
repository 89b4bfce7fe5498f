/**
 * A hash index from 16-byte keys to 32-bit positions, using linear probing with two words per entry. The owner stores
 * the full keys. Keys are truncated cryptographic hashes, so their first word serves as the hash code.
 *
 * A large index is resized incrementally: each change moves a few entries from the former table to the new one. A key
 * is in exactly one of the two tables.
 */

import type { Key } from "../../format/keys.ts";

const CELLS_MIN = 64;
/** The number of cells that are moved when a resize begins, which completes it for a small index. */
const FIRST_STEP_CELLS = 4_096;
/** The number of cells that each later change moves. A resize then ends before the new table is half full. */
const STEP_CELLS = 32;

/** Stores the full keys, and confirms whether a given position holds a given key. */
export interface KeyOwner {
  holdsKey(position: number, key: Key): boolean;
}

/** Maps keys to positions in their owner. It grows and shrinks with the number of keys. */
export class KeyIndex {
  readonly #owner: KeyOwner;
  /** Pairs of words: the position plus 1 (0 means free), and the first word of the key. */
  #table: Uint32Array = new Uint32Array(CELLS_MIN * 2);
  /** The table that a resize is emptying. Its cells before `#moved` are free. */
  #former: Uint32Array | undefined = undefined;
  #moved = 0;
  #count = 0;

  constructor(owner: KeyOwner) {
    this.#owner = owner;
  }

  get bytes(): number {
    return this.#table.byteLength + (this.#former?.byteLength ?? 0);
  }

  /** Returns the position of a key, or -1. */
  find(key: Key): number {
    const table = this.#tableOf(key);
    return wordOf(table, this.#cellOf(table, key) * 2) - 1;
  }

  /** Sets the position of a key, replacing any earlier one. */
  set(key: Key, position: number): void {
    const table = this.#tableOf(key);
    const cell = this.#cellOf(table, key);
    if (table[cell * 2] === 0) this.#count += 1;
    table[cell * 2] = position + 1;
    table[cell * 2 + 1] = wordOf(key, 0);
    this.#adjustSize();
  }

  /** Removes the key if it maps to `position`. */
  remove(key: Key, position: number): void {
    const isRemoved =
      removeEntry(this.#table, key, position) ||
      (this.#former !== undefined && removeEntry(this.#former, key, position));
    if (!isRemoved) return;
    this.#count -= 1;
    this.#adjustSize();
  }

  /** Returns the table that holds the key, or the one in which it belongs. */
  #tableOf(key: Key): Uint32Array {
    const former = this.#former;
    return former !== undefined && former[this.#cellOf(former, key) * 2] !== 0
      ? former
      : this.#table;
  }

  /** Returns the cell that holds the key, or the free cell where it belongs. */
  #cellOf(table: Uint32Array, key: Key): number {
    const word = wordOf(key, 0);
    const mask = table.length / 2 - 1;
    for (let cell = word & mask; ; cell = (cell + 1) & mask) {
      const position = wordOf(table, cell * 2);
      if (position === 0) return cell;
      if (table[cell * 2 + 1] === word && this.#owner.holdsKey(position - 1, key)) return cell;
    }
  }

  #adjustSize(): void {
    const cells = this.#table.length / 2;
    if (this.#former !== undefined) this.#moveEntries(this.#former, STEP_CELLS);
    else if (this.#count * 2 > cells) this.#beginResize(cells * 2);
    // Shrink, so that a past burst of keys does not hold memory for the lifetime of the queue.
    else if (cells > CELLS_MIN && this.#count * 16 < cells) this.#beginResize(cells / 4);
  }

  #beginResize(cells: number): void {
    this.#former = this.#table;
    this.#moved = 0;
    this.#table = new Uint32Array(Math.max(cells, CELLS_MIN) * 2);
    this.#moveEntries(this.#former, FIRST_STEP_CELLS);
  }

  /** Moves at least `cells` cells. It stops only at a free cell, so that no remaining probe sequence is broken. */
  #moveEntries(former: Uint32Array, cells: number): void {
    const table = this.#table;
    const mask = table.length / 2 - 1;
    let at = this.#moved * 2;
    for (
      const end = at + cells * 2;
      at < former.length && (at < end || former[at] !== 0);
      at += 2
    ) {
      if (former[at] === 0) continue;
      let cell = wordOf(former, at + 1) & mask;
      while (table[cell * 2] !== 0) cell = (cell + 1) & mask;
      table[cell * 2] = wordOf(former, at);
      table[cell * 2 + 1] = wordOf(former, at + 1);
      former[at] = 0;
    }
    this.#moved = at / 2;
    if (at === former.length) this.#former = undefined;
  }
}

/** Returns false if the table lacks the entry. Later entries shift back so that no probe sequence is broken. */
function removeEntry(table: Uint32Array, key: Key, position: number): boolean {
  const mask = table.length / 2 - 1;
  let hole = wordOf(key, 0) & mask;
  for (; table[hole * 2] !== position + 1; hole = (hole + 1) & mask) {
    if (table[hole * 2] === 0) return false;
  }
  for (let cell = (hole + 1) & mask; table[cell * 2] !== 0; cell = (cell + 1) & mask) {
    const home = wordOf(table, cell * 2 + 1) & mask;
    // An entry stays if its home cell lies cyclically between the hole and its current cell.
    if (((cell - home) & mask) < ((cell - hole) & mask)) continue;
    table[hole * 2] = wordOf(table, cell * 2);
    table[hole * 2 + 1] = wordOf(table, cell * 2 + 1);
    hole = cell;
  }
  table[hole * 2] = 0;
  return true;
}

/** Reads a word at an index that is known to be in bounds. */
function wordOf(words: Uint32Array, at: number): number {
  return words[at] ?? 0;
}

/**
 * A hash index from 16-byte keys to 32-bit positions, using linear probing with two words per entry. The owner stores
 * the full keys. Keys are truncated cryptographic hashes, so their first word serves as the hash code.
 *
 * A large index is resized incrementally: each change moves a few entries from the former table to the new one. A key
 * is in exactly one of the two tables.
 */

import type { Key } from "../../format/keys.ts";

const SLOTS_MIN = 64;
/** The number of slots that are moved when a resize begins, which completes it for a small index. */
const FIRST_STEP_SLOTS = 4_096;
/** The number of slots that each later change moves. A resize then ends before the new table is half full. */
const STEP_SLOTS = 32;

/** Stores the full keys, and confirms whether a given position holds a given key. */
export interface KeyOwner {
  holdsKey(position: number, key: Key): boolean;
}

/** Maps keys to positions in their owner. It grows and shrinks with the number of keys. */
export class KeyIndex {
  readonly #owner: KeyOwner;
  /** Pairs of words: the position plus 1 (0 means free), and the first word of the key. */
  #table: Uint32Array = new Uint32Array(SLOTS_MIN * 2);
  /** The table that a resize is emptying. Its slots before `#moved` are free. */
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
    return wordOf(table, this.#slotOf(table, key) * 2) - 1;
  }

  /** Sets the position of a key, replacing any earlier one. */
  set(key: Key, position: number): void {
    const table = this.#tableOf(key);
    const slot = this.#slotOf(table, key);
    if (table[slot * 2] === 0) this.#count += 1;
    table[slot * 2] = position + 1;
    table[slot * 2 + 1] = wordOf(key, 0);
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
    return former !== undefined && former[this.#slotOf(former, key) * 2] !== 0
      ? former
      : this.#table;
  }

  /** Returns the slot that holds the key, or the free slot where it belongs. */
  #slotOf(table: Uint32Array, key: Key): number {
    const word = wordOf(key, 0);
    const mask = table.length / 2 - 1;
    for (let slot = word & mask; ; slot = (slot + 1) & mask) {
      const position = wordOf(table, slot * 2);
      if (position === 0) return slot;
      if (table[slot * 2 + 1] === word && this.#owner.holdsKey(position - 1, key)) return slot;
    }
  }

  #adjustSize(): void {
    const slots = this.#table.length / 2;
    if (this.#former !== undefined) this.#moveEntries(this.#former, STEP_SLOTS);
    else if (this.#count * 2 > slots) this.#beginResize(slots * 2);
    // Shrink, so that a past burst of keys does not hold memory for the lifetime of the queue.
    else if (slots > SLOTS_MIN && this.#count * 16 < slots) this.#beginResize(slots / 4);
  }

  #beginResize(slots: number): void {
    this.#former = this.#table;
    this.#moved = 0;
    this.#table = new Uint32Array(Math.max(slots, SLOTS_MIN) * 2);
    this.#moveEntries(this.#former, FIRST_STEP_SLOTS);
  }

  /** Moves at least `slots` slots. It stops only at a free slot, so that no remaining probe sequence is broken. */
  #moveEntries(former: Uint32Array, slots: number): void {
    const table = this.#table;
    const mask = table.length / 2 - 1;
    let at = this.#moved * 2;
    for (
      const end = at + slots * 2;
      at < former.length && (at < end || former[at] !== 0);
      at += 2
    ) {
      if (former[at] === 0) continue;
      let slot = wordOf(former, at + 1) & mask;
      while (table[slot * 2] !== 0) slot = (slot + 1) & mask;
      table[slot * 2] = wordOf(former, at);
      table[slot * 2 + 1] = wordOf(former, at + 1);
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
  for (let slot = (hole + 1) & mask; table[slot * 2] !== 0; slot = (slot + 1) & mask) {
    const home = wordOf(table, slot * 2 + 1) & mask;
    // An entry stays if its home slot lies cyclically between the hole and its current slot.
    if (((slot - home) & mask) < ((slot - hole) & mask)) continue;
    table[hole * 2] = wordOf(table, slot * 2);
    table[hole * 2 + 1] = wordOf(table, slot * 2 + 1);
    hole = slot;
  }
  table[hole * 2] = 0;
  return true;
}

/** Reads a word at an index that is known to be in bounds. */
function wordOf(words: Uint32Array, at: number): number {
  return words[at] ?? 0;
}

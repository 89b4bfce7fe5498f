/**
 * A hash index from 16-byte keys to 32-bit positions, using linear probing with two words per entry. The owner stores
 * the full keys. Keys are truncated cryptographic hashes, so their first word serves as the hash code.
 */

import type { Key } from "../../format/keys.ts";

const SLOTS_MIN = 64;

/** Stores the full keys, and confirms whether a given position holds a given key. */
export interface KeyOwner {
  holdsKey(position: number, key: Key): boolean;
}

/** Maps keys to positions in their owner. It grows and shrinks with the number of keys. */
export class KeyIndex {
  readonly #owner: KeyOwner;
  /** Pairs of words: the position plus 1 (0 means free), and the first word of the key. */
  #table: Uint32Array = new Uint32Array(SLOTS_MIN * 2);
  #count = 0;

  constructor(owner: KeyOwner) {
    this.#owner = owner;
  }

  get bytes(): number {
    return this.#table.byteLength;
  }

  /** Returns the position of a key, or -1. */
  find(key: Key): number {
    const slot = this.#slotOf(key);
    return wordOf(this.#table, slot * 2) - 1;
  }

  /** Sets the position of a key, replacing any earlier one. */
  set(key: Key, position: number): void {
    const slot = this.#slotOf(key);
    if (this.#table[slot * 2] !== 0) {
      this.#table[slot * 2] = position + 1;
      return;
    }
    this.#table[slot * 2] = position + 1;
    this.#table[slot * 2 + 1] = wordOf(key, 0);
    this.#count += 1;
    if (this.#count * 2 > this.#table.length / 2) this.#resize(this.#table.length);
  }

  /** Removes the key if it maps to `position`. Later entries shift back so that no probe sequence is broken. */
  remove(key: Key, position: number): void {
    const mask = this.#table.length / 2 - 1;
    let hole = wordOf(key, 0) & mask;
    for (; this.#table[hole * 2] !== position + 1; hole = (hole + 1) & mask) {
      if (this.#table[hole * 2] === 0) return;
    }
    this.#count -= 1;
    for (let slot = (hole + 1) & mask; this.#table[slot * 2] !== 0; slot = (slot + 1) & mask) {
      const home = wordOf(this.#table, slot * 2 + 1) & mask;
      // An entry stays if its home slot lies cyclically between the hole and its current slot.
      if (((slot - home) & mask) < ((slot - hole) & mask)) continue;
      this.#table[hole * 2] = wordOf(this.#table, slot * 2);
      this.#table[hole * 2 + 1] = wordOf(this.#table, slot * 2 + 1);
      hole = slot;
    }
    this.#table[hole * 2] = 0;
    // Shrink, so that a past burst of keys does not hold memory for the lifetime of the queue.
    const slots = this.#table.length / 2;
    if (slots > SLOTS_MIN && this.#count * 16 < slots) this.#resize(slots / 4);
  }

  /** Returns the slot that holds the key, or the free slot where it belongs. */
  #slotOf(key: Key): number {
    const word = wordOf(key, 0);
    const mask = this.#table.length / 2 - 1;
    for (let slot = word & mask; ; slot = (slot + 1) & mask) {
      const position = wordOf(this.#table, slot * 2);
      if (position === 0) return slot;
      if (this.#table[slot * 2 + 1] === word && this.#owner.holdsKey(position - 1, key))
        return slot;
    }
  }

  #resize(slots: number): void {
    const old = this.#table;
    this.#table = new Uint32Array(Math.max(slots, SLOTS_MIN) * 2);
    const mask = this.#table.length / 2 - 1;
    for (let at = 0; at < old.length; at += 2) {
      if (old[at] === 0) continue;
      let slot = wordOf(old, at + 1) & mask;
      while (this.#table[slot * 2] !== 0) slot = (slot + 1) & mask;
      this.#table[slot * 2] = wordOf(old, at);
      this.#table[slot * 2 + 1] = wordOf(old, at + 1);
    }
  }
}

/** Reads a word at an index that is known to be in bounds. */
function wordOf(words: Uint32Array, at: number): number {
  return words[at] ?? 0;
}

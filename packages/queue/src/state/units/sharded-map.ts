/**
 * A map that never rehashes many entries at once. V8 rebuilds a whole `Map` when it grows or shrinks, which blocks the
 * thread for tens of milliseconds per million entries. The first entries are in one plain map, so small maps compute no
 * hash of their own, and further entries are divided among shards. An unused map allocates no table.
 */

import { BLOCK, blockOf } from "../../format/ids.ts";

/** The maximum number of entries that are not in a shard. */
export const UNSHARDED_MAX = 16_384;
const SHARDS = 64;

/** Maps strings or integers to values. The order of iteration depends on the map's history. */
export class ShardedMap<Key extends string | number, Value extends object | string | number> {
  #first: Map<Key, Value> | undefined = undefined;
  /** It exists only while it has entries. */
  #shards: (Map<Key, Value> | undefined)[] | undefined = undefined;
  #size = 0;
  /** The number of integer keys in each block but the first, so that small keys need no counting. */
  #blockSizes: Map<number, number> | undefined = undefined;

  get size(): number {
    return this.#size;
  }

  get(key: Key): Value | undefined {
    return this.#first?.get(key) ?? this.#shards?.[shardOf(key)]?.get(key);
  }

  has(key: Key): boolean {
    return this.get(key) !== undefined;
  }

  set(key: Key, value: Value): void {
    const map = this.#mapFor(key);
    const before = map.size;
    map.set(key, value);
    if (map.size > before) this.#count(key, 1);
  }

  delete(key: Key): void {
    if (this.#first?.delete(key) || this.#shards?.[shardOf(key)]?.delete(key)) this.#count(key, -1);
    if (this.#size === this.#first?.size) this.#shards = undefined;
  }

  *values(): Iterable<Value> {
    for (const map of [this.#first, ...(this.#shards ?? [])]) yield* map?.values() ?? [];
  }

  /** Lists the blocks that contain a key, for a map whose keys are sequence numbers. Strings count as block 0. */
  keyBlocks(): number[] {
    const blocks = [...(this.#blockSizes?.keys() ?? [])];
    const counted = [...(this.#blockSizes?.values() ?? [])].reduce((sum, size) => sum + size, 0);
    return counted < this.#size ? [0, ...blocks] : blocks;
  }

  #count(key: Key, change: 1 | -1): void {
    this.#size += change;
    if (typeof key !== "number" || key < BLOCK) return;
    this.#blockSizes ??= new Map();
    const block = blockOf(key);
    const size = (this.#blockSizes.get(block) ?? 0) + change;
    if (size > 0) this.#blockSizes.set(block, size);
    else this.#blockSizes.delete(block);
  }

  /** Returns the map that has the key, or else the one that is to get it. */
  #mapFor(key: Key): Map<Key, Value> {
    this.#first ??= new Map();
    const hasRoom = this.#shards === undefined && this.#first.size < UNSHARDED_MAX;
    if (hasRoom || this.#first.has(key)) return this.#first;
    const shard = shardOf(key);
    this.#shards ??= Array.from({ length: SHARDS }, () => undefined);
    this.#shards[shard] ??= new Map();
    return this.#shards[shard];
  }
}

/** The last shard gets twice as many keys as the first, so that the shards double at different times. */
function shardOf(key: string | number): number {
  let hash = 0;
  if (typeof key === "number") hash = key;
  else
    for (let at = 0; at < key.length; at++)
      hash = Math.imul(hash ^ key.charCodeAt(at), 0x0100_0193);
  const fraction = (Math.imul(hash, 0x9e37_79b1) >>> 0) / 2 ** 32;
  return Math.floor(SHARDS * Math.log2(1 + fraction));
}

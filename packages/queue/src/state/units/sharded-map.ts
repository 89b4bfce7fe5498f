/**
 * A map that never rehashes many entries at once. V8 rebuilds a whole `Map` when it grows or shrinks, which blocks the
 * thread for tens of milliseconds per million entries. The first entries are in one plain map, so small maps compute no
 * hash of their own, and further entries are divided among shards. An unused map allocates no table.
 */

/** The maximum number of entries that are not in a shard. */
export const UNSHARDED_MAX = 16_384;
const SHARDS = 64;

/** Maps strings or integers to values. The order of iteration depends on the map's history. */
export class ShardedMap<Key extends string | number, Value extends object | string | number> {
  #first: Map<Key, Value> | undefined = undefined;
  /** It exists only while it has entries. */
  #shards: (Map<Key, Value> | undefined)[] | undefined = undefined;
  #size = 0;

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
    this.#size += map.size - before;
  }

  delete(key: Key): void {
    if (this.#first?.delete(key) || this.#shards?.[shardOf(key)]?.delete(key)) this.#size -= 1;
    if (this.#size === this.#first?.size) this.#shards = undefined;
  }

  *values(): Iterable<Value> {
    for (const map of [this.#first, ...(this.#shards ?? [])]) yield* map?.values() ?? [];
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

/** Tests which items a full cache admits and evicts. */
import { expect, test } from "vitest";
import { CacheBudget } from "./cache-budget.ts";

interface Item {
  readonly memoryBytes: number;
}

/** A cache with room for 100 of the items that `items` returns. */
class Cache {
  readonly held = new Set<Item>();
  readonly #budget = new CacheBudget<Item>(1_000);

  /** Uses each item once, and returns how many were cached. */
  rotate(rotation: readonly Item[]): number {
    let hits = 0;
    for (const item of rotation) {
      if (this.held.has(item)) hits += 1;
      else if (this.#budget.admit(item.memoryBytes, (other) => this.#evict(other))) {
        this.held.add(item);
        this.#budget.add(item);
      }
      expect(this.held.size).toBeLessThanOrEqual(100);
    }
    return hits;
  }

  #evict(item: Item): void {
    this.held.delete(item);
    this.#budget.delete(item);
  }
}

function items(count: number, memoryBytes = 10): Item[] {
  return Array.from({ length: count }, () => ({ memoryBytes }));
}

test("a rotation of twice the budget finds nearly half of its items in the cache", () => {
  const cache = new Cache();
  const rotation = items(200);
  cache.rotate(rotation);
  for (let round = 0; round < 3; round++) expect(cache.rotate(rotation)).toBeGreaterThan(85);
});

test("a new rotation gradually replaces the items that are no longer used", () => {
  const cache = new Cache();
  cache.rotate(items(100));
  const rotation = items(10);
  for (let round = 0; round < 60; round++) cache.rotate(rotation);
  expect(cache.rotate(rotation)).toBe(10);
});

test("an item that is larger than the budget evicts nothing", () => {
  const cache = new Cache();
  cache.rotate(items(5));
  cache.rotate(items(40, 1_001));
  expect(cache.held.size).toBe(5);
});

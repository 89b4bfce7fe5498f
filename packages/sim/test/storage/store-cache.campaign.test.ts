/** Tests the size of the store's cache of recent entries. Only leaders deliver bodies, so followers cache little. */
import { Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { StoreHarness } from "../harness/store-harness.ts";

const CACHE_BYTES = 64 * 1024;

/** Appends four times the cache's capacity and returns the number of cached bytes. */
function cachedAfterTraffic(harness: StoreHarness): number {
  for (let bytes = 0; bytes < 4 * CACHE_BYTES; bytes += 4 * 500) {
    harness.append(4, { bodyBytesMax: 1_000, kills: 1 });
    harness.settle();
  }
  return harness.store.stats().cacheBytes;
}

describe("entry cache", () => {
  test("the store fills its entry cache while the node leads and keeps it small while it follows", () => {
    const harness = new StoreHarness(new Prng(3), { cacheBytesMax: CACHE_BYTES });
    harness.start();
    expect(cachedAfterTraffic(harness)).toBeLessThan(CACHE_BYTES / 8);
    harness.store.setLeading(true);
    const leading = cachedAfterTraffic(harness);
    expect(leading).toBeGreaterThan(CACHE_BYTES / 2);
    expect(leading).toBeLessThanOrEqual(CACHE_BYTES);
    harness.store.setLeading(false);
    expect(cachedAfterTraffic(harness)).toBeLessThan(CACHE_BYTES / 8);
    harness.checkBodies();
  });
});

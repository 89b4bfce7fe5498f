/** Tests the durability of a node's store under random operations and random crashes. */
import { Prng } from "@kqueuey/base";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { runRandomly, StoreHarness } from "../harness/store-harness.ts";

/** Creates a store with limits so small that every mechanism runs within a few hundred steps. */
function smallNode(seed: number): StoreHarness {
  const random = new Prng(seed);
  return new StoreHarness(random, {
    cacheBytesMax: random.pick([0, 4 * 1024, 64 * 1024]),
    bodySegmentBytes: random.pick([8 * 1024, 64 * 1024]),
    hasBatches: seed % 2 === 1,
  });
}

describe("store under random operations and crashes", () => {
  test("the store preserves its log, state and bodies across random operations and crashes", () => {
    fc.assert(
      fc.property(fc.integer({ min: 0, max: 0x7fff_ffff }), (seed) => {
        runRandomly(smallNode(seed), 250);
      }),
      { numRuns: 40 },
    );
  });

  test("the random runs exercise compaction, reclamation, checkpoints and restarts", () => {
    let moved = 0;
    let checkpoints = 0;
    let restarts = 0;
    let reclaimed = 0;
    for (let seed = 0; seed < 12; seed++) {
      const harness = smallNode(seed);
      runRandomly(harness, 250);
      if (harness.bodySegmentsPeak > 0) moved += 1;
      if (harness.store.firstIndex() > 1) reclaimed += 1;
      checkpoints += harness.checkpoints;
      restarts += harness.restarts;
    }
    expect(moved).toBeGreaterThan(2);
    expect(reclaimed).toBeGreaterThan(2);
    expect(checkpoints).toBeGreaterThan(50);
    expect(restarts).toBeGreaterThan(30);
  });

  test("the store reclaims the disk space of bodies that are no longer referenced", () => {
    const harness = smallNode(4242);
    runRandomly(harness, 400);
    for (let round = 0; round < 40; round++) {
      harness.append(5, { bodyBytesMax: 10, kills: 100 });
      harness.settle();
    }
    for (let round = 0; round < 3; round++) {
      harness.finishCheckpoint();
      harness.run(8_000);
    }
    const bytes = harness.disk.files().reduce((sum, file) => sum + file.bytes, 0);
    expect(harness.machine.refs().length).toBeLessThan(100);
    expect(bytes).toBeLessThan(1024 * 1024);
    harness.checkBodies();
  });
});

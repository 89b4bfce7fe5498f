/** Tests the WAL against a model under random operations, crashes, disk errors and corruption. */
import type { Placements, RecoveredGroup } from "@kqueuey/storage";
import { describe, expect, test } from "vitest";
import { WalHarness, type WalRunOptions } from "../harness/wal-harness.ts";

/** Returns the seeds from 1 to `count`. If KQUEUEY_SEEDS is set, it multiplies `count`. */
function seeds(count: number): number[] {
  const times = Number(process.env["KQUEUEY_SEEDS"] ?? 1);
  return Array.from({ length: count * times }, (_, i) => i + 1);
}

/** Opens a WAL and runs random actions and crashes. Returns a description of any mismatch. */
function runOnce(options: WalRunOptions): string | undefined {
  const harness = new WalHarness(options);
  const opened = harness.open();
  if (opened.kind !== "open") return `not opened: ${opened.kind}`;
  return harness.run(options.actions, options.crashKinds ?? ["power", "process"]);
}

/** Returns a WAL with a random history that is entirely durable and confirmed. */
function settledLog(seed: number): WalHarness {
  const harness = new WalHarness({ seed, actions: 0 });
  expect(harness.open().kind).toBe("open");
  expect(harness.run(harness.random.between(20, 150), ["power", "process"])).toBeUndefined();
  harness.settle();
  return harness;
}

function segmentFile(id: number): string {
  return `wal/${String(id).padStart(10, "0")}.seg`;
}

describe("WAL under random appends, truncations, reclamation and crashes", () => {
  test("the WAL recovers everything reported durable and nothing that was never appended", () => {
    for (const seed of seeds(60)) {
      expect(runOnce({ seed, actions: 300 }), `seed ${seed}`).toBeUndefined();
    }
  });

  test("the WAL recovers correctly after a crash during recovery", () => {
    for (const seed of seeds(25)) {
      const harness = settledLog(seed);
      for (let round = 0; round < 5; round++) {
        for (let i = 0; i < 10; i++) harness.act([]);
        harness.replayDurable();
        harness.crash(harness.random.pick(["power", "process"]));
        harness.startOpening();
        harness.world.runFor(harness.random.between(0, 60));
        harness.crash(harness.random.pick(["power", "process"]));
        expect(harness.reopen(), `seed ${seed}`).toBeUndefined();
      }
    }
  });
});

describe("WAL on a failing disk", () => {
  test("the WAL fails at the first disk error and loses nothing that it reported durable", () => {
    let restarts = 0;
    for (const seed of seeds(40)) {
      const harness = new WalHarness({ seed, actions: 0 });
      expect(harness.open().kind).toBe("open");
      harness.medium.faults.syncError = { of: 1, outOf: 100 };
      harness.medium.faults.writeError = { of: 1, outOf: 100 };
      expect(harness.run(300, []), `seed ${seed}`).toBeUndefined();
      restarts += harness.restarts;
    }
    expect(restarts).toBeGreaterThan(40);
  });

  test("the WAL waits while the disk is full and resumes when space is freed", () => {
    let full = 0;
    for (const seed of seeds(20)) {
      const harness = new WalHarness({ seed, actions: 0 });
      expect(harness.open().kind).toBe("open");
      harness.medium.faults.capacityBytes = 64 * 1024 * 4;
      expect(harness.run(150, ["power"]), `seed ${seed}`).toBeUndefined();
      if (harness.wal.stats().space === "full") full += 1;
      harness.medium.faults.capacityBytes = Number.MAX_SAFE_INTEGER;
      harness.settle();
      expect(harness.wal.stats().space).toBe("ample");
    }
    expect(full).toBeGreaterThan(5);
  });
});

describe("WalHarness", () => {
  test("the harness detects a disk that ignores fsyncs", () => {
    let caught = 0;
    for (const seed of seeds(10)) {
      const faults = { ignoreSync: true };
      if (runOnce({ seed, actions: 200, faults, crashKinds: ["power"] }) !== undefined) caught += 1;
    }
    expect(caught).toBeGreaterThan(7);
  });
});

describe("corruption of confirmed WAL data", () => {
  test("a flipped bit anywhere in the WAL is either detected or harmless", () => {
    let detected = 0;
    for (const seed of seeds(60)) {
      const harness = settledLog(seed);
      const segments = harness.wal.segments();
      harness.crash("power");
      const segment = harness.random.pick(segments);
      // Usually corrupt the start of the segment, because the rest may be unused.
      const reach = harness.random.chance(3, 4) ? 8_192 : segment.bytes;
      const position = harness.random.between(0, reach - 1);
      harness.medium.flipBit(segmentFile(segment.id), position, harness.random.between(0, 7));
      const opened = harness.open();
      const recovered = opened.kind === "open" ? [...opened.recovered.groups.values()] : [];
      if (opened.kind === "damaged" || recovered.some((group) => group.corruptEntries.length > 0)) {
        detected += 1;
      } else {
        const groups = opened.kind === "open" ? opened.recovered.groups : new Map();
        expect(harness.check(groups), `seed ${seed}, ${segment.id} at ${position}`).toBeUndefined();
      }
    }
    expect(detected).toBeGreaterThan(20);
  });

  test("a flipped bit in an entry's data is always detected and affects only that entry", () => {
    let flips = 0;
    for (const seed of seeds(40)) {
      const harness = settledLog(seed);
      harness.crash("process");
      const opened = harness.open();
      if (opened.kind !== "open") throw new Error("not opened");
      const before = opened.recovered.groups;
      const targets = [...before.values()].flatMap(dataOfLog);
      harness.crash("process");
      if (targets.length === 0) continue;
      const target = harness.random.pick(targets);
      const offset = harness.random.between(0, target.length - 1);
      const bit = harness.random.between(0, 7);
      harness.medium.flipBit(segmentFile(target.segment), target.position + offset, bit);
      flips += 1;
      const again = harness.open();
      if (again.kind !== "open") throw new Error(`seed ${seed}: ${again.kind}`);
      const { groups } = again.recovered;
      const corruptEntries = [...groups.values()].flatMap((group) => group.corruptEntries);
      expect(corruptEntries, `seed ${seed}`).toHaveLength(1);
      for (const [id, group] of groups) {
        expect({ ...group, corruptEntries: [] }, `seed ${seed}`).toEqual(before.get(id));
      }
    }
    expect(flips).toBeGreaterThan(20);
  });

  test("a truncated or missing WAL segment that is in use is always reported as corruption", () => {
    for (const seed of seeds(40)) {
      const harness = settledLog(seed);
      const segments = harness.wal.segments();
      harness.crash("power");
      const segment = harness.random.pick(segments);
      const path = segmentFile(segment.id);
      if (harness.random.chance(1, 2)) harness.medium.loseFile(path);
      else harness.medium.cutFile(path, harness.random.between(0, segment.bytes - 1));
      expect(harness.open().kind, `seed ${seed}, ${path}`).toBe("damaged");
      harness.crash("power");
      expect(harness.open().kind, "the first open must not have truncated anything").toBe(
        "damaged",
      );
    }
  });
});

interface DataRange {
  readonly segment: number;
  readonly position: number;
  readonly length: number;
}

/** Returns the WAL locations of the data of a Raft group's entries, except for compacted and empty entries. */
function dataOfLog(found: RecoveredGroup): DataRange[] {
  const ranges: DataRange[] = [];
  for (const { from, placements } of found.placements) {
    for (let i = 0; i < placements.count; i++) {
      if (from + i <= found.compacted.index || placements.length(i) === 0) continue;
      ranges.push(rangeOf(placements, i));
    }
  }
  return ranges;
}

function rangeOf(placements: Placements, ordinal: number): DataRange {
  return {
    segment: placements.segment(ordinal),
    position: placements.position(ordinal),
    length: placements.length(ordinal),
  };
}

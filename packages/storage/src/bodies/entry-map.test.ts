/**
 * Tests `EntryMap`, the index of Raft log entry locations: lookup, counting of live message bodies, tracking of the
 * chunks that a checkpoint must rewrite, and removal of entries.
 */
import { Prng } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import { type EntryLocation, EntryMap } from "./entry-map.ts";
import { bodySegmentRef } from "./segment-ledger.ts";

function location(position: number, segment = 1): EntryLocation {
  return { segment, position, length: 1000, kind: 1, crc: position };
}

function checkpoint(map: EntryMap): void {
  map.beginCheckpoint();
  while (!map.markOmitted(1));
  map.takeDirty();
  while (!map.releaseOmitted(1));
}

describe("EntryMap", () => {
  test("bodies that one of many subscribers still needs count as live, also after a move and a restore", () => {
    const map = new EntryMap(1);
    map.setLocation(1, location(1));
    map.addBodies(1, 4);
    map.addBodies(1, 396, true);
    map.releaseBodies(1, 360);
    expect(map.ledger.allLiveBytes).toBe(1000);
    map.move(1, 1, { bodies: 4, ...location(1, bodySegmentRef(1)) });
    const restored = new EntryMap(1);
    restored.loadChunk(0, map.encodeChunk(0, { upTo: 1, keepOmitted: false }) ?? Uint8Array.of());
    restored.addLive(1, 40);
    restored.releaseBodies(1, 36);
    expect(restored.ledger.allLiveBytes).toBe(1000);
    restored.releaseBodies(1, 3);
    expect(restored.ledger.allLiveBytes).toBe(250);
  });

  test("advancing the log over a billion indexes looks up only the chunks that exist", () => {
    const map = new EntryMap(0);
    for (const index of [7, 1e9, 1e9 + 1]) map.setLocation(index, location(1));
    const spies = [vi.spyOn(Map.prototype, "get"), vi.spyOn(Map.prototype, "has")];
    map.advanceLog(1e9);
    const lookups = spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0);
    vi.restoreAllMocks();
    expect(lookups).toBeLessThan(20);
    expect(map.entries).toBe(1);
  });

  test("the chunks of a segment follow its entries through a move, and exclude distant chunks", () => {
    const map = new EntryMap(1e6);
    for (const chunk of [9, 2, 3, 700]) {
      map.setLocation(chunk * 1024, location(1, chunk < 700 ? 1 : 2));
      map.addBodies(chunk * 1024, 1);
    }
    expect(map.chunkNumbersOf(1)).toEqual([2, 3, 9]);
    map.move(700 * 1024, 2, { bodies: 1, ...location(1, bodySegmentRef(1)) });
    expect(map.chunkNumbersOf(2)).toEqual([]);
    expect(map.chunkNumbersOf(bodySegmentRef(1))).toEqual([700]);
  });

  test("the memory of the backlog counts the entries and chunks that have live bodies", () => {
    const map = new EntryMap(0);
    for (let index = 1; index <= 3000; index++) map.setLocation(index, location(index));
    const added = [1, 1, 2, 2000].map((index) => {
      map.addBodies(index, 1);
      return map.backlogBytes;
    });
    expect(added).toEqual([404, 404, 428, 832]);
    map.advanceLog(3000);
    expect(map.bytes).toBe(3 * 24);
    for (const index of [1, 1, 2, 2000]) map.releaseBodies(index, 1);
    expect(map.backlogBytes).toBe(0);
  });

  test("locate finds entries that were added with gaps and out of order", () => {
    const map = new EntryMap(0);
    for (const index of [5, 6, 7, 3000, 9, 1023, 1024]) map.setLocation(index, location(index));
    for (const index of [5, 6, 7, 9, 1023, 1024, 3000]) {
      expect(map.locate(index)).toEqual(location(index));
    }
    for (const index of [4, 8, 1022, 1025, 2999]) expect(map.locate(index)).toBeUndefined();
    expect(map.entries).toBe(7);
  });

  test("the entry map agrees with a plain Map under random operations", () => {
    const random = new Prng(1);
    const map = new EntryMap(0);
    const plain = new Map<number, EntryLocation>();
    for (let step = 0; step < 5000; step++) {
      const index = random.between(1, 4000);
      const at = location(random.between(0, 1e9), random.between(1, 9));
      map.setLocation(index, at);
      plain.set(index, at);
    }
    map.truncateFrom(3500);
    for (const index of plain.keys()) if (index >= 3500) plain.delete(index);
    map.advanceLog(700);
    for (const index of plain.keys()) if (index <= 700) plain.delete(index);
    for (let index = 1; index <= 4000; index++) expect(map.locate(index)).toEqual(plain.get(index));
    expect(map.entries).toBe(plain.size);
  });

  test("an entry is removed only when a checkpoint that started after its last body was released is durable", () => {
    const map = new EntryMap(0);
    map.setLocation(1, location(10));
    map.addBodies(1, 2);
    map.advanceLog(1);
    map.releaseBodies(1, 1);
    expect(map.ledger.liveBytes(1)).toBe(500);
    map.beginCheckpoint();
    while (!map.markOmitted(1));
    map.releaseBodies(1, 1);
    while (!map.releaseOmitted(1));
    expect(map.locate(1)).toBeDefined();
    expect(map.ledger.bodyEntries(1)).toBe(1);
    expect(map.ledger.liveBytes(1)).toBe(0);
    checkpoint(map);
    expect(map.locate(1)).toBeUndefined();
    expect(map.ledger.bodyEntries(1)).toBe(0);
    expect(map.entries).toBe(0);
    expect(map.bytes).toBe(0);
  });

  test("a relocated entry counts towards the usage of its new segment only", () => {
    const map = new EntryMap(0);
    map.setLocation(1, location(10, 1));
    map.addBodies(1, 2);
    map.releaseBodies(1, 1);
    map.setLocation(1, location(20, 2));
    const uses = [1, 2].map((ref) => [map.ledger.bodyEntries(ref), map.ledger.liveBytes(ref)]);
    expect(uses).toEqual([
      [0, 0],
      [1, 500],
    ]);
  });

  test("entries without bodies are removed as soon as they leave the log", () => {
    const map = new EntryMap(0);
    for (let index = 1; index <= 2000; index++) map.setLocation(index, location(index));
    map.addBodies(1500, 1);
    map.advanceLog(1999);
    expect(map.entries).toBe(2);
  });

  test("an encoded chunk round-trips without the entries that have no live bodies or are above the checkpoint index", () => {
    const map = new EntryMap(0);
    for (let index = 1; index <= 600; index++) {
      map.setLocation(index, location(index, index % 3 === 0 ? 7 : 1));
      if (index % 2 === 0) map.addBodies(index, index % 5 === 0 ? 2 : 1);
    }
    map.releaseBodies(10, 2);
    map.beginCheckpoint();
    while (!map.markOmitted(100));
    const bytes = map.encodeChunk(0, { upTo: 500, keepOmitted: false });
    if (bytes === undefined) throw new Error("expected an encoded chunk");
    const again = new EntryMap(0);
    expect(again.loadChunk(0, bytes)).toBe(true);
    for (let index = 1; index <= 600; index++) {
      const kept = index % 2 === 0 && index <= 500 && index !== 10;
      expect(again.locate(index)).toEqual(kept ? map.locate(index) : undefined);
      if (kept) expect(again.addLive(index, 1)).toBe(true);
    }
    // The chunk holds entries above the index, so the next checkpoint must write it again.
    expect(map.takeDirty()).toEqual([0]);
    for (const cut of [0, 1, 2, bytes.length - 1]) {
      expect(new EntryMap(0).loadChunk(0, bytes.subarray(0, cut))).toBe(false);
    }
  });

  test("move succeeds only if the entry is still in the segment it was copied from", () => {
    const map = new EntryMap(0);
    map.setLocation(1, location(10));
    map.addBodies(1, 4);
    map.releaseBodies(1, 3);
    map.advanceLog(1);
    const segment = bodySegmentRef(3);
    const to = { segment, position: 16, length: 300, kind: 0, crc: 9, bodies: 1 };
    expect(map.move(1, 2, to)).toBe(false);
    expect(map.move(1, 1, to)).toBe(true);
    expect(map.locate(1)?.segment).toBe(segment);
    expect(map.ledger.bodyEntries(1)).toBe(0);
    expect(map.ledger.liveBytes(segment)).toBe(300);
    expect([99, 5_000].map((index) => map.move(index, 1, to))).toEqual([false, false]);
    map.setLocation(2, location(20));
    expect(map.move(2, 1, to)).toBe(false);
  });

  test("an entry whose last body was released uses eight more bytes until the next checkpoint", () => {
    const map = new EntryMap(0);
    for (const index of [1, 2, 3]) {
      map.setLocation(index, location(index));
      map.addBodies(index, 2);
    }
    const { bytes } = map;
    for (const index of [1, 2]) map.releaseBodies(index, 2);
    map.releaseBodies(3, 1);
    expect(map.bytes).toBe(bytes + 16);
    checkpoint(map);
    expect(map.bytes).toBe(bytes);
  });

  test("advanceLog removes exactly the entries up to the given index at a chunk boundary", () => {
    const map = new EntryMap(0);
    for (let index = 1; index <= 1_030; index++) map.setLocation(index, location(index));
    for (const base of [1_022, 1_023, 1_024]) {
      map.advanceLog(base);
      expect([map.entries, map.locate(base)]).toEqual([1_030 - base, undefined]);
    }
  });

  test("bodyEntries yields only the entries that have bodies, chunk by chunk", () => {
    const map = new EntryMap(0);
    for (const index of [3000, 1031, 1030, 7]) map.setLocation(index, location(index));
    for (const index of [7, 1031, 3000]) map.addBodies(index, 2);
    map.releaseBodies(3000, 1);
    const found = map.chunkNumbers().map((number) => [...map.bodyEntries(number)]);
    expect(found).toEqual([
      [{ index: 7, location: location(7), total: 2, live: 2 }],
      [{ index: 1031, location: location(1031), total: 2, live: 2 }],
      [{ index: 3000, location: location(3000), total: 2, live: 1 }],
    ]);
    map.takeDirty();
    map.markAllDirty();
    expect(new Set(map.takeDirty())).toEqual(new Set([0, 1, 2]));
  });

  test("bodyEntries yields no duplicates after an entry is removed", () => {
    const map = new EntryMap(0);
    for (const index of [1, 2, 3]) {
      map.setLocation(index, location(index));
      map.addBodies(index, 1);
    }
    map.advanceLog(3);
    map.releaseBodies(1, 1);
    checkpoint(map);
    expect([...map.bodyEntries(0)].map(({ index }) => index)).toEqual([2, 3]);
  });

  test("truncateFrom removes whole chunks above the index", () => {
    const map = new EntryMap(0);
    for (let index = 1; index <= 3_000; index++) map.setLocation(index, location(index));
    map.truncateFrom(1_020);
    expect([map.entries, map.locate(1_019), map.locate(1_024)]).toEqual([
      1_019,
      location(1_019),
      undefined,
    ]);
  });

  test("a dense entry map uses under 25 bytes per entry", () => {
    const map = new EntryMap(0);
    for (let index = 1024; index < 1024 * 21; index++) map.setLocation(index, location(index));
    expect(map.bytes / map.entries).toBeLessThan(25);
    expect(map.bytes / map.entries).toBeGreaterThanOrEqual(24);
  });
});

describe("EntryMap after a restart", () => {
  /** Returns a map restored from a checkpoint of entries 1 and 2, each with one body. */
  function restarted(): EntryMap {
    const before = new EntryMap(0);
    for (const index of [1, 2]) {
      before.setLocation(index, location(index));
      before.addBodies(index, 1);
    }
    const map = new EntryMap(0);
    const bytes = before.encodeChunk(0, { upTo: 2, keepOmitted: false });
    expect(map.loadChunk(0, bytes ?? new Uint8Array())).toBe(true);
    map.advanceLog(2);
    return map;
  }

  test("an entry keeps its number of bodies if more references are reported", () => {
    const map = restarted();
    expect(map.addLive(1, 1)).toBe(true);
    expect([map.takeDirty(), map.counts(1)]).toEqual([[], { total: 1, live: 1 }]);
    expect(map.addLive(1, 1)).toBe(true);
    expect([map.takeDirty(), map.counts(1)]).toEqual([[], { total: 1, live: 2 }]);
  });

  test("markUnreportedDead keeps entries that have live bodies or that will be replayed", () => {
    const map = restarted();
    for (const index of [1, 2]) map.addLive(index, 1);
    map.setLocation(3, location(3));
    map.markUnreportedDead();
    map.addBodies(3, 1);
    checkpoint(map);
    expect([1, 2, 3].map((index) => map.counts(index).live)).toEqual([1, 1, 1]);
    expect([1, 2, 3].map((index) => map.counts(index).total)).toEqual([1, 1, 1]);
  });

  test("an entry is removed exactly once, whether its bodies were released or never reported live", () => {
    const map = restarted();
    map.addLive(1, 1);
    map.releaseBodies(1, 1);
    map.releaseBodies(1, 0);
    map.markUnreportedDead();
    checkpoint(map);
    expect([map.entries, map.bytes]).toEqual([0, 0]);
  });
});

describe("dirty chunks of the entry map", () => {
  function filled(): EntryMap {
    const map = new EntryMap(0);
    for (const index of [1, 2, 1_500]) {
      map.setLocation(index, location(index));
      map.addBodies(index, 1);
    }
    map.takeDirty();
    return map;
  }

  test("a chunk stays dirty after encoding only if it has entries above the checkpoint", () => {
    const map = filled();
    const written = (number: number, upTo: number): readonly number[] => {
      map.encodeChunk(number, { upTo, keepOmitted: true });
      return map.takeDirty();
    };
    expect([written(0, 2), written(0, 1), written(1, 1_500), written(1, 1_499)]).toEqual([
      [],
      [0],
      [],
      [1],
    ]);
    expect(written(7, 9_000)).toEqual([]);
  });

  test("a chunk stays dirty if it is encoded with keepOmitted while it has omitted entries", () => {
    const map = filled();
    map.releaseBodies(1, 1);
    map.beginCheckpoint();
    expect(map.markOmitted(9)).toBe(true);
    expect(map.takeDirty()).toEqual([0]);
    map.encodeChunk(0, { upTo: 2, keepOmitted: false });
    expect(map.takeDirty()).toEqual([]);
    map.encodeChunk(0, { upTo: 2, keepOmitted: true });
    expect(map.takeDirty()).toEqual([0]);
    expect(map.releaseOmitted(9)).toBe(true);
    map.encodeChunk(0, { upTo: 2, keepOmitted: true });
    expect(map.takeDirty()).toEqual([]);
  });
});

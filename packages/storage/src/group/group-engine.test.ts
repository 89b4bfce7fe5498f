/** Tests `GroupEngine` through the replica's interface: statistics, log retention, caching and space reclamation. */
import { crc32 } from "node:zlib";
import { groupId, logIndex, must, term } from "@kqueuey/base";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  areReadable,
  beginCheckpoint,
  bytesOf,
  KIB,
  sparse,
  started,
} from "../../test/store-fixture.ts";
import type { RepairPeers } from "../api/repair-peers.ts";
import type { BodyRef } from "../api/store-types.ts";
import type { StoreResult } from "../io/store-result.ts";
import { body } from "../testing/body-fixture.ts";
import { ToyNode } from "../testing/toy-node.ts";
import { WalWriter } from "../wal/wal-writer.ts";

describe("GroupEngine", () => {
  test("stats reports the log, the live bodies and the bytes that a restart would replay", () => {
    const node = started();
    expect(node.store.stats()).toEqual({
      ...{ firstIndex: 1, lastIndex: 0, durableIndex: 0, checkpointIndex: 0 },
      ...{ uncheckpointedBytes: 0, mapEntries: 0, mapBytes: 0, cacheBytes: 0, liveBodies: 0 },
      ...{ bodySegments: 0, bodySegmentBytes: 0, checkpointRunning: false, noSpace: false },
    });
    const refs = [1, 2, 3, 4, 5].flatMap((at) => node.add([body(at), body(at, 50)]));
    node.add([], refs.slice(0, 3));
    const all = bytesOf(node, 1, 6);
    expect(node.store.stats()).toMatchObject({
      ...{ lastIndex: 6, durableIndex: 6, mapEntries: 6, liveBodies: 7 },
      ...{ uncheckpointedBytes: all, cacheBytes: all + 6 * 256 },
    });
    node.checkpoint();
    expect(node.store.stats()).toMatchObject({ checkpointIndex: 6, uncheckpointedBytes: 0 });
    expect(beginCheckpoint(node)).toBe(true);
    expect(node.store.stats().checkpointRunning).toBe(true);
    // A second checkpoint is rejected while one is running.
    expect(beginCheckpoint(node)).toBe(false);
    node.add([body(1)]);
    node.run(1_000);
    node.add([body(2)]);
    const left = bytesOf(node, 7, 8);
    expect(node.store.stats().uncheckpointedBytes).toBe(left);
    node.start();
    expect(node.store.stats()).toMatchObject({ uncheckpointedBytes: left, liveBodies: 9 });
  });

  test("entries that were unapplied when a checkpoint started still count as uncheckpointed", () => {
    const node = started();
    node.add([body(1)]);
    const data = new Uint8Array(500);
    const entries = [{ index: logIndex(2), term: term(1), kind: "noop", data }] as const;
    node.call((done) => node.store.append({ hardState: undefined, entries }, done));
    node.checkpoint();
    expect(node.store.stats()).toMatchObject({ checkpointIndex: 1, uncheckpointedBytes: 500 });
  });

  test("the log is retained for followers up to retainedBytesMax", () => {
    const keeping = started({ retainedBytesMax: 150 * KIB });
    const bounded = started({ retainedBytesMax: 60 * KIB });
    for (const node of [keeping, bounded]) {
      node.store.setNeededFrom(logIndex(5));
      let before: readonly BodyRef[] = [];
      for (let at = 0; at < 15; at++) before = node.add([body(at, 9 * KIB)], before);
      node.checkpoint();
      node.run(1_000);
    }
    expect(keeping.store.firstIndex()).toBe(1);
    const kept = bytesOf(bounded, bounded.store.firstIndex(), 15);
    expect(bounded.store.firstIndex()).toBeGreaterThan(1);
    expect(kept).toBeLessThanOrEqual(100 * KIB);
    expect(kept).toBeGreaterThan(30 * KIB);
    keeping.store.setNeededFrom(logIndex(15));
    keeping.run(1_000);
    expect(keeping.store.firstIndex()).toBeGreaterThan(5);
    const range = { from: logIndex(1), upTo: logIndex(9), bytesMax: 9 };
    const read = keeping.call((done) => keeping.store.readEntries(range, done));
    expect(read).toEqual({ ok: true, value: "compacted" });
  });

  test("more log is retained for a follower that catches up, up to a limit and unless space is low", () => {
    const firstIndex = (entries: number, freeBytes?: number): number => {
      const node = started({ retainedBytesMax: 30 * KIB });
      if (freeBytes !== undefined)
        vi.spyOn(node.disk, "freeBytes").mockImplementation((done) =>
          done({ ok: true, value: freeBytes }),
        );
      node.store.setNeededFrom(logIndex(1_000), undefined, logIndex(1));
      for (let at = 0; at < entries; at++) node.append("noop", new Uint8Array(9_000));
      node.checkpoint();
      node.run(6_000);
      return node.store.firstIndex();
    };
    expect(firstIndex(20)).toBe(1);
    expect(firstIndex(20, 0)).toBeGreaterThan(1);
    expect(firstIndex(60)).toBeGreaterThan(20);
  });

  test("log retention ends exactly when retainedBytesMax is exceeded", () => {
    const firstIndex = (retainedBytesMax: number): number => {
      const node = started({ retainedBytesMax });
      for (let at = 0; at < 15; at++) node.append("noop", new Uint8Array(9_000));
      node.store.setNeededFrom(logIndex(1));
      node.checkpoint();
      node.run(1_000);
      return node.store.firstIndex();
    };
    let bytes = 0;
    while (firstIndex(bytes) > 1) bytes += 9_000;
    expect(bytes).toBeGreaterThan(0);
    expect(firstIndex(bytes - 1)).toBeGreaterThan(1);
  });

  test("without a checkpoint, the whole log counts as uncheckpointed after a restart", () => {
    const node = started();
    for (const at of [1, 2]) node.add([body(at)]);
    node.start();
    expect(node.store.stats().uncheckpointedBytes).toBe(bytesOf(node, 1, 2));
  });

  test("an append that found the WAL queue full is retried on the next tick", () => {
    const other = groupId(5);
    const wal = { segmentBytes: 64 * KIB, queuedBytesMax: KIB };
    const node = new ToyNode(crc32, { groups: [groupId(0), other], wal });
    node.start();
    const data = new Uint8Array(2 * KIB);
    const entries = [{ index: logIndex(1), term: term(1), kind: "noop", data }] as const;
    const done: number[] = [];
    for (const id of [other, groupId(0)])
      node.storage?.group(id).append({ hardState: undefined, entries }, () => done.push(id));
    node.disk.run();
    expect(done).toEqual([5]);
    node.run(50);
    expect(done).toEqual([5, 0]);
  });

  test("WAL segments with few live bodies are compacted and freed without another checkpoint", () => {
    const node = started({ cacheBytesMax: 0 });
    const alive = sparse(node);
    node.checkpoint();
    const segments = (): number => node.storage?.walStats().segments ?? 0;
    // The detach records start another segment.
    const before = segments() + 1;
    node.run(4_000);
    expect(node.store.stats().bodySegments).toBe(1);
    expect(segments()).toBe(before);
    node.run(3_000);
    expect(segments()).toBeLessThan(before - 1);
    expect(areReadable(node, alive)).toBe(true);
    // Recently read data stays cached.
    expect(node.store.stats().cacheBytes).toBeGreaterThan(0);
    node.start();
    expect(node.machine.refs()).toEqual(alive);
    expect(areReadable(node, alive)).toBe(true);
  });

  test("after a restart, the log starts after the entries that compaction moved", () => {
    // The detach records, which also move the start of the log, may be missing on a full disk.
    const detach = vi.spyOn(WalWriter.prototype, "detach").mockReturnValue();
    onTestFinished(() => detach.mockRestore());
    const node = started({ cacheBytesMax: 0 });
    const alive = sparse(node);
    node.checkpoint();
    node.run(2_000);
    // The checkpoint records the new locations while the old segments still exist.
    node.checkpoint();
    node.start();
    const { firstIndex, lastIndex } = node.store.stats();
    expect(firstIndex).toBeGreaterThan(1);
    for (let index: number = firstIndex; index <= lastIndex; index++)
      expect(node.entries(index, index)[0]?.index).toBe(index);
    expect(areReadable(node, alive)).toBe(true);
  });

  test("segments that a checkpoint covers are reclaimed after a restart", () => {
    const node = started();
    let before: readonly BodyRef[] = [];
    for (let at = 0; at < 12; at++) before = node.add([body(at, 9 * KIB)], before);
    node.store.setNeededFrom(logIndex(1));
    node.checkpoint();
    expect(node.store.firstIndex()).toBe(1);
    node.start();
    node.run(500);
    expect(node.store.firstIndex()).toBeGreaterThan(5);
  });

  test("compaction respects backgroundBytesPerSecond", () => {
    const timeOf = (backgroundBytesPerSecond: number): number => {
      const node = started({ cacheBytesMax: 0, backgroundBytesPerSecond });
      sparse(node);
      node.checkpoint();
      const begun = node.nowMs;
      while (node.store.stats().bodySegments === 0) node.run(50);
      return node.nowMs - begun;
    };
    expect(timeOf(10_000 * KIB)).toBeLessThan(1_000);
    expect(timeOf(20 * KIB)).toBeGreaterThan(1_000);
  });

  test("a leader caches many recent entries and a follower few", () => {
    const node = started({ cacheBytesMax: 64 * KIB });
    const cached = (): number => {
      for (let at = 0; at < 80; at++) node.add([body(at, KIB)]);
      return node.store.stats().cacheBytes / KIB;
    };
    expect(cached()).toBeLessThanOrEqual(2);
    node.store.setLeading(true);
    expect(cached()).toBeGreaterThan(60);
    node.store.setLeading(false);
    expect(cached()).toBeLessThanOrEqual(2);
  });

  test("a follower's cache is 1/32 of cacheBytesMax", () => {
    const node = started({ cacheBytesMax: 32 * 3_560 });
    for (let at = 0; at < 30; at++) node.append("noop", new Uint8Array(100));
    expect(node.store.stats().cacheBytes).toBe(3_560);
  });

  test("a leader does not checksum cached bodies of its own term", () => {
    let checksums = 0;
    const node = new ToyNode((bytes, seed) => {
      checksums += 1;
      return crc32(bytes, seed);
    });
    node.start();
    const refs = node.add([body(1), body(2)]);
    const checksumsPerRead = (): number => {
      const before = checksums;
      node.store.readBodies(refs, () => undefined);
      return checksums - before;
    };
    node.store.setLeading(true, term(1));
    expect(checksumsPerRead()).toBe(0);
    node.store.setLeading(false, term(1));
    expect(checksumsPerRead()).toBe(2);
  });

  test("a checkpoint advances in small steps, one for each call of pump", () => {
    const node = started();
    for (let at = 0; at < 200; at++) node.add([body(at)]);
    expect(node.store.pump(100)).toBe(false);
    expect(beginCheckpoint(node)).toBe(true);
    const wantsMore: boolean[] = [];
    while (node.store.stats().checkpointRunning && wantsMore.length < 1_000) {
      wantsMore.push(node.store.pump(100));
      node.disk.run();
    }
    expect(wantsMore.length).toBeGreaterThan(15);
    // The first step waits for the disk. Some later steps need no I/O.
    expect([wantsMore[0], wantsMore.includes(true)]).toEqual([false, true]);
    expect(node.store.latestCheckpoint()?.index).toBe(200);
  });

  test("a checkpoint completes through ticks alone, limited by backgroundBytesPerSecond", () => {
    const timeOf = (backgroundBytesPerSecond: number): number => {
      const node = started({ backgroundBytesPerSecond });
      for (let at = 0; at < 200; at++) node.add([body(at)]);
      const begun = node.nowMs;
      node.checkpoint();
      return node.nowMs - begun;
    };
    expect(timeOf(10_000 * KIB)).toBeLessThan(1_000);
    expect(timeOf(KIB)).toBeGreaterThan(2_000);
  });

  test("body segments are deleted once all their bodies have been released", () => {
    const node = started({ cacheBytesMax: 0, bodySegmentBytes: 8 * KIB });
    const alive = sparse(node);
    node.checkpoint();
    node.run(10_000);
    const moved = node.store.stats();
    expect(moved.bodySegments).toBeGreaterThan(1);
    const [last] = alive.slice(-1);
    if (last === undefined) throw new Error("expected a live body");
    node.add([], alive.slice(0, -1));
    for (let round = 0; round < 3; round++) {
      node.checkpoint();
      node.run(10_000);
    }
    expect(node.store.stats().bodySegments).toBeLessThan(moved.bodySegments);
    expect(areReadable(node, [last])).toBe(true);
    node.add([], [last]);
    for (let round = 0; round < 3; round++) {
      node.checkpoint();
      node.run(10_000);
    }
    expect(node.names("groups/00000/gen-00000001").filter((name) => /^bodies/.test(name))).toEqual(
      [],
    );
    expect(node.store.stats().liveBodies).toBe(0);
  });

  test("nothing is reclaimed before finishRestore", () => {
    const node = started({ cacheBytesMax: 0 });
    const alive = sparse(node);
    node.checkpoint();
    node.run(10_000);
    const { bodySegments } = node.store.stats();
    expect(bodySegments).toBeGreaterThan(0);
    node.open();
    node.run(1_000);
    expect(node.store.stats().bodySegments).toBe(bodySegments);
    node.restore();
    expect(areReadable(node, alive)).toBe(true);
  });

  test("a repaired body survives a restart, even if an earlier repaired body was released before the repair", () => {
    const records = new Map<string, Uint8Array>();
    const key = ({ entry, offset }: BodyRef): string => `${entry} ${offset}`;
    const fetch: RepairPeers["fetch"] = ({ target }, done) =>
      done(target.kind === "body" ? records.get(key(target)) : undefined);
    const repairPeers = (): RepairPeers => ({ serveFrom: () => undefined, fetch });
    const node = new ToyNode(crc32, { repairPeers, limits: { cacheBytesMax: 0 } });
    node.start();
    const alive = sparse(node);
    const read = node.call<readonly Uint8Array[]>((done) => node.store.readBodies(alive, done));
    for (const [at, ref] of alive.entries())
      if (read.ok) records.set(key(ref), must(read.value[at], "a record").slice());
    node.checkpoint();
    node.run(10_000);
    node.start();
    const corruptAndRepair = (ref: BodyRef): void => {
      const file = node.disk.contents("groups/00000/gen-00000001/bodies-00000001");
      file[Buffer.from(file).indexOf(must(records.get(key(ref)), "a record")) + 20] = 0;
      expect(areReadable(node, [ref])).toBe(true);
    };
    const [first, second] = [must(alive[0], "a body"), must(alive[5], "a body")];
    corruptAndRepair(first);
    node.add([], [first]);
    for (let round = 0; round < 3; round++) {
      node.checkpoint();
      node.run(1_000);
    }
    corruptAndRepair(second);
    node.checkpoint();
    records.clear();
    node.start();
    expect(areReadable(node, [second])).toBe(true);
  });

  test("a read that started before a body was released still returns the body", () => {
    const node = started({ cacheBytesMax: 0 });
    const [first] = sparse(node);
    node.checkpoint();
    node.run(10_000);
    const refs = [must(first, "a live body")];
    const read = node.disk.read.bind(node.disk);
    const late: (() => void)[] = [];
    node.disk.read = (...request) => late.push(() => read(...request));
    const results: StoreResult<readonly Uint8Array[]>[] = [];
    node.store.readBodies(refs, (result) => results.push(result));
    node.disk.run();
    node.disk.read = read;
    node.add([], refs);
    beginCheckpoint(node);
    node.run(1_000);
    expect([late.length, results]).toEqual([1, []]);
    for (const go of late) go();
    node.disk.run();
    expect(results.map((result) => result.ok && result.value[0]?.length)).toEqual([4 * KIB + 8]);
  });

  test.each([
    [2, true],
    [1, false],
  ])(
    "with %i of its three bodies released, a closed body segment is compacted: %s",
    (dead, isCopied) => {
      const node = started({ cacheBytesMax: 0, bodySegmentBytes: 1 });
      const parts = node.add([1, 2, 3].map((at) => body(at, 3 * KIB)));
      for (let at = 0; at < 12; at++) node.append("noop", new Uint8Array(9_000));
      const settle = (): number => {
        for (let round = 0; round < 2; round++) {
          node.checkpoint();
          node.run(10_000);
        }
        return node.store.stats().bodySegmentBytes;
      };
      const before = settle();
      expect(before).toBeGreaterThan(9 * KIB);
      node.add([], parts.slice(0, dead));
      expect([settle() < before, areReadable(node, parts.slice(dead))]).toEqual([isCopied, true]);
    },
  );

  test("the entry map is written on its own a few seconds after a move, and not repeatedly", () => {
    const node = started({ cacheBytesMax: 0 });
    let manifests = 0;
    sparse(node);
    node.checkpoint();
    node.disk.fault = (request, path) => {
      if (request === "rename" && path.includes("manifest")) manifests += 1;
      return undefined;
    };
    const [early, due, later] = [4_900, 30_000, 30_000].map((ms) => {
      node.run(ms);
      return manifests;
    });
    expect([early, due === 0, later]).toEqual([0, false, due]);
  });

  test.each([
    [40, true],
    [2, false],
  ])(
    "the log is kept for a follower with a full disk only if it is smaller than a snapshot (%i live bodies, kept: %s)",
    (liveCount, isKept) => {
      const node = started({ retainedBytesMax: 1_000 * KIB });
      for (let at = 0; at < liveCount; at++) node.add([body(at, 9 * KIB)]);
      const fullFollowerIndex = logIndex(liveCount + 9);
      node.store.setNeededFrom(logIndex(1_000), fullFollowerIndex);
      for (let at = 0; at < 28; at++) node.append("noop", new Uint8Array(9_000));
      node.checkpoint();
      node.run(1_000);
      expect(node.store.firstIndex() <= fullFollowerIndex).toBe(isKept);
      expect(node.store.firstIndex()).toBeGreaterThan(1);
    },
  );

  test("isCheckpointWorthwhile becomes true when an idle WAL has segments that are mostly garbage", () => {
    const node = started();
    sparse(node);
    const applied = logIndex(node.machine.appliedIndex);
    expect(node.store.isCheckpointWorthwhile(applied)).toBe(false);
    node.run(6_000);
    expect(node.store.isCheckpointWorthwhile(applied)).toBe(true);
    node.checkpoint();
    expect(node.store.isCheckpointWorthwhile(applied)).toBe(false);
  });
});

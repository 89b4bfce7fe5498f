/** Tests the WAL writer's limits, statistics, in-place repair, and behaviour when any one disk request fails. */
import { crc32 } from "node:zlib";
import { groupId, incarnation, logIndex, term } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import { openFilesOf } from "../src/testing/open-files.ts";
import { walConfig } from "../src/wal/config.ts";
import { Placements } from "../src/wal/placements.ts";
import type { SegmentId } from "../src/wal/types.ts";
import { WriteGroupBuilder } from "../src/wal/write-group-builder.ts";
import {
  entries,
  GROUP,
  lastIndexes,
  openedFixture,
  SEGMENT_BYTES,
  segmentOf,
  type WalFixture,
} from "./wal-fixture.ts";

const IO = { code: "io", message: "I/O error" } as const;
const HARD_STATE = {
  term: term(4),
  vote: 0,
  incarnation: incarnation(1),
  commit: logIndex(1),
} as const;

describe("WAL limits", () => {
  test("the WAL's defaults match their documentation", () => {
    expect(walConfig({ idleMs: 7 })).toEqual({
      directory: "wal",
      segmentBytes: 67_108_864,
      aheadSegments: 3,
      preallocateAfter: 0.25,
      spareSegments: 2,
      groupBytesMax: 4_194_304,
      queuedBytesMax: 67_108_864,
      idleMs: 7,
      spaceRetryMs: 1_000,
      syncMode: "dsync",
      openFilesMax: 64,
    });
  });

  test("an entry may be as large as half a segment", () => {
    const half = SEGMENT_BYTES / 2;
    const { placements } = openedFixture().append({ entries: entries(1, 1, half) });
    expect(placements.length(0)).toBe(half);
  });

  test("an append is rejected once queuedBytesMax bytes are queued", () => {
    const measured = openedFixture();
    measured.begin({ entries: entries(1, 1) });
    const { queuedBytes } = measured.wal.stats();
    expect(queuedBytes).toBeGreaterThan(100);
    for (const [queuedBytesMax, admission] of [
      [queuedBytes, "full"],
      [queuedBytes + 1, "accepted"],
    ] as const) {
      const fixture = openedFixture({ queuedBytesMax });
      fixture.begin({ entries: entries(1, 1) });
      const next = { entries: entries(2, 1) };
      expect(fixture.wal.append(GROUP, next, () => undefined)).toBe(admission);
    }
  });

  test("an append that leaves a gap after a queued truncation throws", () => {
    const fixture = openedFixture();
    fixture.begin({ entries: entries(1, 5) });
    fixture.begin({ truncateFrom: logIndex(3) });
    expect(() => fixture.begin({ entries: entries(4, 1) })).toThrow("without a gap");
    fixture.append({ entries: entries(3, 1) });
    expect(lastIndexes(fixture.wal)).toEqual([3]);
  });

  test("a snapshot marker's path may have 1,024 bytes but no more", () => {
    const fixture = openedFixture();
    const marker = { index: logIndex(9), term: term(3), directory: "ü".repeat(512) };
    fixture.append({ snapshotMarker: marker });
    expect(fixture.reopened().recovered.groups.get(GROUP)?.snapshotMarker).toEqual(marker);
    const longer = { ...marker, directory: `${marker.directory}a` };
    expect(() => fixture.begin({ snapshotMarker: longer })).toThrow("at most 1,024 bytes");
  });

  test("65,536 appends may be queued behind the write in flight", () => {
    const { wal } = openedFixture();
    const append = (): string => wal.append(GROUP, {}, () => undefined);
    const admissions = new Set(Array.from({ length: 65_537 }, append));
    expect([[...admissions], append()]).toEqual([["accepted"], "full"]);
  });
});

describe("write groups", () => {
  test("a write group takes entries up to its size limits, and only its first entry may exceed the soft limit", () => {
    const builder = new WriteGroupBuilder(crc32);
    const [first, second] = entries(1, 2, 100);
    if (first === undefined || second === undefined) throw new Error("expected two entries");
    builder.begin(324);
    expect(builder.hasSpaceFor(first, 1)).toBe(true);
    builder.entry(GROUP, first, new Placements());
    // A header of 64 bytes, and per entry 30 bytes and its data.
    expect([323, 324].map((softMax) => builder.hasSpaceFor(second, softMax))).toEqual([
      false,
      true,
    ]);
    builder.bound(323);
    expect(builder.hasSpaceFor(second, 324)).toBe(false);
  });

  test("a write group has no empty buffers and at most 512 entries", () => {
    const builder = new WriteGroupBuilder(crc32);
    const data = [0, 3_972, 1];
    const bufferLengths = (lengths: readonly number[]): number[] => {
      builder.begin(SEGMENT_BYTES);
      for (const length of lengths)
        for (const entry of entries(1, 1, length)) builder.entry(GROUP, entry, new Placements());
      const location = { segment: 1 as SegmentId, segmentBytes: SEGMENT_BYTES, position: 0 };
      const { chunks, bytes } = builder.finish({
        ...location,
        salt: { a: 1, b: 2 },
        head: true,
        number: 1,
      });
      const written = chunks.map((chunk) => chunk.length);
      expect(written.reduce((sum, length) => sum + length, 0)).toBe(bytes);
      return written;
    };
    expect(bufferLengths(data.slice(0, 2))).toEqual([124, 3_972]);
    expect(bufferLengths(data)).toEqual([154, 3_972, 1, 4_065]);
    bufferLengths(new Array<number>(511).fill(1));
    const [next] = entries(1, 1, 1);
    if (next === undefined) throw new Error("expected an entry");
    expect(builder.hasSpaceFor(next, SEGMENT_BYTES)).toBe(true);
    builder.entry(GROUP, next, new Placements());
    expect(builder.hasSpaceFor(next, SEGMENT_BYTES)).toBe(false);
  });

  test("an append that does not fit moves to the next write group, and all appends complete", () => {
    const fixture = openedFixture();
    fixture.fill(1, 6);
    const waiting = [
      fixture.begin({ entries: entries(7, 1) }),
      fixture.begin({ hardState: HARD_STATE }),
      fixture.begin({ entries: entries(8, 1, 20_000) }),
    ];
    fixture.disk.run();
    expect(waiting.map(({ result }) => result?.ok)).toEqual([true, true, true]);
    const found = fixture.reopened().recovered.groups.get(GROUP);
    expect(found).toMatchObject({ hardState: HARD_STATE, last: { index: 8 } });
  });
});

describe("WAL statistics and segment accounting", () => {
  test("stats counts the writes and reports when the write in flight started", () => {
    const fixture = openedFixture();
    const before = fixture.wal.stats();
    fixture.tick(1_234);
    const waiting = fixture.begin({ entries: entries(1, 3, 100) });
    expect(fixture.wal.stats()).toMatchObject({ writingSinceMs: 1_234, groupsWritten: 1 });
    fixture.disk.run();
    expect(waiting.result?.ok).toBe(true);
    fixture.append({ entries: entries(4, 1, 5_000) });
    const after = fixture.wal.stats();
    expect(after).toMatchObject({ writingSinceMs: undefined, queuedBytes: 0, state: "open" });
    expect(after.groupsWritten - before.groupsWritten).toBe(2);
    expect(after.syncs - before.syncs).toBe(2);
    expect(after.dataBytesWritten - before.dataBytesWritten).toBe(5_300);
    expect(after.bytesWritten - before.bytesWritten).toBe(3 * 4_096);
    fixture.fill(5, 12);
    const files = fixture.names().filter((name) => name.endsWith(".seg")).length;
    const { segments, aheadSegments, diskBytes } = fixture.wal.stats();
    expect([segments, segments + aheadSegments]).toEqual([2, files]);
    expect(diskBytes).toBe(files * SEGMENT_BYTES);
  });

  test("a truncation lowers the last index recorded for each segment", () => {
    const fixture = openedFixture();
    fixture.fill(1, 16);
    fixture.append({ truncateFrom: logIndex(7) });
    expect(lastIndexes(fixture.wal)).toEqual([6, 6, 6]);
    fixture.append({ truncateFrom: logIndex(1) });
    expect(lastIndexes(fixture.wal)).toEqual([undefined, undefined, undefined]);
    expect(fixture.wal.coveredSegments()).toEqual([1, 2]);
  });

  test("Wal.cover ignores an index below the index that a checkpoint already covers", () => {
    const fixture = openedFixture();
    fixture.fill(1, 8);
    fixture.cover(7);
    fixture.cover(6);
    expect(fixture.wal.coveredSegments()).toEqual([1]);
    expect([1, 2, 3].map((id) => fixture.wal.has(id as SegmentId))).toEqual([true, true, false]);
    expect(fixture.wal.compacted(groupId(9))).toEqual({ index: 0, term: 0 });
  });
});

describe("a segment shared by several Raft groups", () => {
  test("a segment is reclaimable only when checkpoints cover the entries of every Raft group in it", () => {
    const fixture = openedFixture();
    const other = groupId(9);
    fixture.append({ entries: entries(1, 1) }, other);
    fixture.fill(1, 8);
    fixture.cover(8);
    expect(fixture.wal.coveredSegments()).toEqual([]);
    fixture.wal.cover(other, logIndex(1));
    expect(fixture.wal.coveredSegments()).toEqual([1]);
  });
});

describe("reading and repairing segment bytes", () => {
  test("a read past the end of a segment fails", () => {
    const fixture = openedFixture();
    const range = { segment: 1 as SegmentId, position: SEGMENT_BYTES - 10, length: 11 };
    const results: unknown[] = [];
    fixture.wal.read(range, (read) => results.push(read));
    fixture.wal.read({ ...range, length: 10 }, (read) => results.push(read));
    fixture.disk.run();
    expect(results).toMatchObject([{ ok: false, failure: { code: "io" } }, { ok: true }]);
  });

  /** Creates a WAL whose first entry, in a sealed segment, is corrupt. Returns that entry's location. */
  function withCorruptEntry(): {
    fixture: WalFixture;
    location: { segment: SegmentId; position: number };
  } {
    const fixture = openedFixture();
    const { placements } = fixture.append({ entries: entries(1, 1, 8_000) });
    fixture.fill(2, 9);
    const location = { segment: placements.segment(0), position: placements.position(0) };
    segmentOf(fixture, 1).fill(0, location.position, location.position + 8_000);
    return { fixture, location };
  }

  test("repair rewrites the bytes and delays reclaiming the segment until it is done", () => {
    const { fixture, location } = withCorruptEntry();
    const data = new Uint8Array(8_000).fill(1);
    let repaired: Uint8Array | undefined;
    fixture.wal.repair(location, data, (result) => {
      expect(result.ok).toBe(true);
      repaired = segmentOf(fixture, 1).slice(location.position, location.position + 8_000);
    });
    fixture.cover(7);
    fixture.wal.reclaim(location.segment);
    fixture.disk.run();
    expect(repaired).toEqual(data);
    expect(fixture.names(), "the segment is reclaimed afterwards").not.toContain("0000000001.seg");
  });

  test("repair does nothing after close, when another process may own the files", () => {
    const { fixture, location } = withCorruptEntry();
    fixture.wal.close(() => undefined);
    fixture.disk.run();
    fixture.wal.repair(location, new Uint8Array(8_000).fill(1), () => undefined);
    expect(fixture.disk.pending).toBe(0);
  });

  test("a failed repair write fails the WAL", () => {
    const { fixture, location } = withCorruptEntry();
    fixture.disk.fault = (request) => (request === "write" ? IO : undefined);
    let completed: unknown;
    fixture.wal.repair(location, new Uint8Array(8_000), (result) => {
      completed = result;
    });
    fixture.disk.run();
    expect(completed).toMatchObject({ ok: false, failure: { code: "io", cause: IO } });
    expect(fixture.wal.stats().state).toBe("failed");
    expect(fixture.failures).toHaveLength(1);
  });
});

describe("failure and shutdown", () => {
  test("a failed WAL issues no further writes", () => {
    for (const isWriting of [true, false]) {
      const fixture = openedFixture({ syncMode: "fdatasync" });
      fixture.fill(1, 8);
      fixture.cover(7);
      const requests: string[] = [];
      fixture.disk.fault = (request) => {
        requests.push(request);
        return request === "open" ? IO : undefined;
      };
      fixture.wal.repair(
        { segment: 1 as SegmentId, position: 0 },
        Uint8Array.of(1),
        () => undefined,
      );
      const waiting = isWriting ? fixture.begin({ entries: entries(9, 1) }) : undefined;
      fixture.disk.run();
      expect(waiting?.result?.ok).toBe(isWriting ? false : undefined);
      for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
      fixture.disk.run();
      const written = requests.filter((request) => request === "write" || request === "sync");
      expect(written, "only the write that was already in flight").toEqual(
        isWriting ? ["write"] : [],
      );
    }
  });

  test("close waits for reads and repairs, then closes every file", () => {
    for (const request of ["read", "repair"] as const) {
      const fixture = openedFixture();
      fixture.append({ entries: entries(1, 1) });
      for (let nowMs = 0; nowMs <= 200; nowMs += 50) fixture.tick(nowMs);
      fixture.reopened();
      const open = openFilesOf(fixture.disk);
      const order: string[] = [];
      const location = { segment: 1 as SegmentId, position: 0 };
      const done = (): unknown => order.push(request);
      if (request === "read") fixture.wal.read({ ...location, length: 9 }, done);
      else fixture.wal.repair(location, segmentOf(fixture, 1).slice(0, 9), done);
      fixture.wal.close(() => order.push("closed"));
      expect(fixture.wal.stats().state).toBe("open");
      fixture.disk.run();
      expect(order).toEqual([request, "closed"]);
      expect([fixture.wal.stats().state, open()]).toEqual(["closed", []]);
    }
  });

  test("close reports a failure to close the active segment", () => {
    const fixture = openedFixture();
    let completed: unknown;
    fixture.disk.fault = (request) => (request === "close" ? IO : undefined);
    fixture.wal.close((result) => {
      completed = result;
    });
    fixture.disk.run();
    expect(completed).toMatchObject({ ok: false, failure: { code: "io" } });
  });
});

interface Outcome {
  accepted: number;
  completed: number;
  durable: number;
  isClosed: boolean | undefined;
}

/** Appends across two segments, reclaims one and closes the WAL, continuing through any failure. */
function runWorkload(fixture: WalFixture): Outcome {
  const { wal, disk } = fixture;
  const outcome: Outcome = { accepted: 0, completed: 0, durable: 0, isClosed: undefined };
  const append = (index: number): void => {
    const admission = wal.append(GROUP, { entries: entries(index, 1, 8_000) }, (result) => {
      outcome.completed += 1;
      if (result.ok) outcome.durable = index;
    });
    if (admission === "accepted") outcome.accepted += 1;
  };
  for (let index = 1; index <= 9; index++) {
    append(index);
    disk.run();
    if (index % 4 === 0) fixture.tick(index * 100);
  }
  fixture.cover(7);
  for (const segment of wal.coveredSegments()) wal.reclaim(segment);
  append(10);
  append(11);
  wal.close((result) => {
    outcome.isClosed = result.ok;
  });
  disk.run();
  return outcome;
}

describe("a WAL with one failing disk request", () => {
  test("an I/O error at any step fails all pending appends and loses no durable entry", () => {
    for (let failing = 0, didFail = true; didFail; failing++) {
      const fixture = openedFixture({ syncMode: "fdatasync" });
      let requestCount = 0;
      didFail = false;
      fixture.disk.fault = (request) => {
        if (request === "close" || requestCount++ !== failing) return undefined;
        didFail = true;
        return IO;
      };
      const { accepted, completed, durable, isClosed } = runWorkload(fixture);
      fixture.disk.fault = undefined;
      expect([completed, isClosed], `request ${failing}`).toEqual([accepted, !didFail]);
      expect(fixture.failures, `request ${failing}`).toHaveLength(didFail ? 1 : 0);
      const last = fixture.reopened().recovered.groups.get(GROUP)?.last.index ?? 0;
      expect(last).toBeGreaterThanOrEqual(durable);
      expect(last).toBeLessThanOrEqual(accepted);
    }
  });
});

test("the active segment is opened with I/O priority (urgent), also after a restart", () => {
  const fixture = openedFixture();
  const opened = vi.spyOn(fixture.disk, "open");
  const urgent = (): string[] =>
    opened.mock.calls.splice(0).flatMap(([path, options]) => (options.urgent === true ? path : []));
  fixture.fill(1, 8);
  expect(urgent()).toEqual(["wal/0000000002.seg"]);
  fixture.reopened();
  expect(urgent()).toEqual(["wal/0000000002.seg"]);
});

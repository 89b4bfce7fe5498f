/** Tests the WAL through its public interface: appends, failures, segments, preallocation, full disks and closing. */
import { groupId, incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { DiskRequest } from "../src/testing/index.ts";
import type { SegmentId } from "../src/wal/types.ts";
import {
  entries,
  GROUP,
  lastIndexes,
  openedFixture,
  SEGMENT_BYTES,
  WalFixture,
} from "./wal-fixture.ts";

const IO = { code: "io", message: "I/O error" } as const;
const HARD_STATE = {
  term: term(4),
  vote: nodeId(2),
  incarnation: incarnation(1),
  commit: logIndex(1),
};

describe("Wal.append", () => {
  test("an append returns each entry's disk location, at which its data can be read", () => {
    const fixture = openedFixture();
    const { placements } = fixture.append({ hardState: HARD_STATE, entries: entries(1, 3, 10) });
    expect(placements.count).toBe(3);
    for (let i = 0; i < 3; i++) {
      let bytes: Uint8Array | undefined;
      const range = {
        segment: placements.segment(i),
        position: placements.position(i),
        length: placements.length(i),
      };
      fixture.wal.read(range, (result) => {
        if (result.ok) bytes = result.value;
      });
      expect(bytes).toBeUndefined();
      fixture.disk.run();
      expect(bytes).toEqual(new Uint8Array(10).fill(i + 1));
      expect(placements.kind(i)).toBe("commands");
    }
  });

  test("appends that arrive during a write share the next write group", () => {
    const fixture = openedFixture();
    const before = fixture.wal.stats().groupsWritten;
    const order: number[] = [];
    for (let i = 1; i <= 10; i++) {
      fixture.wal.append(GROUP, { entries: entries(i, 1) }, () => order.push(i));
    }
    expect(order).toEqual([]);
    fixture.disk.run();
    expect(order).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    expect(fixture.wal.stats().groupsWritten - before).toBe(2);
    expect(fixture.wal.stats().queuedBytes).toBe(0);
  });

  test("an append made inside a callback completes after those already queued", () => {
    const fixture = openedFixture();
    const order: string[] = [];
    fixture.wal.append(GROUP, { entries: entries(1, 1) }, () => {
      fixture.wal.append(GROUP, { entries: entries(3, 1) }, () => order.push("third"));
      order.push("first");
    });
    fixture.wal.append(GROUP, { entries: entries(2, 1) }, () => order.push("second"));
    fixture.disk.run();
    expect(order).toEqual(["first", "second", "third"]);
  });

  test("a large append spans several write groups, but an entry is never split", () => {
    const fixture = openedFixture({ groupBytesMax: 1_000 });
    const before = fixture.wal.stats().groupsWritten;
    const { placements } = fixture.append({ entries: entries(1, 5, 700) });
    expect(placements.count).toBe(5);
    expect(fixture.wal.stats().groupsWritten - before).toBe(5);
    expect(fixture.append({ entries: entries(6, 1, 20_000) }).placements.length(0)).toBe(20_000);
  });

  test("an append is rejected without effect while the queue is full", () => {
    const fixture = openedFixture({ queuedBytesMax: 1_000 });
    const first = fixture.begin({ entries: entries(1, 1, 2_000) });
    const faulty = fixture.wal.append(GROUP, { entries: entries(2, 1) }, () => {
      expect.unreachable();
    });
    expect(faulty).toBe("full");
    fixture.disk.run();
    expect(first.result?.ok).toBe(true);
    fixture.append({ entries: entries(2, 1) });
  });

  test("an append with a gap or an oversized entry throws", () => {
    const fixture = openedFixture();
    expect(() => fixture.begin({ entries: entries(2, 1) })).toThrow("without a gap");
    const huge = entries(1, 1, SEGMENT_BYTES / 2 + 1);
    expect(() => fixture.begin({ entries: huge })).toThrow("half a segment");
  });

  test("an empty append completes", () => {
    const fixture = openedFixture();
    expect(fixture.append({}).placements.count).toBe(0);
  });
});

describe("I/O errors", () => {
  for (const [syncMode, failing] of [
    ["dsync", "write"],
    ["fdatasync", "write"],
    ["fdatasync", "sync"],
  ] as const) {
    test(`a failed ${failing} in mode ${syncMode} fails the WAL and every pending append once`, () => {
      const fixture = openedFixture({ syncMode });
      fixture.append({ entries: entries(1, 1) });
      expect(fixture.names()).toContain("draft");
      fixture.disk.fault = (request) => (request === failing ? IO : undefined);
      const waiting = [2, 3, 4].map((index) => fixture.begin({ entries: entries(index, 1) }));
      fixture.disk.run();
      for (const { result } of waiting) {
        expect(result).toMatchObject({ ok: false, failure: { code: "io" } });
      }
      fixture.disk.fault = undefined;
      const after = fixture.wal.append(GROUP, { entries: entries(2, 1) }, () => {
        expect.unreachable();
      });
      expect(after).toBe("failed");
      fixture.tick(10_000);
      expect(fixture.wal.stats().state).toBe("failed");
      expect(fixture.failures).toHaveLength(1);
      expect(fixture.disk.pending).toBe(0);
      expect(fixture.names(), "no further segment is allocated").not.toContain("draft");
    });
  }

  test("a failed read does not fail the WAL", () => {
    const fixture = openedFixture();
    const { placements } = fixture.append({ entries: entries(1, 1) });
    fixture.disk.fault = (request) => (request === "read" ? IO : undefined);
    let code = "";
    const range = { segment: placements.segment(0), position: placements.position(0), length: 1 };
    fixture.wal.read(range, (result) => {
      if (!result.ok) code = result.failure.code;
    });
    fixture.disk.run();
    expect(code).toBe("io");
    fixture.disk.fault = undefined;
    fixture.append({ entries: entries(2, 1) });
  });
});

describe("an idle WAL", () => {
  test("after 50 ms without writes, the WAL writes one empty write group to confirm its last write", () => {
    const fixture = openedFixture();
    fixture.tick(1_000);
    fixture.append({ entries: entries(1, 1) });
    const written = fixture.wal.stats().groupsWritten;
    fixture.tick(1_049);
    expect(fixture.wal.stats().groupsWritten).toBe(written);
    fixture.tick(1_050);
    expect(fixture.wal.stats().groupsWritten).toBe(written + 1);
    fixture.tick(9_000);
    expect(fixture.wal.stats().groupsWritten).toBe(written + 1);
  });
});

describe("segments", () => {
  test("segments have consecutive ids and report each Raft group's last index", () => {
    const fixture = openedFixture();
    fixture.fill(1, 16);
    const segments = fixture.wal.segments();
    expect(segments.map((segment) => segment.id)).toEqual([1, 2, 3]);
    expect(segments.map((segment) => segment.state)).toEqual(["sealed", "sealed", "active"]);
    expect(lastIndexes(fixture.wal)).toEqual([7, 15, 16]);
    fixture.append({ truncateFrom: logIndex(12) });
    expect(lastIndexes(fixture.wal)).toEqual([7, 11, 11]);
    fixture.append({ resetTo: { index: logIndex(20), term: term(1) } });
    expect(lastIndexes(fixture.wal)).toEqual([undefined, undefined, undefined]);
  });

  test("after a snapshot marker no segment holds log entries, even those above the snapshot", () => {
    const fixture = openedFixture();
    fixture.fill(1, 16);
    const snapshotMarker = { index: logIndex(3), term: term(2), directory: "groups/3/gen-2" };
    fixture.append({ snapshotMarker });
    expect(lastIndexes(fixture.wal)).toEqual([undefined, undefined, undefined]);
  });

  test("segments that a checkpoint covers are reclaimed and recycled under a new id", () => {
    const fixture = openedFixture({ aheadSegments: 1, spareSegments: 1 });
    fixture.fill(1, 20);
    fixture.cover(6);
    expect(fixture.wal.coveredSegments()).toEqual([]);
    fixture.cover(15);
    expect(fixture.wal.coveredSegments()).toEqual([1, 2]);
    const before = fixture.names();
    fixture.wal.reclaim(1 as SegmentId);
    expect(fixture.wal.has(1 as SegmentId)).toBe(false);
    fixture.disk.run();
    expect(fixture.wal.compacted(GROUP)).toEqual({ index: 7, term: 1 });
    expect(fixture.names()).toHaveLength(before.length);
    expect(fixture.names()).not.toContain("0000000001.seg");
    fixture.wal.reclaim(2 as SegmentId);
    fixture.disk.run();
    expect(fixture.names(), "one spare is kept, no more").toHaveLength(before.length - 1);
    const found = fixture.reopened().recovered.groups.get(GROUP);
    expect(found?.compacted).toEqual({ index: 15, term: 1 });
    expect(found?.last).toEqual({ index: 20, term: 1 });
  });

  test("a pinned segment stays readable after reclaim until it is unpinned", () => {
    const fixture = openedFixture();
    fixture.fill(1, 10);
    fixture.cover(7);
    const [first] = fixture.wal.coveredSegments();
    if (first === undefined) throw new Error("nothing covered");
    fixture.wal.pin(first);
    fixture.wal.reclaim(first);
    fixture.disk.run();
    expect(fixture.names()).toContain("0000000001.seg");
    expect(() => fixture.wal.pin(first)).toThrow("was reclaimed");
    let length = 0;
    fixture.wal.read({ segment: first, position: 0, length: 100 }, (result) => {
      if (result.ok) length = result.value.length;
    });
    fixture.disk.run();
    expect(length).toBe(100);
    fixture.wal.unpin(first);
    fixture.disk.run();
    expect(fixture.names()).not.toContain("0000000001.seg");
    const range = { segment: first, position: 0, length: 100 };
    expect(() => fixture.wal.read(range, () => undefined)).toThrow("not in use");
  });

  test("each new segment repeats every Raft group's state, so older segments can be reclaimed", () => {
    const fixture = openedFixture();
    const marker = { index: logIndex(9), term: term(3), directory: "groups/5/snapshot-9" };
    fixture.append({ hardState: HARD_STATE, snapshotMarker: marker }, groupId(5));
    fixture.fill(1, 10);
    fixture.cover(7);
    fixture.wal.reclaim(1 as SegmentId);
    fixture.disk.run();
    const found = fixture.reopened().recovered.groups.get(groupId(5));
    expect(found).toMatchObject({ hardState: HARD_STATE, snapshotMarker: marker });
    expect(found?.compacted).toEqual({ index: 9, term: 3 });
    expect(found?.last).toEqual({ index: 9, term: 3 });
  });
});

describe("segment preallocation", () => {
  /** Counts the disk requests from now on. */
  function counted(fixture: WalFixture): Map<DiskRequest, number> {
    const counts = new Map<DiskRequest, number>();
    fixture.disk.fault = (request) => {
      counts.set(request, (counts.get(request) ?? 0) + 1);
      return undefined;
    };
    return counts;
  }

  test("while a segment is ready, the next is filled in proportion to the writes", () => {
    const fixture = openedFixture();
    const ahead: number[] = [];
    const filled: number[] = [];
    for (let index = 1; index <= 7; index++) {
      fixture.fill(index, index);
      fixture.tick(0);
      fixture.tick(0);
      ahead.push(fixture.wal.stats().aheadSegments);
      filled.push(Math.floor((fixture.bytesOf("wal/draft") ?? SEGMENT_BYTES) / 8_192));
    }
    expect(ahead).toEqual([1, 1, 1, 1, 2, 2, 2]);
    expect(filled).toEqual([2, 3, 5, 6, 8, 8, 8]);
  });

  test("a new WAL keeps only one segment ready until a part of its first segment is written", () => {
    const fixture = openedFixture({ aheadSegments: 3, preallocateAfter: 0.5 });
    const readyAfter = (from: number, to: number): number => {
      fixture.fill(from, to);
      for (let step = 1; step <= 20; step++) fixture.tick(to * 1_000 + step * 10);
      return fixture.wal.stats().aheadSegments;
    };
    expect([readyAfter(1, 1), readyAfter(2, 5), readyAfter(6, 9)]).toEqual([1, 3, 3]);
  });

  test("preallocation continues while the WAL is idle", () => {
    const fixture = openedFixture();
    fixture.fill(1, 1);
    expect(fixture.wal.stats().aheadSegments).toBe(1);
    for (let nowMs = 10; nowMs <= 200; nowMs += 10) fixture.tick(nowMs);
    expect(fixture.wal.stats().aheadSegments).toBe(2);
  });

  test("preallocation runs at full speed once no segment is ready", () => {
    const fixture = openedFixture();
    fixture.fill(1, 8);
    const counts = counted(fixture);
    fixture.fill(9, 16);
    expect(fixture.wal.stats().aheadSegments).toBe(1);
    expect(counts.get("allocate")).toBeLessThan(8);
  });

  test("a reclaimed segment is used before a partly preallocated segment, which keeps its progress", () => {
    const fixture = openedFixture();
    fixture.fill(1, 10);
    fixture.tick(0);
    const filled = fixture.bytesOf("wal/draft") ?? 0;
    expect(filled).toBeGreaterThan(8_192);
    fixture.cover(9);
    expect(fixture.wal.stats().aheadSegments).toBe(1);
    for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
    const counts = counted(fixture);
    fixture.disk.run();
    expect(fixture.wal.stats().aheadSegments).toBe(2);
    expect(counts.get("allocate")).toBeUndefined();
    expect(fixture.bytesOf("wal/draft")).toBe(filled);
    fixture.fill(11, 17);
    for (let index = 18; index <= 22; index++) {
      fixture.fill(index, index);
      fixture.tick(0);
    }
    expect(counts.get("allocate")).toBeGreaterThan(0);
    expect(counts.get("open")).toBe(1); // The next active segment; the draft was still open.
    expect(fixture.wal.stats().aheadSegments).toBe(2);
  });

  test("close deletes a partly preallocated segment file", () => {
    const fixture = openedFixture();
    fixture.fill(1, 8);
    expect(fixture.names()).toContain("draft");
    let closed = false;
    fixture.wal.close((result) => {
      closed = result.ok;
    });
    fixture.disk.run();
    expect(closed).toBe(true);
    expect(fixture.names()).not.toContain("draft");
  });
});

describe("the WAL on a full disk", () => {
  test("the WAL reports a full disk, uses its preallocated segments, and recovers by itself when space is free", () => {
    const fixture = openedFixture();
    fixture.fill(1, 7);
    fixture.tick(1_000);
    fixture.disk.spaceBytes = 10_000;
    fixture.fill(8, 8);
    fixture.tick(1_000);
    expect(fixture.wal.stats().space).toBe("full");
    // The last block of the last segment is kept for a reclaim record.
    fixture.fill(9, 22);
    const waiting = fixture.begin({ entries: entries(23, 1, 8_000) });
    fixture.tick(3_000);
    expect(waiting.result).toBeUndefined();
    fixture.disk.spaceBytes = 10_000_000;
    fixture.tick(3_500);
    expect(waiting.result, "allocation is retried only after a delay").toBeUndefined();
    fixture.tick(4_000);
    expect(waiting.result?.ok).toBe(true);
    expect(fixture.wal.stats().space).toBe("ample");
  });

  test("reclaiming segments ends the WAL's disk-full state", () => {
    const fixture = openedFixture();
    fixture.fill(1, 7);
    fixture.tick(0);
    fixture.disk.spaceBytes = 0;
    fixture.fill(8, 16);
    expect(fixture.wal.stats()).toMatchObject({ space: "full", aheadSegments: 0 });
    fixture.cover(15);
    for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
    fixture.disk.run();
    expect(fixture.wal.stats()).toMatchObject({ space: "ample", aheadSegments: 2 });
  });

  test("a full WAL can still record a reclaim, which unblocks a waiting append", () => {
    const fixture = openedFixture();
    fixture.fill(1, 7);
    fixture.tick(0);
    fixture.disk.spaceBytes = 0;
    fixture.fill(8, 22);
    const waiting = fixture.begin({ entries: entries(23, 1, 8_000) });
    fixture.disk.run();
    expect(waiting.result, "the append does not fit").toBeUndefined();
    fixture.cover(7);
    for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
    fixture.disk.run();
    expect(waiting.result?.ok).toBe(true);
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(23);
  });

  test("neither the empty write of an idle WAL nor a restart uses the last block, which is kept for recording a reclaim", () => {
    for (const isRestarted of [false, true]) {
      const fixture = openedFixture();
      fixture.fill(1, 7);
      fixture.tick(0);
      fixture.disk.spaceBytes = 0;
      fixture.fill(8, 21);
      for (const index of [22, 23, 24]) fixture.append({ entries: entries(index, 1) });
      if (isRestarted) fixture.reopened();
      fixture.tick(1_000);
      fixture.cover(7);
      for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
      fixture.disk.run();
      expect(fixture.wal.stats().aheadSegments, `restarted: ${isRestarted}`).toBe(1);
    }
  });

  test("votes on a full disk leave room for the marker of a snapshot, which frees the segments", () => {
    const fixture = openedFixture({ segmentBytes: 4 * SEGMENT_BYTES });
    fixture.fill(1, 31);
    fixture.tick(0);
    fixture.disk.spaceBytes = 0;
    const vote = (number: number): boolean => {
      const pending = fixture.begin({ hardState: { ...HARD_STATE, term: term(number) } });
      fixture.disk.run();
      return pending.result !== undefined;
    };
    let votes = 0;
    while (votes < 1_000 && vote(votes + 5)) votes += 1;
    expect(votes).toBeLessThan(1_000);
    const snapshotMarker = { index: logIndex(40), term: term(4), directory: "groups/3/gen-2" };
    const marker = fixture.begin({ snapshotMarker });
    fixture.wal.expedite(GROUP, 0);
    fixture.disk.run();
    expect(marker.result?.ok).toBe(true);
    for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
    fixture.disk.run();
    expect(fixture.wal.stats().space).toBe("ample");
  });

  test("a WAL reopened on a full disk confirms its last write once there is space", () => {
    const fixture = openedFixture();
    fixture.fill(1, 7);
    fixture.tick(0);
    fixture.disk.spaceBytes = 0;
    fixture.fill(8, 21);
    for (const index of [22, 23, 24]) fixture.append({ entries: entries(index, 1) });
    fixture.reopened();
    fixture.disk.spaceBytes = 10_000_000;
    for (const ms of [1_000, 2_000, 3_000]) fixture.tick(ms);
    expect(fixture.wal.stats().groupsWritten).toBeGreaterThan(0);
  });

  test("a full disk prevents creating a WAL but not opening an existing one", () => {
    const fixture = new WalFixture();
    fixture.disk.spaceBytes = 1_000;
    expect(fixture.open()).toMatchObject({ kind: "failed", failure: { code: "no-space" } });
    fixture.disk.spaceBytes = SEGMENT_BYTES * 3;
    fixture.disk.crash();
    fixture.opened();
    fixture.append({ entries: entries(1, 1) });
    fixture.disk.spaceBytes = 0;
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(1);
  });
});

describe("Wal.close", () => {
  test("close waits for accepted appends, and later appends fail", () => {
    const fixture = openedFixture();
    const pending = fixture.begin({ entries: entries(1, 1) });
    let closed = false;
    fixture.wal.close((result) => {
      closed = result.ok;
    });
    expect(closed).toBe(false);
    fixture.disk.run();
    expect(pending.result?.ok).toBe(true);
    expect(closed).toBe(true);
    const after = fixture.wal.append(GROUP, { entries: entries(2, 1) }, () => undefined);
    expect(after).toBe("failed");
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(1);
  });

  test("close writes all accepted appends, however many segments they need", () => {
    const fixture = openedFixture();
    const waiting = Array.from({ length: 40 }, (_, at) =>
      fixture.begin({ entries: entries(at + 1, 1, 8_000) }),
    );
    let closed = false;
    fixture.wal.close((result) => {
      closed = result.ok;
    });
    fixture.disk.run();
    expect(waiting.filter(({ result }) => result?.ok !== true)).toEqual([]);
    expect(closed).toBe(true);
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(40);
  });

  test("close on a full disk fails the appends that cannot be written", () => {
    const fixture = openedFixture();
    fixture.fill(1, 7);
    fixture.tick(0);
    fixture.disk.spaceBytes = 0;
    fixture.fill(8, 22);
    const waiting = fixture.begin({ entries: entries(23, 1, 8_000) });
    let closed = false;
    fixture.wal.close((result) => {
      closed = result.ok;
    });
    fixture.disk.run();
    expect(waiting.result).toMatchObject({ ok: false, failure: { code: "closed" } });
    expect(closed).toBe(true);
  });
});

/** Tests WAL recovery: recovered state, torn writes, corruption, forged headers and newer formats. */
import { crc32 } from "node:zlib";
import { groupId, incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { BLOCK_BYTES, HEADER_BYTES } from "../src/wal/format.ts";
import type { RecoveredGroup } from "../src/wal/types.ts";
import {
  entries,
  GROUP,
  groupsOf,
  openedFixture,
  SEGMENT_BYTES,
  segmentOf,
  WalFixture,
} from "./wal-fixture.ts";

function indexesOf(found: RecoveredGroup | undefined): number[] {
  return (found?.placements ?? []).flatMap(({ from, placements }) =>
    Array.from({ length: placements.count }, (_, i) => from + i),
  );
}

describe("a new WAL", () => {
  test("a WAL is fresh until a record of some Raft group is written", () => {
    const fixture = new WalFixture();
    expect(fixture.opened().recovered).toMatchObject({ fresh: true, tornTail: false });
    expect(fixture.reopened().recovered.fresh).toBe(true);
    fixture.append({ entries: entries(1, 1) });
    expect(fixture.reopened().recovered.fresh).toBe(false);
  });
});

/** Corrupts the first data byte of the write group at position `group`. */
function corruptData(bytes: Uint8Array, group = 0): void {
  const at =
    group + HEADER_BYTES + new DataView(bytes.buffer, bytes.byteOffset).getUint32(group + 40, true);
  bytes[at] = (bytes[at] ?? 0) ^ 4;
}

/** Returns a body that contains a forged header, which is block-aligned if the body is written alone. */
function bodyWithHeader(
  header: Readonly<Record<"version" | "segment" | "number", number>>,
): Uint8Array {
  const body = new Uint8Array(8_000);
  const forged = body.subarray(BLOCK_BYTES - HEADER_BYTES - 30, BLOCK_BYTES - 30);
  const view = new DataView(forged.buffer, forged.byteOffset);
  view.setUint32(0, 0x4757514b, true);
  view.setUint16(4, header.version, true);
  view.setUint32(8, header.segment, true);
  view.setUint32(12, SEGMENT_BYTES, true);
  view.setUint32(16, header.number, true);
  view.setUint32(60, crc32(forged.subarray(0, 60)), true);
  return body;
}

describe("recovery", () => {
  test("recovery returns the hard state and the log's index range, terms and entry locations", () => {
    const fixture = openedFixture();
    const hardState = {
      term: term(3),
      vote: nodeId(2),
      incarnation: incarnation(1),
      commit: logIndex(2),
    };
    fixture.append({ hardState, entries: [...entries(1, 3), ...entries(4, 2, 50, 2)] });
    fixture.append({ entries: entries(5, 2, 10, 3) });
    const found = fixture.reopened().recovered.groups.get(GROUP);
    expect(found).toMatchObject({ hardState, compacted: { index: 0, term: 0 } });
    expect(found?.last).toEqual({ index: 6, term: 3 });
    expect(found?.termRuns).toEqual([
      { from: 1, term: 1 },
      { from: 4, term: 2 },
      { from: 5, term: 3 },
    ]);
    expect(indexesOf(found)).toEqual([1, 2, 3, 4, 5, 6]);
    expect(found?.placements[0]?.placements.length(4)).toBe(10);
  });

  test("recovery drops entry locations from before a snapshot but keeps those from before a reset", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 5) });
    fixture.append({ resetTo: { index: logIndex(3), term: term(1) } });
    fixture.append({ entries: entries(4, 1, 10, 2) });
    expect(indexesOf(fixture.reopened().recovered.groups.get(GROUP))).toEqual([1, 2, 3, 4]);
    const point = { index: logIndex(9), term: term(2) };
    fixture.append({ snapshotMarker: { ...point, directory: "snapshot-9" } });
    fixture.append({ entries: entries(10, 2, 10, 2) });
    const found = fixture.reopened().recovered.groups.get(GROUP);
    expect(indexesOf(found)).toEqual([10, 11]);
    expect(found?.compacted).toEqual(point);
  });

  test("recovery finds the right last index for a log that was reset below a snapshot and then truncated", () => {
    const fixture = openedFixture();
    const point = { index: logIndex(12), term: term(1) };
    fixture.append({ snapshotMarker: { ...point, directory: "snapshot-12" } });
    fixture.append({ resetTo: { index: logIndex(0), term: term(0) } });
    fixture.append({ entries: entries(1, 5) });
    fixture.append({ truncateFrom: logIndex(4) });
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(3);
  });

  test("recovery keeps Raft groups separate", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 2) }, groupId(0));
    fixture.append({ entries: entries(1, 7) }, groupId(65_535));
    const { groups } = fixture.reopened().recovered;
    expect(groups.get(groupId(0))?.last.index).toBe(2);
    expect(groups.get(groupId(65_535))?.last.index).toBe(7);
    expect(groups.size).toBe(2);
  });

  test("a torn last write is truncated and reported, and the next write replaces it", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 1) });
    fixture.append({ entries: entries(2, 1, 9_000) });
    const bytes = segmentOf(fixture, 1);
    const last = groupsOf(bytes).at(-1) ?? 0;
    bytes.fill(0, last + BLOCK_BYTES, last + BLOCK_BYTES * 3);
    const opened = fixture.reopened();
    expect(opened.recovered.tornTail).toBe(true);
    expect(opened.recovered.groups.get(GROUP)?.last.index).toBe(1);
    fixture.append({ entries: entries(2, 1, 10, 2) });
    const found = fixture.reopened();
    expect(found.recovered.tornTail).toBe(false);
    expect(found.recovered.groups.get(GROUP)?.last).toEqual({ index: 2, term: 2 });
  });

  test("after a torn first write in a segment, the WAL continues in the previous segment", () => {
    const fixture = openedFixture();
    fixture.fill(1, 8);
    expect(fixture.wal.segments()).toHaveLength(2);
    segmentOf(fixture, 2).fill(0, HEADER_BYTES, BLOCK_BYTES);
    const opened = fixture.reopened();
    expect(opened.recovered.tornTail).toBe(true);
    expect(opened.recovered.groups.get(GROUP)?.last.index).toBe(7);
    fixture.fill(8, 12);
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(12);
  });

  test("a bad write group followed by a later one is corruption, and nothing is modified", () => {
    for (const at of [0, 20, HEADER_BYTES + 3]) {
      const fixture = openedFixture();
      for (let index = 1; index <= 4; index++) fixture.append({ entries: entries(index, 1) });
      const bytes = segmentOf(fixture, 1);
      const second = groupsOf(bytes)[1] ?? 0;
      bytes[second + at] = (bytes[second + at] ?? 0) ^ 4;
      const before = bytes.slice();
      fixture.disk.crash();
      const opened = fixture.open();
      if (opened.kind !== "damaged") throw new Error(`${opened.kind} at ${at}`);
      expect(opened.corruption).toMatchObject({ segment: 1, position: second });
      expect(segmentOf(fixture, 1)).toEqual(before);
    }
  });

  test("a WAL with only corrupt entry data opens and lists those entries", () => {
    const fixture = openedFixture();
    for (let index = 1; index <= 4; index++) fixture.append({ entries: entries(index, 1) });
    const bytes = segmentOf(fixture, 1);
    const groups = groupsOf(bytes);
    corruptData(bytes, groups.at(-2));
    corruptData(bytes, groups.at(-3));
    const { recovered } = fixture.reopened();
    expect(recovered.tornTail).toBe(false);
    expect(recovered.groups.get(GROUP)).toMatchObject({
      last: { index: 4 },
      corruptEntries: [2, 3],
    });
  });

  test("a last write group with bad data is truncated, because nothing proves it was durable", () => {
    const fixture = openedFixture();
    for (let index = 1; index <= 4; index++) fixture.append({ entries: entries(index, 1) });
    const bytes = segmentOf(fixture, 1);
    corruptData(bytes, groupsOf(bytes).at(-1));
    const { recovered } = fixture.reopened();
    expect(recovered.tornTail).toBe(true);
    expect(recovered.groups.get(GROUP)).toMatchObject({ last: { index: 3 }, corruptEntries: [] });
  });

  test("bad data in the last write group of a sealed segment is corruption and is not truncated", () => {
    const fixture = openedFixture();
    // Seven two-block write groups after the head leave one block, which the eighth entry fills.
    fixture.fill(1, 7);
    fixture.append({ entries: entries(8, 1) });
    fixture.append({ entries: entries(9, 1) });
    const bytes = segmentOf(fixture, 1);
    corruptData(bytes, groupsOf(bytes).at(-1));
    const group = fixture.reopened().recovered.groups.get(GROUP);
    expect(group).toMatchObject({ last: { index: 9 }, corruptEntries: [8] });
  });

  test("a segment's bad first write group followed by later write groups is corruption, not the end of the WAL", () => {
    for (const at of [0, 20, HEADER_BYTES + 3]) {
      const fixture = openedFixture();
      fixture.fill(1, 10);
      const bytes = segmentOf(fixture, 2);
      bytes[at] = (bytes[at] ?? 0) ^ 4;
      fixture.disk.crash();
      expect(fixture.open(), `at ${at}`).toMatchObject({
        kind: "damaged",
        corruption: { segment: 2, position: 0 },
      });
    }
  });

  test("a message body that imitates a later write group is ignored", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 1) });
    const bytes = segmentOf(fixture, 1);
    const [, position = 0] = groupsOf(bytes);
    const forged = bytes.slice(position, position + HEADER_BYTES);
    const view = new DataView(forged.buffer);
    view.setUint32(16, view.getUint32(16, true) + 9, true);
    // Everything except the salt is valid.
    view.setUint32(32, view.getUint32(32, true) ^ 1, true);
    view.setUint32(60, crc32(forged.subarray(0, 60)), true);
    const body = new Uint8Array(BLOCK_BYTES * 3);
    body.set(forged, BLOCK_BYTES - HEADER_BYTES - 30);
    const data = { index: logIndex(2), term: term(1), kind: "commands", data: body } as const;
    const { placements } = fixture.append({ entries: [data] });
    const at = placements.position(0) + BLOCK_BYTES - HEADER_BYTES - 30;
    expect(at % BLOCK_BYTES, "the forged header is block-aligned").toBe(0);
    const written = segmentOf(fixture, 1);
    written[placements.position(0)] = 1;
    const opened = fixture.reopened();
    expect(opened.recovered.tornTail).toBe(true);
    expect(opened.recovered.groups.get(GROUP)?.last.index).toBe(1);
  });

  test.each<[string, number, number]>([
    ["a newer version's header right after the end", 5, 2],
    ["a later write group in the next segment", 4, 1],
    ["a later write group after a torn head", 5, 1],
  ])(
    "recovery ignores an old body in a recycled segment that imitates %s",
    (what, lastSegment, version) => {
      const fixture = openedFixture();
      const body = bodyWithHeader({ version, segment: 5, number: 999 });
      for (let index = 1; index <= 15; index++) {
        const at = { index: logIndex(index), term: term(1) };
        fixture.append({ entries: [{ ...at, kind: "commands", data: body }] });
      }
      fixture.cover(7);
      for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
      fixture.disk.run();
      expect(groupsOf(segmentOf(fixture, 5)).length, "the recycled first segment").toBe(16);
      let last = 15;
      while (fixture.wal.segments().at(-1)?.id !== lastSegment) {
        last += 1;
        fixture.append({ entries: entries(last, 1, 4_000) });
      }
      const isTorn = what.endsWith("torn head");
      if (isTorn) segmentOf(fixture, 5)[HEADER_BYTES + 3] = 99;
      const opened = fixture.reopened();
      expect(opened.recovered.tornTail).toBe(isTorn);
      expect(opened.recovered.groups.get(GROUP)?.last.index).toBe(isTorn ? last - 1 : last);
    },
  );

  test("a missing or empty segment file is corruption", () => {
    const fixture = openedFixture();
    fixture.fill(1, 16);
    fixture.disk.remove("wal/0000000002.seg", () => undefined);
    fixture.disk.run();
    fixture.disk.crash();
    expect(fixture.open()).toMatchObject({ kind: "damaged", corruption: { segment: 2 } });
    fixture.disk.open("wal/0000000002.seg", { mode: "create" }, () => undefined);
    fixture.disk.run();
    fixture.disk.crash();
    expect(fixture.open()).toMatchObject({ kind: "damaged", corruption: { segment: 2 } });
  });

  test("the WAL continues with a new segment size when the configuration changes", () => {
    const fixture = openedFixture();
    fixture.fill(1, 10);
    fixture.reopened({ segmentBytes: SEGMENT_BYTES * 2 });
    fixture.fill(11, 40);
    const lengths = fixture.wal.segments().map(({ bytes }) => bytes / SEGMENT_BYTES);
    expect(lengths).toEqual([1, 1, 2, 2]);
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(40);
  });

  test("opening discards a partly preallocated segment file", () => {
    const fixture = openedFixture();
    fixture.fill(1, 3);
    fixture.tick(0);
    expect(fixture.bytesOf("wal/draft")).toBeGreaterThan(8_192);
    fixture.reopened();
    expect(fixture.bytesOf("wal/draft")).toBe(0);
  });
});

describe("a WAL written by a newer version", () => {
  test("a newer format version in a segment's first write group prevents opening", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 1) });
    const header = segmentOf(fixture, 1).subarray(0, HEADER_BYTES);
    header[4] = 2;
    const view = new DataView(header.buffer, header.byteOffset);
    view.setUint32(60, crc32(header.subarray(0, 60)), true);
    fixture.disk.crash();
    const newer = { what: "the write-ahead log", found: 2, supported: 1 };
    expect(fixture.open()).toEqual({ kind: "newer-format", newer });
  });

  test("a newer format version in a later write group prevents opening", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 1) });
    const bytes = segmentOf(fixture, 1);
    const header = bytes.subarray(groupsOf(bytes)[1]);
    header[4] = 2;
    const view = new DataView(header.buffer, header.byteOffset);
    view.setUint32(60, crc32(header.subarray(0, 60)), true);
    fixture.disk.crash();
    expect(fixture.open()).toMatchObject({ kind: "newer-format", newer: { found: 2 } });
  });

  test("an unknown record kind prevents opening unless it is skippable", () => {
    for (const [kind, expected] of [
      [90, "newer-format"],
      [200, "open"],
    ] as const) {
      const fixture = openedFixture();
      fixture.append({ truncateFrom: logIndex(1) });
      fixture.append({ entries: entries(1, 1), hardState: undefined });
      fixture.append({ resetTo: { index: logIndex(5), term: term(1) } });
      const bytes = segmentOf(fixture, 1);
      const last = groupsOf(bytes).at(-1) ?? 0;
      const header = bytes.subarray(last, last + HEADER_BYTES);
      const view = new DataView(header.buffer, header.byteOffset);
      const directory = bytes.subarray(
        last + HEADER_BYTES,
        last + HEADER_BYTES + view.getUint32(40, true),
      );
      directory[0] = kind;
      view.setUint32(52, crc32(directory), true);
      view.setUint32(60, crc32(header.subarray(0, 60)), true);
      fixture.disk.crash();
      const opened = fixture.open();
      expect(opened.kind).toBe(expected);
      if (opened.kind === "newer-format")
        expect(opened.newer).toEqual({
          what: "a record of the write-ahead log",
          found: 90,
          supported: 8,
        });
      if (opened.kind !== "open") continue;
      expect(opened.recovered.groups.get(GROUP)?.last.index).toBe(1);
    }
  });
});

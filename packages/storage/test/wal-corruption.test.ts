/**
 * Tests that WAL recovery distinguishes corruption, which no crash can explain, from torn writes. A write group is one
 * batched write to the WAL.
 */
import { crc32 } from "node:zlib";
import { describe, expect, test } from "vitest";
import { BLOCK_BYTES, HEADER_BYTES } from "../src/wal/format.ts";
import {
  entries,
  GROUP,
  groupsOf,
  openedFixture,
  SEGMENT_BYTES,
  segmentOf,
  type WalFixture,
} from "./wal-fixture.ts";

/** Modifies the header at `at` and recomputes its checksum. */
function forge(bytes: Uint8Array, at: number, change: (header: DataView) => void): void {
  const header = bytes.subarray(at, at + HEADER_BYTES);
  const view = new DataView(header.buffer, header.byteOffset, HEADER_BYTES);
  change(view);
  view.setUint32(60, crc32(header.subarray(0, 60)), true);
}

/** Creates a WAL with four one-block write groups in one segment, and returns their positions. */
function fourGroups(): { fixture: WalFixture; bytes: Uint8Array; groups: number[] } {
  const fixture = openedFixture();
  for (let index = 1; index <= 3; index++) fixture.append({ entries: entries(index, 1) });
  const bytes = segmentOf(fixture, 1);
  const groups = groupsOf(bytes);
  expect(groups).toHaveLength(4);
  fixture.disk.crash();
  return { fixture, bytes, groups };
}

describe("WAL corruption", () => {
  test("a bad write group is corruption unless it is the last one, which counts as torn", () => {
    for (const [at, expected] of [
      [1, "damaged"],
      [2, "damaged"],
      [3, "open"],
    ] as const) {
      const { fixture, bytes, groups } = fourGroups();
      const directory = (groups[at] ?? 0) + HEADER_BYTES;
      bytes[directory] = (bytes[directory] ?? 0) ^ 4;
      const opened = fixture.open();
      expect(opened.kind, `group ${at + 1}`).toBe(expected);
      const tornTail = opened.kind === "open";
      expect(opened).toMatchObject({ recovered: { fresh: false, tornTail } });
    }
  });

  test("a write group at another group's position is corruption", () => {
    const { fixture, bytes, groups } = fourGroups();
    const [, second = 0, third = 0, fourth = 0] = groups;
    bytes.copyWithin(second, third, fourth);
    expect(fixture.open()).toMatchObject({
      kind: "damaged",
      corruption: { segment: 1, position: second, message: "write group 3 follows write group 1" },
    });
  });

  test("a copy of an earlier write group is corruption if a later one exists, and otherwise the end", () => {
    for (const [at, expected] of [
      [2, "damaged"],
      [4, "open"],
    ] as const) {
      const { fixture, bytes, groups } = fourGroups();
      const [, second = 0, third = 0] = groups;
      bytes.copyWithin(at * BLOCK_BYTES, second, third);
      const opened = fixture.open();
      expect(opened.kind).toBe(expected);
      if (opened.kind === "open") expect(opened.recovered.groups.get(GROUP)?.last.index).toBe(3);
    }
  });

  test("a missing or misplaced first-in-segment (head) flag on a write group is corruption", () => {
    for (const at of [0, 2]) {
      const { fixture, bytes, groups } = fourGroups();
      const position = groups[at] ?? 0;
      forge(bytes, position, (header) => header.setUint16(6, at === 0 ? 0 : 1, true));
      const message = "the head flag does not match the write group's position";
      expect(fixture.open()).toMatchObject({ kind: "damaged", corruption: { position, message } });
    }
  });

  test("a write group whose data length disagrees with its records is corruption", () => {
    const { fixture, bytes, groups } = fourGroups();
    const position = groups[1] ?? 0;
    forge(bytes, position, (header) => header.setUint32(48, 99, true));
    expect(fixture.open()).toMatchObject({ kind: "damaged", corruption: { position } });
  });

  test("a segment file with a changed length is corruption", () => {
    for (const length of [100, BLOCK_BYTES, SEGMENT_BYTES - 1]) {
      const { fixture } = fourGroups();
      fixture.disk.open("wal/0000000001.seg", { mode: "write" }, (opened) => {
        if (opened.ok) fixture.disk.truncate(opened.value, length, () => undefined);
      });
      fixture.disk.run();
      const opened = fixture.open();
      if (opened.kind !== "damaged") throw new Error(`${opened.kind} with ${length} bytes`);
      expect(opened.corruption.message).toBe(
        length < BLOCK_BYTES
          ? "the file is shorter than any segment"
          : `the file has ${length} bytes instead of ${SEGMENT_BYTES}`,
      );
    }
  });

  test("a gap among the preallocated segments is corruption", () => {
    const fixture = openedFixture();
    for (let nowMs = 0; nowMs <= 200; nowMs += 50) fixture.tick(nowMs);
    expect(fixture.names()).toEqual(["0000000001.seg", "0000000002.seg", "0000000003.seg"]);
    fixture.disk.remove("wal/0000000002.seg", () => undefined);
    fixture.disk.run();
    fixture.disk.crash();
    const message = "the file is missing, but segment 3 exists";
    expect(fixture.open()).toMatchObject({ kind: "damaged", corruption: { segment: 2, message } });
  });

  test("corruption is reported together with the state recovered before it", () => {
    const fixture = openedFixture();
    fixture.fill(1, 9);
    const bytes = segmentOf(fixture, 1);
    const position = groupsOf(bytes)[3] ?? 0;
    bytes[position + HEADER_BYTES] = 99;
    fixture.disk.crash();
    const opened = fixture.open();
    if (opened.kind !== "damaged") throw new Error(opened.kind);
    expect(opened.corruption).toMatchObject({ segment: 1, position });
    expect(opened.corruption.message).toMatch(
      /^write group directory checksum mismatch, before the segment's last write group \d+$/,
    );
    expect(opened.recovered.groups.get(GROUP)?.last.index).toBe(2);
  });
});

describe("stale data after the end of the WAL", () => {
  test.each<[string, (header: DataView) => void]>([
    ["another segment's id", (header) => header.setUint32(8, 9, true)],
    ["a different first salt word", (header) => header.setUint32(32, 9, true)],
    ["a different second salt word", (header) => header.setUint32(36, 9, true)],
  ])("a following write group with %s is ignored", (_, change) => {
    const { fixture, bytes, groups } = fourGroups();
    const [, , third = 0, last = 0] = groups;
    const behind = last + BLOCK_BYTES;
    bytes.copyWithin(behind, third, last);
    forge(bytes, behind, (header) => {
      header.setUint32(16, 5, true);
      header.setUint32(24, 4, true);
      change(header);
    });
    const { recovered } = fixture.opened();
    expect(recovered).toMatchObject({ tornTail: false });
    expect(recovered.groups.get(GROUP)?.last.index).toBe(3);
  });
});

describe("the first segment", () => {
  test("a WAL whose very first write is torn opens as fresh", () => {
    for (const isBegun of [true, false]) {
      const fixture = openedFixture();
      const bytes = segmentOf(fixture, 1);
      if (isBegun) forge(bytes, 0, (header) => header.setUint32(52, 99, true));
      else bytes[0] = 99;
      expect(fixture.reopened().recovered).toMatchObject({ fresh: true, tornTail: isBegun });
      fixture.append({ entries: entries(1, 1) });
      expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(1);
    }
  });

  test("a bad first write group of the WAL is corruption if another write group follows it", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 1) });
    segmentOf(fixture, 1)[0] = 99;
    fixture.disk.crash();
    expect(fixture.open()).toMatchObject({
      kind: "damaged",
      corruption: { segment: 1, position: 0 },
    });
  });
});

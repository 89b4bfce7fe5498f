/**
 * Tests the WAL's on-disk format, which is frozen. The first release wrote the fixture, and every later version must
 * read it. A new format version adds a fixture and keeps this one.
 */
import fs from "node:fs";
import path from "node:path";
import { crc32 } from "node:zlib";
import { ByteWriter, groupId, incarnation, logIndex, nodeId, term, toHex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import {
  decodeHeader,
  encodeHeader,
  type GroupHeader,
  HEADER_BYTES,
  sameSalt,
} from "../src/wal/format.ts";
import {
  DETACHED_RECORD_BYTES,
  decodeDirectory,
  ENTRY_RECORD_BYTES,
  EXTENT_RECORD_BYTES,
  encodeDetached,
  encodeDropped,
  encodeEntry,
  encodeExtent,
  encodeHardState,
  encodeMarker,
  encodeReclaimed,
  encodeSealed,
  encodeTruncate,
  RECLAIMED_RECORD_BYTES,
  type WalRecord,
} from "../src/wal/records.ts";
import { segmentOfName } from "../src/wal/segments.ts";
import type { SegmentId } from "../src/wal/types.ts";
import { entries, GROUP, WalFixture } from "./wal-fixture.ts";

const FIXTURE = path.join(import.meta.dirname, "../testdata/wal-format-1.txt");
const LINE_BYTES = 32;

/** Writes every kind of record, across two segments. */
function writeEverything(): WalFixture {
  const fixture = new WalFixture();
  fixture.opened();
  const hardState = {
    term: term(5),
    vote: nodeId(3),
    incarnation: incarnation(2),
    commit: logIndex(1),
  };
  fixture.append({ hardState, entries: entries(1, 3, 20) });
  fixture.append({ entries: entries(3, 1, 5) });
  const point = { index: logIndex(1_000), term: term(4) };
  fixture.append({ snapshotMarker: { ...point, directory: "groups/7/snapshot" } }, groupId(7));
  fixture.fill(4, 11);
  fixture.cover(10);
  for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
  fixture.disk.run();
  return fixture;
}

/** Formats the bytes as a hex dump, omitting lines that are all zeroes. */
function dump(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += LINE_BYTES) {
    const line = bytes.subarray(at, at + LINE_BYTES);
    if (line.some((byte) => byte !== 0))
      text += `${at.toString(16).padStart(6, "0")} ${toHex(line)}\n`;
  }
  return text;
}

function encode(into: ByteWriter, record: WalRecord): void {
  switch (record.kind) {
    case "hardState":
      encodeHardState(into, record.group, record.hardState);
      break;
    case "entry":
      encodeEntry(into, record);
      break;
    case "truncate":
      encodeTruncate(into, record.group, record.from);
      break;
    case "snapshotMarker":
      encodeMarker(into, record);
      break;
    case "logExtent":
      encodeExtent(into, record);
      break;
    case "segmentSealed":
      encodeSealed(into, record.segment, record.lastGroup);
      break;
    case "segmentDetached":
      encodeDetached(into, record.segment, record);
      break;
    case "segmentReclaimed":
      encodeReclaimed(into, record.segment);
      break;
    case "groupDropped":
      encodeDropped(into, record);
      break;
  }
}

function undump(text: string, into: Uint8Array): void {
  into.fill(0);
  for (const line of text.split("\n").filter((candidate) => candidate !== "")) {
    const [at, hex] = line.split(" ");
    into.set(Buffer.from(hex ?? "", "hex"), Number.parseInt(at ?? "", 16));
  }
}

describe("format version 1", () => {
  test("the WAL writer produces exactly the bytes of the version 1 fixture", () => {
    const fixture = writeEverything();
    const written = dump(fixture.disk.contents("wal/0000000002.seg"));
    if (process.env["REWRITE"] === "1") fs.writeFileSync(FIXTURE, written);
    expect(written).toBe(fs.readFileSync(FIXTURE, "utf8"));
  });

  test("recovery reads the version 1 fixture", () => {
    const fixture = writeEverything();
    fixture.disk.crash();
    undump(fs.readFileSync(FIXTURE, "utf8"), fixture.disk.contents("wal/0000000002.seg"));
    const { groups } = fixture.opened().recovered;
    expect(groups.get(GROUP)).toMatchObject({
      hardState: { term: 5, vote: 3, incarnation: 2, commit: 1 },
      compacted: { index: 9, term: 1 },
      last: { index: 11, term: 1 },
    });
    expect(groups.get(groupId(7))).toMatchObject({
      snapshotMarker: { index: 1_000, term: 4, directory: "groups/7/snapshot" },
      last: { index: 1_000, term: 4 },
    });
  });
});

/** A header with extreme field values, for a write group that exactly fills its segment. */
const HEADER: GroupHeader = {
  segment: 0xffff_ffff as SegmentId,
  segmentBytes: 65_536,
  head: true,
  number: 2 ** 53 - 1,
  durableUpTo: 2 ** 53 - 2,
  salt: { a: 0xffff_fffe, b: 0xffff_fffd },
  directoryBytes: 25_536 - HEADER_BYTES,
  records: 999,
  dataBytes: 40_000,
  directoryCrc: 0xffff_fffc,
};

function headerBytes(changes: Partial<GroupHeader> = {}): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  encodeHeader({ ...HEADER, ...changes }, bytes, crc32);
  return bytes;
}

describe("the write group header", () => {
  test("a write group header round-trips", () => {
    expect(decodeHeader(headerBytes(), crc32)).toEqual({ kind: "valid", header: HEADER });
    const small = { ...HEADER, head: false, number: 1, durableUpTo: 0 };
    expect(decodeHeader(headerBytes(small), crc32)).toEqual({ kind: "valid", header: small });
  });

  test("a truncated, altered or implausible header is rejected", () => {
    expect(decodeHeader(headerBytes().subarray(0, HEADER_BYTES - 1), crc32).kind).toBe("none");
    for (let bit = 0; bit < HEADER_BYTES * 8; bit++) {
      const bytes = headerBytes();
      bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(decodeHeader(bytes, crc32).kind, `bit ${bit}`).toBe("none");
    }
    for (const impossible of [
      { segment: 0 as SegmentId },
      { number: 7, durableUpTo: 7 },
      { dataBytes: HEADER.dataBytes + 1 },
    ]) {
      expect(decodeHeader(headerBytes(impossible), crc32).kind).toBe("none");
    }
  });

  test("salts are equal only if both words match", () => {
    const salt = { a: 1, b: 2 };
    expect(sameSalt(salt, { a: 1, b: 2 })).toBe(true);
    expect(sameSalt(salt, { a: 1, b: 3 })).toBe(false);
    expect(sameSalt(salt, { a: 3, b: 2 })).toBe(false);
  });
});

describe("segment file names", () => {
  test("a segment file name is a ten-digit, non-zero 32-bit id", () => {
    expect(segmentOfName("0000000001.seg")).toBe(1);
    expect(segmentOfName("4294967295.seg")).toBe(4_294_967_295);
    for (const name of ["0000000000.seg", "4294967296.seg", "000000001.seg", "0000000001.tmp"])
      expect(segmentOfName(name), name).toBeUndefined();
  });
});

describe("the write group directory", () => {
  const entry = {
    group: groupId(1),
    entryKind: "commands",
    index: logIndex(2 ** 40),
    term: term(9),
    dataBytes: 77,
    dataCrc: 0xffff_ffff,
  } as const;

  function directory(): Uint8Array {
    const writer = new ByteWriter();
    encodeTruncate(writer, groupId(1), logIndex(8));
    encodeEntry(writer, entry);
    return writer.take();
  }

  test("the record list (directory) of a write group round-trips", () => {
    expect(decodeDirectory(directory(), 2)).toEqual({
      kind: "records",
      records: [
        { kind: "truncate", group: 1, from: 8 },
        { kind: "entry", ...entry },
      ],
    });
  });

  test("every record kind round-trips and matches its size constant", () => {
    const group = groupId(65_535);
    const point = { index: logIndex(2 ** 50), term: term(2 ** 49) };
    const hardState = { term: term(6), incarnation: incarnation(0xffff_ffff), commit: logIndex(5) };
    const marker = { ...point, directory: "groups/ü" };
    const records: readonly WalRecord[] = [
      { kind: "hardState", group, hardState: { ...hardState, vote: 0 } },
      { kind: "hardState", group, hardState: { ...hardState, vote: nodeId(65_535) } },
      { kind: "snapshotMarker", group, marker, repeated: true },
      { kind: "snapshotMarker", group, marker, repeated: false },
      { kind: "logExtent", group, compacted: { index: logIndex(1), term: term(2) }, last: point },
      { kind: "segmentSealed", segment: 0xffff_fffe as SegmentId, lastGroup: 2 ** 52 },
      { kind: "segmentReclaimed", segment: 0xffff_fffd as SegmentId },
      { kind: "segmentDetached", segment: 0xffff_fffc as SegmentId, bytes: 8_192, dataBytes: 77 },
      { kind: "entry", ...entry, entryKind: "noop" },
      { kind: "entry", ...entry, entryKind: "membership" },
      { kind: "groupDropped", group, segment: 0xffff_fffc as SegmentId, repeated: true },
      { kind: "groupDropped", group, segment: 1 as SegmentId, repeated: false },
    ];
    const writer = new ByteWriter();
    const lengths = records.map((record) => {
      const before = writer.length;
      encode(writer, record);
      return writer.length - before;
    });
    expect(decodeDirectory(writer.take(), records.length)).toEqual({ kind: "records", records });
    // The writer uses these constants to decide what fits.
    expect([lengths[4], lengths[6], lengths[7], lengths[8]]).toEqual([
      EXTENT_RECORD_BYTES,
      RECLAIMED_RECORD_BYTES,
      DETACHED_RECORD_BYTES,
      ENTRY_RECORD_BYTES,
    ]);
  });

  test("an unknown record kind is reported as newer unless it is skippable", () => {
    const record = (kind: number, detail = 0, body = 8): Uint8Array =>
      Uint8Array.of(kind, detail, 1, 0, body, 0, ...new Uint8Array(body));
    expect(decodeDirectory(record(127), 1)).toEqual({ kind: "newer", recordKind: 127 });
    expect(decodeDirectory(record(128), 1)).toEqual({ kind: "records", records: [] });
    expect(decodeDirectory(record(2, 3, 24), 1), "unknown entry kind").toMatchObject({
      kind: "newer",
    });
    expect(decodeDirectory(record(3), 1).kind).toBe("records");
    expect(decodeDirectory(record(3, 0, 9), 1).kind, "too long").toBe("malformed");
    expect(decodeDirectory(record(3, 0, 7), 1).kind, "too short").toBe("malformed");
  });

  test("a truncated record list or a wrong record count is reported as malformed", () => {
    const whole = directory();
    for (let length = 0; length < whole.length; length++) {
      expect(decodeDirectory(whole.subarray(0, length), 2).kind).toBe("malformed");
    }
    expect(decodeDirectory(whole, 1).kind).toBe("malformed");
    expect(decodeDirectory(whole, 3).kind).toBe("malformed");
  });

  test("decoding a write group's record list with any byte changed does not throw", () => {
    const whole = directory();
    for (let at = 0; at < whole.length; at++) {
      for (const value of [0, 1, 127, 255]) {
        const changed = whole.slice();
        changed[at] = value;
        expect(decodeDirectory(changed, 2).kind).toMatch(/records|newer|malformed/);
      }
    }
  });
});

/**
 * Tests the snapshot files that the sender generates on demand instead of storing (`BodyPlan`, `MapPlan`), the
 * snapshot's table of contents (its root), and `UnitExtractor`.
 */
import { crc32 } from "node:zlib";
import { assert, groupId, logIndex, must, Prng, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { CheckpointUnit } from "../src/api/store-types.ts";
import { encodeBlockTable } from "../src/bodies/body-block.ts";
import { EntryMap } from "../src/bodies/entry-map.ts";
import { bodySegmentRef } from "../src/bodies/segment-ledger.ts";
import { checkUnitRecord } from "../src/checkpoint/page-format.ts";
import { BodyPlan, type UnrepairableEntries } from "../src/snapshot/body-plan.ts";
import { MapPlan } from "../src/snapshot/map-plan.ts";
import {
  decodeRoot,
  encodeRoot,
  SnapshotChunkList,
  type SnapshotFile,
} from "../src/snapshot/snapshot-root.ts";
import { UnitExtractor } from "../src/snapshot/unit-extractor.ts";
import { CheckpointFixture, GROUP } from "./checkpoint-fixture.ts";
import { chunksOf, resultOf, Sender } from "./snapshot-fixture.ts";

const MIB = 1024 * 1024;
const HEADER = new Uint8Array(16).fill(0xee);
const NONE: UnrepairableEntries = { partial: new Set(), blank: new Set() };

/** A plan of two files. The first is exactly full, and the second has 300 small entries. */
class PlanFixture {
  readonly state = new CheckpointFixture();
  readonly plan: BodyPlan;
  /** The expected contents of the second file. */
  readonly contents: Buffer;
  readonly blocks: Uint8Array[] = [];

  constructor(known = NONE, problem: readonly number[] = []) {
    this.plan = new BodyPlan(known);
    this.state.write(30_000);
    const { segment, position: begin } = must(this.state.map.locate(1), "the entry's location");
    const data = must(this.state.data.get(1), "its data");
    for (let at = 0; at < data.length; at++) data[at] = (at * 31) & 0xff;
    this.state.disk.contents("wal/0000000001.seg").set(data, begin);
    const location = { segment, position: begin, kind: 1, crc: 0 };
    this.plan.add(1, { ...location, length: 40 * MIB }, 1);
    this.plan.add(2, { ...location, length: 24 * MIB - 16 - 2 * 28 }, 1);
    for (let entry = 0; entry < 300; entry++) {
      const index = 3 + entry * 10;
      const length = 1 + (entry % 50);
      const from = entry * 61;
      const own = data.subarray(from, from + length);
      const crc = problem.includes(index) ? 1 : crc32(own);
      this.plan.add(index, { ...location, position: begin + from, length, crc }, 1 + (entry % 3));
      const table = encodeBlockTable(index, [{ offset: 0, length }], crc32);
      this.blocks.push(
        Buffer.concat([table, known.blank.has(index) ? new Uint8Array(length) : own]),
      );
    }
    this.contents = Buffer.concat([HEADER, ...this.blocks]);
  }

  read(from: number, upTo: number): Uint8Array {
    const file = must(this.plan.files[1], "the second file");
    const io = { source: this.state.source, crc32, header: HEADER };
    const read = resultOf<Uint8Array>(this.state.disk, (done) =>
      this.plan.read(io, { file, from, upTo }, done),
    );
    assert(read.ok, "bodies are read");
    return read.value;
  }

  /** Reads and verifies the second file sequentially, in chunks. */
  check(chunkBytes: number): void {
    const file = must(this.plan.files[1], "the second file");
    const state = { crc: 0, blockCrc: 0 };
    for (let from = 0; from < file.length; from += chunkBytes) {
      const chunk = this.read(from, Math.min(file.length, from + chunkBytes));
      this.plan.check(crc32, { file, from, chunk }, state);
    }
  }
}

describe("BodyPlan", () => {
  test("bodies are planned into files of 64 MiB, and any range of a file can be read", () => {
    const planned = new PlanFixture();
    const { plan, contents } = planned;
    expect(plan.files).toEqual([
      { number: 1, fromRow: 0, uptoRow: 2, length: 64 * MIB },
      { number: 2, fromRow: 2, uptoRow: 302, length: contents.length },
    ]);
    const random = new Prng(3);
    for (let round = 0; round < 60; round++) {
      const from = random.between(0, contents.length - 1);
      const upTo = random.between(from + 1, Math.min(contents.length, from + 3_000));
      const isValid = contents.subarray(from, upTo).equals(planned.read(from, upTo));
      expect(isValid, `${from} to ${upTo}`).toBe(true);
    }
    for (const upTo of [...Array(120).keys(), contents.length - 1])
      expect(contents.subarray(0, upTo + 1).equals(planned.read(0, upTo + 1)), `${upTo}`).toBe(
        true,
      );
  });

  test("locationOf returns the source location of planned entries only", () => {
    const { plan } = new PlanFixture();
    const lengths = [0, 3, 4, 13, 22, 2_993, 2_994].map((index) => plan.locationOf(index)?.length);
    expect(lengths).toEqual([undefined, 1, undefined, 2, undefined, 50, undefined]);
  });

  test("a block of a body segment that is entirely corrupt is sent as zeroes", () => {
    const { state } = new PlanFixture();
    const plan = new BodyPlan({ partial: new Set(), blank: new Set([1]) });
    plan.add(1, { segment: bodySegmentRef(1), position: 16, length: 60, kind: 0, crc: 0 }, 1);
    const file = must(plan.files[0], "a file");
    const io = { source: state.source, crc32, header: HEADER };
    const read = resultOf<Uint8Array>(state.disk, (done) =>
      plan.read(io, { file, from: 16, upTo: file.length }, done),
    );
    expect(read).toEqual({ ok: true, value: new Uint8Array(60) });
  });

  test("checking the end of one file does not report entries of the next file", () => {
    const { plan } = new PlanFixture();
    const range = { file: must(plan.files[0], "a file"), from: 64 * MIB - 10 };
    plan.check(crc32, { ...range, chunk: new Uint8Array(10) }, { crc: 0, blockCrc: 0 });
    expect(plan.corrupt).toEqual([2]);
  });

  test("check finds the corrupt entries regardless of the chunk size", () => {
    // The block of entry 13 ends after 75 bytes.
    for (const chunkBytes of [13, 75, 100, 4_000, 100_000]) {
      const known = { partial: new Set([23]), blank: new Set([33]) };
      const planned = new PlanFixture(known, [13, 23, 33, 2_993]);
      planned.check(chunkBytes);
      expect(planned.plan.corrupt).toEqual([13, 2_993]);
      const sums = planned.blocks.map((block) => crc32(block));
      expect(planned.blocks.map((_, at) => planned.plan.blockCrc(at + 2))).toEqual(sums);
    }
  });

  test("source ranges at most 16 KiB apart are read together", () => {
    for (const [gap, reads] of [
      [0, 1],
      [16 * 1024, 1],
      [16 * 1024 + 1, 2],
    ] as const) {
      const { state } = new PlanFixture();
      const location = must(state.map.locate(1), "the entry's location");
      const plan = new BodyPlan(NONE);
      plan.add(1, { ...location, length: 10 }, 1);
      plan.add(2, { ...location, position: location.position + 10 + gap, length: 10 }, 1);
      const file = must(plan.files[0], "a file");
      let count = 0;
      state.disk.fault = (request) => {
        if (request === "read") count += 1;
        return undefined;
      };
      const io = { source: state.source, crc32, header: HEADER };
      resultOf(state.disk, (done) => plan.read(io, { file, from: 0, upTo: file.length }, done));
      expect(count).toBe(reads);
    }
  });
});

describe("MapPlan", () => {
  test("the planned entry map gives each entry's location on the receiver", () => {
    const planned = new PlanFixture();
    planned.check(MIB);
    const { plan } = planned;
    const map = new MapPlan(plan, 9, crc32);
    expect([map.layOut(2), map.layOut(1), map.layOut(1)]).toEqual([false, true, true]);
    const whole = Buffer.from(map.read(HEADER, { from: 0, upTo: map.length }));
    for (let from = 0; from < map.length - 700; from += 531) {
      const part = map.read(HEADER, { from, upTo: from + 700 });
      expect(whole.subarray(from, from + 700).equals(part), `from ${from}`).toBe(true);
    }
    const loaded = new EntryMap(0);
    for (let row = 0; row < map.table.size; row++) {
      const { file, position, length, crc } = map.table.locationAt(row);
      const key = map.table.keyAt(row);
      const record = whole.subarray(position, position + length);
      const bytes = must(
        checkUnitRecord(record, { kind: "map", key, crc }, crc32),
        "an intact unit",
      );
      expect([file, loaded.loadChunk(key, bytes)]).toEqual([9, true]);
    }
    const entries = loaded.chunkNumbers().flatMap((number) => [...loaded.bodyEntries(number)]);
    expect(entries).toHaveLength(302);
    for (const [row, { index, location, total }] of entries.entries()) {
      expect([index, total]).toEqual([plan.index(row), plan.total(row)]);
      expect(location).toEqual({
        segment: bodySegmentRef(row < 2 ? 1 : 2),
        position: plan.start(row),
        length: plan.blockLength(row),
        kind: 0,
        crc: plan.blockCrc(row),
      });
    }
  });
});

describe("reading a range of a MapPlan", () => {
  test("reading one map chunk does not generate its neighbours", () => {
    const planned = new PlanFixture();
    planned.check(MIB);
    let sums = 0;
    const map = new MapPlan(planned.plan, 9, (bytes, seed) => {
      sums += 1;
      return crc32(bytes, seed);
    });
    map.layOut(9);
    expect(map.table.size).toBe(3);
    for (let row = 0; row < map.table.size; row++) {
      const { position, length } = map.table.locationAt(row);
      sums = 0;
      map.read(HEADER, { from: position, upTo: position + length });
      expect(sums, "checksums of one unit's header and bytes").toBe(2);
    }
  });
});

describe("the snapshot root", () => {
  const meta = {
    index: logIndex(5),
    term: term(2),
    membership: Uint8Array.of(1),
    hardState: undefined,
  };
  const files: readonly SnapshotFile[] = [
    { kind: "manifest", number: 0, length: MIB },
    { kind: "pages", number: 7, length: MIB + 1 },
    { kind: "bodies", number: 7, length: 3 },
  ];
  const digests = new Uint8Array(4 * 16).map((_, at) => at);

  test("a snapshot root round-trips and locates each chunk", () => {
    const bytes = encodeRoot(GROUP, { meta, files, digests }, crc32);
    const root = decodeRoot(bytes, GROUP, crc32);
    expect(root).toEqual({ meta, files, digests });
    const list = new SnapshotChunkList({ meta, files, digests });
    expect([list.count, list.bytes]).toEqual([4, 2 * MIB + 4]);
    expect([0, 1, 2, 3].map((number) => list.locate(number))).toEqual([
      { file: files[0], position: 0, length: MIB },
      { file: files[1], position: 0, length: MIB },
      { file: files[1], position: MIB, length: 1 },
      { file: files[2], position: 0, length: 3 },
    ]);
    expect([...list.digest(2)]).toEqual([...digests.subarray(32, 48)]);
  });

  test("an inconsistent, truncated or corrupt snapshot root is rejected", () => {
    const [manifest, pages] = files;
    assert(manifest !== undefined && pages !== undefined, "files");
    const decodeWith = (changed: readonly SnapshotFile[], chunks: number): unknown => {
      const root = { meta, files: changed, digests: new Uint8Array(chunks * 16) };
      return decodeRoot(encodeRoot(GROUP, root, crc32), GROUP, crc32);
    };
    expect(decodeWith([manifest], 1)).toHaveProperty("files");
    expect(decodeWith([manifest], 2)).toEqual({ problem: "is malformed" });
    expect(decodeWith([manifest, pages, pages], 5)).toEqual({
      problem: "lists a file twice or lacks a manifest",
    });
    expect(decodeWith([pages], 2)).toEqual({ problem: "lists a file twice or lacks a manifest" });
    const empty = decodeWith([manifest, { ...pages, length: 0 }], 1);
    expect(empty).toEqual({ problem: "lists an empty file or a file of an unknown kind" });
    const bytes = encodeRoot(GROUP, { meta, files, digests }, crc32);
    expect(decodeRoot(bytes, groupId(9), crc32)).toHaveProperty("problem");
    expect(decodeRoot(bytes.subarray(0, 19), GROUP, crc32)).toEqual({ problem: "is truncated" });
    expect(decodeRoot(bytes.subarray(0, 20), GROUP, crc32)).toEqual({
      problem: "is corrupt (checksum mismatch)",
    });
    bytes[30] = 99;
    expect(decodeRoot(bytes, GROUP, crc32)).toEqual({ problem: "is corrupt (checksum mismatch)" });
  });
});

describe("UnitExtractor", () => {
  test("UnitExtractor returns the requested checkpoint units, even if they span chunks", () => {
    for (const wanted of [[1], [77], [1, 77]]) {
      const sender = new Sender(1_500_000);
      const snapshot = sender.created();
      const root = decodeRoot(snapshot.manifest, GROUP, crc32);
      assert("files" in root, "a root");
      const list = new SnapshotChunkList(root);
      const units: CheckpointUnit[] = [];
      const extractor = new UnitExtractor(
        crc32,
        (key) => wanted.includes(key),
        (unit) => units.push(unit),
      );
      for (let number = 0; number < list.count; number++) {
        const read = sender.read(snapshot, number);
        if (read.ok) extractor.feed(list.locate(number), read.value);
      }
      expect(units.map(({ key }) => key)).toEqual(wanted);
      for (const { key, bytes } of units)
        expect(Buffer.from(bytes).equals(must(sender.state.units.all.get(key), "a unit"))).toBe(
          true,
        );
    }
  });

  test("UnitExtractor returns the intact units at any chunk size and skips corrupt units", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    const root = decodeRoot(snapshot.manifest, GROUP, crc32);
    assert("files" in root, "a root");
    const chunks = chunksOf(sender, snapshot);
    expect(chunks, "one chunk per file").toHaveLength(root.files.length);
    const extracted = (partBytes: number, corruptFile?: number): number[] => {
      const keys: number[] = [];
      const extractor = new UnitExtractor(
        crc32,
        () => true,
        ({ key }) => keys.push(key),
      );
      for (const [at, file] of root.files.entries()) {
        const bytes = must(chunks[at], "a chunk").slice();
        if (at === corruptFile) bytes[100] = (bytes[100] ?? 0) ^ 1;
        for (let position = 0; position < bytes.length; position += partBytes) {
          const part = bytes.subarray(position, position + partBytes);
          extractor.feed({ file, position, length: part.length }, part);
        }
      }
      return keys;
    };
    // The first unit ends after 9 times 337 bytes.
    for (const partBytes of [20, 337, 3_032, 9_999]) expect(extracted(partBytes)).toEqual([1, 77]);
    expect([extracted(337, 0), extracted(337, 1)]).toEqual([[], [77]]);
  });
});

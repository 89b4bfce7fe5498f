/** Tests `SegmentSource`: reads, the limit on open files, pinning and deletion of segments. */
import { crc32 } from "node:zlib";
import { groupId, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { encodeFileHeader, FILE_HEADER_BYTES } from "../io/file-header.ts";
import { writeWholeFile } from "../io/files.ts";
import type { StoreResult } from "../io/store-result.ts";
import { BodyFixture, body } from "../testing/body-fixture.ts";
import { openFilesOf } from "../testing/open-files.ts";
import { bodySegmentRef } from "./segment-ledger.ts";
import type { SegmentBytes } from "./segment-source.ts";

const BYTES = 200;

class Harness {
  readonly fixture = new BodyFixture(crc32);
  readonly source = this.fixture.source;
  /** Disk requests, in order. */
  readonly requests: string[] = [];
  /** The current and the peak number of open files. */
  open = 0;
  openPeak = 0;

  constructor(segments = 0) {
    for (let number = 1; number <= segments; number++) this.write(number);
    this.fixture.disk.fault = (request, path) => {
      this.requests.push(`${request} ${path}`);
      if (request === "open") this.open += 1;
      if (request === "close") this.open -= 1;
      this.openPeak = Math.max(this.openPeak, this.open);
      return undefined;
    };
  }

  /** Writes body segment `number`. `as` overrides fields of its header. */
  write(number: number, as: { readonly number?: number; readonly group?: number } = {}): void {
    const { disk, group } = this.fixture;
    const identity = {
      kind: "bodies",
      group: groupId(as.group ?? group),
      number: as.number ?? number,
    } as const;
    const header = encodeFileHeader(identity, crc32);
    const bytes = new Uint8Array([...header, ...body(number, BYTES)]);
    writeWholeFile(disk, { path: this.source.path(number), bytes }, () => undefined);
    disk.run();
    this.source.addBodySegment(number, bytes.length);
  }

  startRead(number: number, range: Partial<SegmentBytes> = {}): StoreResult<Uint8Array>[] {
    const results: StoreResult<Uint8Array>[] = [];
    const where = { segment: bodySegmentRef(number), position: FILE_HEADER_BYTES, length: 10 };
    this.source.read({ ...where, ...range }, (result) => results.push(result));
    return results;
  }

  read(number: number, range: Partial<SegmentBytes> = {}): StoreResult<Uint8Array> | undefined {
    const results = this.startRead(number, range);
    this.fixture.disk.run();
    expect(results.length).toBe(1);
    return results[0];
  }
}

describe("body segments", () => {
  test("a read returns exactly the requested bytes and fails beyond the durable length", () => {
    const harness = new Harness(1);
    const all = { position: 0, length: FILE_HEADER_BYTES + BYTES };
    const read = harness.read(1, all);
    expect(read?.ok === true && read.value.subarray(FILE_HEADER_BYTES)).toEqual(body(1, BYTES));
    harness.requests.length = 0;
    const beyond = harness.read(1, { ...all, length: all.length + 1 });
    expect(beyond).toMatchObject({ ok: false, failure: { code: "damaged" } });
    expect(harness.requests).toEqual([]);
  });

  test.each([
    [
      "is missing",
      (harness: Harness) => harness.fixture.disk.remove(harness.source.path(1), () => undefined),
    ],
    ["belongs to group 4", (harness: Harness) => harness.write(1, { group: 4 })],
    ["has file number 2", (harness: Harness) => harness.write(1, { number: 2 })],
    [
      "ends at",
      ({ fixture, source }: Harness) =>
        fixture.disk.open(source.path(1), { mode: "write" }, (opened) => {
          if (!opened.ok) return;
          fixture.disk.truncate(opened.value, 9, () => undefined);
          fixture.disk.close(opened.value, () => undefined);
        }),
    ],
  ])(
    "reading a bad body segment reports corruption with the path and the reason: %s",
    (what, injectCorruption) => {
      const harness = new Harness(1);
      injectCorruption(harness);
      harness.fixture.disk.run();
      const open = openFilesOf(harness.fixture.disk);
      const read = harness.read(1);
      expect(read).toMatchObject({ ok: false, failure: { code: "damaged" } });
      expect(JSON.stringify(read)).toContain(what);
      expect(JSON.stringify(read)).toContain(harness.source.path(1));
      expect(open()).toEqual([]);
    },
  );

  test("an I/O error on a body segment is not reported as corruption", () => {
    for (const failing of ["open", "read"]) {
      const harness = new Harness(1);
      harness.fixture.disk.fault = (request) =>
        request === failing ? { code: "io", message: "I/O error" } : undefined;
      expect(harness.read(1)).toMatchObject({ ok: false, failure: { code: "io" } });
      harness.fixture.disk.fault = undefined;
      expect(harness.read(1)).toMatchObject({ ok: true });
    }
  });

  test("a body segment is opened once, and only the 16 most recently used stay open", () => {
    const harness = new Harness(40);
    const results = Array.from({ length: 3 }, () => harness.startRead(1));
    harness.fixture.disk.run();
    expect(results).toMatchObject([[{ ok: true }], [{ ok: true }], [{ ok: true }]]);
    expect(harness.requests.filter((request) => request.startsWith("open"))).toHaveLength(1);
    for (let number = 2; number <= 40; number++) {
      expect(harness.read(number)).toMatchObject({ ok: true });
      expect(harness.read(1)).toMatchObject({ ok: true });
    }
    expect(harness.requests.filter((request) => request.startsWith("open"))).toHaveLength(40);
    expect(harness.openPeak).toBe(16);
    harness.source.close();
    harness.fixture.disk.run();
    expect(harness.open).toBe(0);
  });

  test("a pinned body segment stays open while others are read", () => {
    const harness = new Harness(20);
    harness.source.pin(bodySegmentRef(1));
    for (let number = 1; number <= 20; number++) harness.read(number);
    const closed = harness.requests.filter((request) => request.startsWith("close"));
    expect(closed).toEqual([2, 3, 4, 5].map((number) => `close ${harness.source.path(number)}`));
  });

  test("close waits for reads in flight before it closes their files", () => {
    const harness = new Harness(20);
    harness.read(1);
    const results = Array.from({ length: 20 }, (_, at) => harness.startRead(at + 1));
    const { pending } = harness.fixture.disk;
    harness.source.close();
    expect(harness.fixture.disk.pending).toBe(pending);
    harness.fixture.disk.run();
    expect(results.flat().map(({ ok }) => ok)).toEqual(results.map(() => true));
    expect(harness.open).toBe(0);
  });

  test('after close, reads of both body segments and WAL segments fail with the code "closed"', () => {
    const harness = new Harness(1);
    harness.fixture.add(1, 0);
    const inLog = must(harness.fixture.map.locate(harness.fixture.last), "a location in the WAL");
    harness.source.close();
    const results = harness.startRead(1);
    harness.source.read(inLog, (result) => results.push(result));
    harness.fixture.disk.run();
    const closed = { ok: false, failure: { code: "closed" } };
    expect([results, harness.fixture.reads]).toMatchObject([[closed, closed], []]);
  });

  test("a body segment is deleted only when it has no readers or pins", () => {
    const harness = new Harness(2);
    const ref = bodySegmentRef(1);
    const path = harness.source.path(1);
    expect(harness.source.has(ref)).toBe(true);
    harness.source.pin(ref);
    harness.source.pin(ref);
    harness.source.unpin(ref);
    expect(harness.source.removeBodySegment(ref)).toBe(false);
    harness.source.unpin(ref);
    const results = harness.startRead(1);
    expect(harness.source.removeBodySegment(ref)).toBe(false);
    harness.fixture.disk.run();
    expect(results).toMatchObject([{ ok: true }]);
    harness.requests.length = 0;
    expect(harness.source.removeBodySegment(ref)).toBe(true);
    expect(harness.source.has(ref)).toBe(false);
    harness.fixture.disk.run();
    expect(harness.requests).toEqual([`close ${path}`, `remove ${path}`]);
    expect(harness.source.removeBodySegment(bodySegmentRef(2))).toBe(true);
    harness.fixture.disk.run();
    expect(harness.requests.slice(2)).toEqual([`remove ${harness.source.path(2)}`]);
    expect([harness.source.bodyCount, harness.source.bodyBytes]).toEqual([0, 0]);
  });

  test("body segments count their durable bytes, and their numbers are never reused", () => {
    const harness = new Harness(2);
    const { source } = harness;
    expect(source.bodyBytes).toBe(2 * (FILE_HEADER_BYTES + BYTES));
    source.addBodySegment(2, 1_000);
    source.addBodySegment(9, 50);
    expect(source.bodySegments()).toEqual([
      { number: 1, bytes: FILE_HEADER_BYTES + BYTES },
      { number: 2, bytes: 1_000 },
      { number: 9, bytes: 50 },
    ]);
    expect([source.bodyCount, source.bodyBytes]).toEqual([3, FILE_HEADER_BYTES + BYTES + 1_050]);
    expect([source.takeNumber(), source.takeNumber()]).toEqual([10, 11]);
    source.addBodySegment(4, 50);
    expect(source.takeNumber()).toBe(12);
  });
});

describe("WAL segments and body segments", () => {
  test.each([
    ["WAL", 7],
    ["body", bodySegmentRef(1)],
  ])("after a move, a %s segment is held until the given manifest is durable", (_, ref) => {
    const harness = new Harness(1);
    const { source } = harness;
    expect(source.isHeld(ref, 0)).toBe(false);
    source.holdUntil(ref, 5);
    expect([4, 5, 6].map((sequence) => source.isHeld(ref, sequence))).toEqual([true, false, false]);
  });

  test("pinning a WAL segment is delegated to the WAL", () => {
    const { fixture } = new Harness();
    const held: string[] = [];
    fixture.log.pin = (segment) => held.push(`pin ${segment}`);
    fixture.log.unpin = (segment) => held.push(`unpin ${segment}`);
    fixture.source.pin(7);
    fixture.source.unpin(7);
    expect(held).toEqual(["pin 7", "unpin 7"]);
  });

  test("WAL segments are read through the WAL, and forgetLogSegment ends the hold on a reclaimed segment", () => {
    const harness = new Harness();
    const { source, fixture } = harness;
    fixture.add(7, 0, [body(1, 100)]);
    expect([source.has(7), source.has(8), source.has(bodySegmentRef(7))]).toEqual([
      true,
      false,
      false,
    ]);
    source.holdUntil(7, 5);
    source.forgetLogSegment(7);
    expect(source.isHeld(7, 0)).toBe(false);
    const length = fixture.data.get(1)?.length ?? 0;
    expect(harness.read(0, { segment: 7, position: 0, length })).toEqual({
      ok: true,
      value: fixture.data.get(1),
    });
    const beyond = harness.read(0, { segment: 7, position: 1, length });
    expect(beyond).toMatchObject({ ok: false, failure: { code: "damaged" } });
    fixture.disk.fault = () => ({ code: "io", message: "I/O error" });
    const failed = harness.read(0, { segment: 7, position: 0, length });
    expect(failed).toEqual({ ok: false, failure: { code: "io", message: "I/O error" } });
  });
});

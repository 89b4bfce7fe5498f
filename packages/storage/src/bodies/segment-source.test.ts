/** Tests `SegmentSource`: reads, the limit on open files, pinning and deletion of segments. */
import { crc32 } from "node:zlib";
import { groupId, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { encodeFileHeader, FILE_HEADER_BYTES } from "../io/file-header.ts";
import { writeWholeFile } from "../io/files.ts";
import type { StoreResult } from "../store-types.ts";
import { body, Shelf } from "../testing/body-fixture.ts";
import { openFilesOf } from "../testing/open-files.ts";
import { bodySegmentRef } from "./segment-ledger.ts";
import type { SegmentBytes } from "./segment-source.ts";

const BYTES = 200;

class Scene {
  readonly shelf = new Shelf(crc32);
  readonly source = this.shelf.source;
  /** Disk requests, in order. */
  readonly requests: string[] = [];
  /** The current and the peak number of open files. */
  open = 0;
  openPeak = 0;

  constructor(segments = 0) {
    for (let number = 1; number <= segments; number++) this.write(number);
    this.shelf.disk.fault = (request, path) => {
      this.requests.push(`${request} ${path}`);
      if (request === "open") this.open += 1;
      if (request === "close") this.open -= 1;
      this.openPeak = Math.max(this.openPeak, this.open);
      return undefined;
    };
  }

  /** Writes body segment `number`. `as` overrides fields of its header. */
  write(number: number, as: { readonly number?: number; readonly group?: number } = {}): void {
    const { disk, group } = this.shelf;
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
    const answers: StoreResult<Uint8Array>[] = [];
    const where = { segment: bodySegmentRef(number), position: FILE_HEADER_BYTES, length: 10 };
    this.source.read({ ...where, ...range }, (answer) => answers.push(answer));
    return answers;
  }

  read(number: number, range: Partial<SegmentBytes> = {}): StoreResult<Uint8Array> | undefined {
    const answers = this.startRead(number, range);
    this.shelf.disk.run();
    expect(answers.length).toBe(1);
    return answers[0];
  }
}

describe("body segments", () => {
  test("a read returns exactly the requested bytes and fails beyond the durable length", () => {
    const scene = new Scene(1);
    const all = { position: 0, length: FILE_HEADER_BYTES + BYTES };
    const read = scene.read(1, all);
    expect(read?.ok === true && read.value.subarray(FILE_HEADER_BYTES)).toEqual(body(1, BYTES));
    scene.requests.length = 0;
    const beyond = scene.read(1, { ...all, length: all.length + 1 });
    expect(beyond).toMatchObject({ ok: false, failure: { code: "damaged" } });
    expect(scene.requests).toEqual([]);
  });

  test.each([
    [
      "is missing",
      (scene: Scene) => scene.shelf.disk.remove(scene.source.path(1), () => undefined),
    ],
    ["belongs to group 4", (scene: Scene) => scene.write(1, { group: 4 })],
    ["has file number 2", (scene: Scene) => scene.write(1, { number: 2 })],
    [
      "header is corrupt",
      ({ shelf, source }: Scene) => shelf.disk.contents(source.path(1)).fill(9),
    ],
    [
      "ends at",
      ({ shelf, source }: Scene) =>
        shelf.disk.open(source.path(1), { mode: "write" }, (opened) => {
          if (!opened.ok) return;
          shelf.disk.truncate(opened.value, 9, () => undefined);
          shelf.disk.close(opened.value, () => undefined);
        }),
    ],
  ])(
    "reading a bad body segment reports corruption with the path and the reason: %s",
    (what, harm) => {
      const scene = new Scene(1);
      harm(scene);
      scene.shelf.disk.run();
      const open = openFilesOf(scene.shelf.disk);
      const read = scene.read(1);
      expect(read).toMatchObject({ ok: false, failure: { code: "damaged" } });
      expect(JSON.stringify(read)).toContain(what);
      expect(JSON.stringify(read)).toContain(scene.source.path(1));
      expect(open()).toEqual([]);
    },
  );

  test("an I/O error on a body segment is not reported as corruption", () => {
    for (const failing of ["open", "read"]) {
      const scene = new Scene(1);
      scene.shelf.disk.fault = (request) =>
        request === failing ? { code: "io", message: "cable out" } : undefined;
      expect(scene.read(1)).toMatchObject({ ok: false, failure: { code: "io" } });
      scene.shelf.disk.fault = undefined;
      expect(scene.read(1)).toMatchObject({ ok: true });
    }
  });

  test("a body segment is opened once, and only the 16 most recently used stay open", () => {
    const scene = new Scene(40);
    const answers = Array.from({ length: 3 }, () => scene.startRead(1));
    scene.shelf.disk.run();
    expect(answers).toMatchObject([[{ ok: true }], [{ ok: true }], [{ ok: true }]]);
    expect(scene.requests.filter((request) => request.startsWith("open"))).toHaveLength(1);
    for (let number = 2; number <= 40; number++) {
      expect(scene.read(number)).toMatchObject({ ok: true });
      expect(scene.read(1)).toMatchObject({ ok: true });
    }
    expect(scene.requests.filter((request) => request.startsWith("open"))).toHaveLength(40);
    expect(scene.openPeak).toBe(16);
    scene.source.close();
    scene.shelf.disk.run();
    expect(scene.open).toBe(0);
  });

  test("a pinned body segment stays open while others are read", () => {
    const scene = new Scene(20);
    scene.source.pin(bodySegmentRef(1));
    for (let number = 1; number <= 20; number++) scene.read(number);
    const closed = scene.requests.filter((request) => request.startsWith("close"));
    expect(closed).toEqual([2, 3, 4, 5].map((number) => `close ${scene.source.path(number)}`));
  });

  test("close waits for reads in flight before it closes their files", () => {
    const scene = new Scene(20);
    scene.read(1);
    const answers = Array.from({ length: 20 }, (_, at) => scene.startRead(at + 1));
    const { pending } = scene.shelf.disk;
    scene.source.close();
    expect(scene.shelf.disk.pending).toBe(pending);
    scene.shelf.disk.run();
    expect(answers.flat().map(({ ok }) => ok)).toEqual(answers.map(() => true));
    expect(scene.open).toBe(0);
  });

  test("after close, reads of both body segments and WAL segments fail with closed", () => {
    const scene = new Scene(1);
    scene.shelf.add(1, 0);
    const inLog = must(scene.shelf.map.locate(scene.shelf.last), "a location in the WAL");
    scene.source.close();
    const answers = scene.startRead(1);
    scene.source.read(inLog, (answer) => answers.push(answer));
    scene.shelf.disk.run();
    const closed = { ok: false, failure: { code: "closed" } };
    expect([answers, scene.shelf.reads]).toMatchObject([[closed, closed], []]);
  });

  test("a body segment is deleted only when it has no readers or pins", () => {
    const scene = new Scene(2);
    const ref = bodySegmentRef(1);
    const path = scene.source.path(1);
    expect(scene.source.has(ref)).toBe(true);
    scene.source.pin(ref);
    scene.source.pin(ref);
    scene.source.unpin(ref);
    expect(scene.source.removeBodySegment(ref)).toBe(false);
    scene.source.unpin(ref);
    const answers = scene.startRead(1);
    expect(scene.source.removeBodySegment(ref)).toBe(false);
    scene.shelf.disk.run();
    expect(answers).toMatchObject([{ ok: true }]);
    scene.requests.length = 0;
    expect(scene.source.removeBodySegment(ref)).toBe(true);
    expect(scene.source.has(ref)).toBe(false);
    scene.shelf.disk.run();
    expect(scene.requests).toEqual([`close ${path}`, `remove ${path}`]);
    expect(scene.source.removeBodySegment(bodySegmentRef(2))).toBe(true);
    scene.shelf.disk.run();
    expect(scene.requests.slice(2)).toEqual([`remove ${scene.source.path(2)}`]);
    expect([scene.source.bodyCount, scene.source.bodyBytes]).toEqual([0, 0]);
  });

  test("body segments count their durable bytes, and their numbers are never reused", () => {
    const scene = new Scene(2);
    const { source } = scene;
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
    const scene = new Scene(1);
    const { source } = scene;
    expect(source.isHeld(ref, 0)).toBe(false);
    source.holdUntil(ref, 5);
    expect([4, 5, 6].map((sequence) => source.isHeld(ref, sequence))).toEqual([true, false, false]);
  });

  test("pinning a WAL segment is delegated to the WAL", () => {
    const { shelf } = new Scene();
    const held: string[] = [];
    shelf.log.pin = (segment) => held.push(`pin ${segment}`);
    shelf.log.unpin = (segment) => held.push(`unpin ${segment}`);
    shelf.source.pin(7);
    shelf.source.unpin(7);
    expect(held).toEqual(["pin 7", "unpin 7"]);
  });

  test("WAL segments are read through the WAL, and a reclaimed one is no longer held", () => {
    const scene = new Scene();
    const { source, shelf } = scene;
    shelf.add(7, 0, [body(1, 100)]);
    expect([source.has(7), source.has(8), source.has(bodySegmentRef(7))]).toEqual([
      true,
      false,
      false,
    ]);
    source.holdUntil(7, 5);
    source.forgetLogSegment(7);
    expect(source.isHeld(7, 0)).toBe(false);
    const length = shelf.data.get(1)?.length ?? 0;
    expect(scene.read(0, { segment: 7, position: 0, length })).toEqual({
      ok: true,
      value: shelf.data.get(1),
    });
    const beyond = scene.read(0, { segment: 7, position: 1, length });
    expect(beyond).toMatchObject({ ok: false, failure: { code: "damaged" } });
    shelf.disk.fault = () => ({ code: "io", message: "cable out" });
    const failed = scene.read(0, { segment: 7, position: 0, length });
    expect(failed).toEqual({ ok: false, failure: { code: "io", message: "cable out" } });
  });
});

/**
 * Tests `SegmentAllocator`: the pace of preallocation, recycling, full disks, I/O errors and shutdown. The "draft" is
 * the temporary file that is zero-filled before it becomes a WAL segment.
 */
import { must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { DiskError } from "../src/io/disk.ts";
import { type DiskRequest, MemoryDisk } from "../src/testing/memory-disk.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { walConfig } from "../src/wal/config.ts";
import { type ReadySegment, SegmentAllocator } from "../src/wal/segment-allocator.ts";
import { segmentPath } from "../src/wal/segments.ts";
import type { SegmentId } from "../src/wal/types.ts";

/** A segment size that is not a whole number of slices: 256 slices of 16 KiB plus one block. */
const BYTES = 4 * 1024 * 1024 + 4096;
const short: ReadySegment = { id: 1 as SegmentId, bytes: 4096 };
const MIB_QUARTER = 256 * 1024;

class Fixture {
  readonly disk = new MemoryDisk();
  readonly open: () => readonly string[];
  readonly allocated: number[] = [];
  readonly failures: string[] = [];
  readonly allocator: SegmentAllocator;
  noSpace = 0;
  reserveDeficitBytes = 0;
  /** The number of open files each time that the allocator became idle. */
  openWhenIdle: number[] = [];

  /** `used` lists existing segment files that the test will recycle. */
  constructor(ready: readonly ReadySegment[] = [], used: readonly ReadySegment[] = []) {
    const { disk } = this;
    disk.makeDirectory("wal", () => undefined);
    for (const { id, bytes } of used) {
      disk.open(segmentPath("wal", id), { mode: "create" }, (opened) => {
        if (opened.ok) disk.allocate(opened.value, { from: 0, to: bytes }, () => undefined);
      });
    }
    disk.run();
    this.open = openFilesOf(this.disk);
    const allocate = this.disk.allocate.bind(this.disk);
    this.disk.allocate = (file, range, done) => {
      this.allocated.push(range.to - range.from);
      allocate(file, range, done);
    };
    const events = {
      changed: () => {
        if (!this.allocator.working) this.openWhenIdle.push(this.open().length);
      },
      failed: ({ message }: DiskError, what: string) => this.failures.push(`${what}: ${message}`),
      noSpace: () => {
        this.noSpace += 1;
      },
    };
    const config = walConfig({ segmentBytes: BYTES, aheadSegments: 2, spareSegments: 1 });
    this.allocator = new SegmentAllocator(
      { disk, events, reserveDeficitBytes: () => this.reserveDeficitBytes },
      config,
      {
        ready,
        lastId: 4,
      },
    );
  }

  work(): void {
    this.allocator.work();
    this.disk.run();
  }

  tick(nowMs: number, writtenBytes = 0, isQuiet = false): void {
    this.allocator.tick(nowMs, { writtenBytes, isQuiet });
    this.disk.run();
  }

  /** The files in the WAL's directory, with their lengths. */
  files(): Record<string, number> {
    const files: Record<string, number> = {};
    this.disk.list("wal", (listed) => {
      if (listed.ok) for (const { name, bytes } of listed.value) files[name] = bytes;
    });
    this.disk.run();
    return files;
  }

  /** Fails this kind of request from now on. */
  injectFault(failing: DiskRequest, code: DiskError["code"] = "io"): void {
    this.disk.fault = (request) =>
      request === failing ? { code, message: `no ${failing}` } : undefined;
  }
}

function segment(id: number): ReadySegment {
  return { id: id as SegmentId, bytes: BYTES };
}

describe("preallocation", () => {
  test("with no segment ready, a new segment is zero-filled at once, in requests of a sixteenth of its size", () => {
    const fixture = new Fixture();
    fixture.work();
    expect(fixture.allocated).toEqual([...Array.from({ length: 16 }, () => MIB_QUARTER), 4096]);
    expect(fixture.files()).toEqual({ "0000000005.seg": BYTES, draft: 0 });
    expect(fixture.allocator.ready).toBe(1);
  });

  test("with a segment ready, the next segment is zero-filled in fixed steps at 1.5 times the write rate", () => {
    const fixture = new Fixture();
    fixture.work();
    for (const [written, filled] of [
      [10_922, 0],
      [10_923, 16_384],
      [100_000, 147_456],
      [1_000_000, 1_490_944],
      [2_798_933, 4_194_304],
    ] as const) {
      fixture.tick(0, written);
      expect(fixture.files(), `${written} written`).toMatchObject({ draft: filled });
    }
    fixture.tick(0, 2_798_934);
    expect(fixture.files()).toEqual({ "0000000005.seg": BYTES, "0000000006.seg": BYTES });
    expect(fixture.allocator.bytes).toBe(2 * BYTES);
    expect(fixture.allocator.take()).toEqual(segment(5));
    fixture.disk.run();
    expect(fixture.files(), "nothing has been written to the new active segment").toMatchObject({
      draft: 0,
    });
    fixture.tick(0, 0, true);
    expect(fixture.allocator.ready, "an idle WAL fills the draft at full speed").toBe(2);
    expect([1, 2, 3].map(() => fixture.allocator.take()?.id)).toEqual([6, 7, undefined]);
  });
});

describe("recycling", () => {
  test("a reclaimed segment gets the next id, or is deleted if there are enough spares", () => {
    const fixture = new Fixture([segment(3), segment(4)], [segment(1), segment(2)]);
    fixture.allocator.recycle(segment(1));
    fixture.allocator.recycle(segment(2));
    const synced: string[] = [];
    fixture.disk.fault = (request, path) => {
      if (request === "syncDirectory") synced.push(path);
      return undefined;
    };
    fixture.disk.run();
    expect(fixture.files()).toEqual({ "0000000005.seg": BYTES });
    expect(synced).toEqual(["wal", "wal"]);
    expect(fixture.allocated).toEqual([]);
  });

  test("a reclaimed segment of a different size is deleted", () => {
    const fixture = new Fixture([segment(3), segment(4)], [short]);
    fixture.allocator.recycle(short);
    fixture.disk.run();
    expect(fixture.files()).toEqual({});
  });

  test("recycling a segment takes priority over preallocating a new segment, and the preallocation keeps its progress", () => {
    const fixture = new Fixture([], [segment(1)]);
    fixture.allocator.work();
    for (let request = 0; request < 4; request++) fixture.disk.step();
    fixture.allocator.recycle(segment(1));
    fixture.disk.run();
    expect(fixture.files()["0000000005.seg"]).toBe(BYTES);
    const { draft = 0 } = fixture.files();
    expect(draft).toBeGreaterThan(0);
    expect(fixture.allocator.ready).toBe(1);
    fixture.tick(0, 0, true);
    expect(fixture.allocated.reduce((sum, bytes) => sum + bytes, 0)).toBeLessThanOrEqual(BYTES);
  });
});

describe("allocation on a full disk", () => {
  test("a full disk is reported once, the partly filled file is deleted, and allocation is retried later", () => {
    const fixture = new Fixture();
    const { disk, allocator } = fixture;
    disk.spaceBytes = BYTES - 1;
    fixture.work();
    expect(fixture.files()).toEqual({});
    expect([allocator.full, fixture.noSpace, disk.spaceBytes]).toEqual([true, 1, BYTES - 1]);
    const requests: string[] = [];
    disk.fault = (request) => {
      requests.push(request);
      return undefined;
    };
    fixture.tick(999);
    expect(requests).toEqual([]);
    fixture.tick(1_000);
    expect(requests).toEqual(["freeBytes"]);
    disk.fault = undefined;
    disk.spaceBytes = BYTES;
    fixture.tick(1_999);
    expect(allocator.ready).toBe(0);
    fixture.tick(2_000);
    expect([allocator.ready, allocator.full]).toEqual([1, true]);
    disk.spaceBytes = 2 * BYTES - 1;
    fixture.tick(3_000);
    expect(allocator.ready, "space is left for other files").toBe(1);
    disk.spaceBytes = 2 * BYTES;
    fixture.tick(4_000);
    expect([allocator.ready, allocator.full, fixture.noSpace]).toEqual([2, false, 1]);
    disk.spaceBytes = 0;
    allocator.take();
    fixture.tick(5_000, 0, true);
    expect([allocator.full, fixture.noSpace]).toEqual([true, 2]);
  });

  test("a new segment does not use the space that the released reserve file needs", () => {
    const fixture = new Fixture();
    const { disk, allocator } = fixture;
    fixture.reserveDeficitBytes = 1_000;
    disk.spaceBytes = BYTES + 999;
    fixture.work();
    expect([fixture.files(), allocator.full]).toEqual([{}, true]);
    fixture.allocated.length = 0;
    fixture.tick(1_000);
    expect(fixture.allocated).toEqual([]);
    disk.spaceBytes += 1;
    fixture.tick(2_000);
    expect([allocator.ready, disk.spaceBytes]).toEqual([1, 1_000]);
  });

  test.each(["open", "close", "rename"] as const)(
    "no-space from %s marks the disk as full without failing the WAL",
    (request) => {
      const fixture = new Fixture();
      fixture.injectFault(request, "no-space");
      fixture.work();
      expect([fixture.allocator.full, fixture.failures]).toEqual([true, []]);
      expect(fixture.files()).toEqual({});
      fixture.disk.fault = undefined;
      fixture.tick(1_000);
      expect(fixture.allocator.ready).toBe(2);
    },
  );

  test("after a full disk, a preallocation that recycling interrupted is resumed", () => {
    const fixture = new Fixture([], [segment(1)]);
    const { disk, allocator } = fixture;
    disk.spaceBytes = 0;
    fixture.work();
    disk.spaceBytes = 9 * BYTES;
    allocator.tick(1_000, { writtenBytes: 0, isQuiet: false });
    for (let step = 0; step < 6; step++) disk.step();
    expect(fixture.open()).toEqual(["wal/draft"]);
    allocator.recycle(segment(1));
    disk.run();
    fixture.tick(2_000);
    expect([allocator.ready, allocator.full, fixture.open()]).toEqual([2, false, []]);
    expect(Object.keys(fixture.files()).length).toBe(2);
  });

  test("a reclaimed segment is deleted if there is no space to rename it", () => {
    const fixture = new Fixture([segment(3), segment(4)], [segment(1)]);
    fixture.allocator.recycle(segment(1));
    fixture.injectFault("rename", "no-space");
    fixture.disk.run();
    expect([fixture.files(), fixture.failures]).toEqual([{}, []]);
  });

  test("allocation is attempted if the free space cannot be queried", () => {
    const fixture = new Fixture();
    fixture.disk.spaceBytes = 0;
    fixture.work();
    fixture.disk.spaceBytes = BYTES;
    fixture.injectFault("freeBytes");
    fixture.tick(1_000);
    expect(fixture.allocator.ready).toBe(1);
  });
});

describe("I/O errors during allocation", () => {
  test.each([
    ["remove", "wal/draft"],
    ["open", "wal/draft"],
    ["allocate", "wal/draft"],
    ["close", "wal/draft"],
    ["rename", "wal/draft"],
    ["syncDirectory", "wal/0000000005.seg"],
  ] as const)("a failed %s is reported once and stops the allocator", (request, what) => {
    const fixture = new Fixture();
    fixture.injectFault(request);
    fixture.work();
    expect(fixture.failures).toEqual([`${what}: no ${request}`]);
    expect(fixture.allocator.working).toBe(false);
    expect(fixture.open()).toEqual([]);
    fixture.allocator.tick(10_000, { writtenBytes: BYTES, isQuiet: true });
    expect(fixture.disk.pending).toBe(0);
  });

  test.each(["remove", "syncDirectory"] as const)(
    "a failed %s while deleting a reclaimed segment is reported and closes the draft",
    (request) => {
      const fixture = new Fixture([segment(4)], [segment(1)]);
      fixture.work();
      expect(fixture.open()).toEqual(["wal/draft"]);
      fixture.allocator.recycle(short);
      fixture.injectFault(request);
      fixture.disk.run();
      expect(fixture.failures).toEqual([`wal/0000000001.seg: no ${request}`]);
      expect(fixture.open()).toEqual([]);
    },
  );

  test("a failure to delete the draft on a full disk is reported", () => {
    const fixture = new Fixture();
    fixture.disk.fault = (request) => {
      if (request !== "allocate") return undefined;
      fixture.injectFault("remove");
      return { code: "no-space", message: "full" };
    };
    fixture.work();
    expect(fixture.failures).toEqual(["wal/draft: no remove"]);
  });
});

describe("stopping the allocator", () => {
  test("stop deletes the partly filled file if another segment is ready", () => {
    for (const steps of [0, 2, 5, 100]) {
      const fixture = new Fixture([segment(4)]);
      fixture.allocator.tick(0, { writtenBytes: 1_000_000, isQuiet: false });
      for (let step = 0; step < steps; step++) fixture.disk.step();
      fixture.allocator.stop();
      expect(fixture.allocator.working, `after ${steps} requests`).toBe(true);
      fixture.disk.run();
      expect(fixture.allocator.working).toBe(false);
      expect(fixture.files(), `after ${steps} requests`).toEqual({});
      expect(fixture.open()).toEqual([]);
    }
  });

  test("stop completes one segment if none is ready, and no more", () => {
    const fixture = new Fixture();
    fixture.allocator.work();
    fixture.allocator.stop();
    fixture.disk.run();
    expect(fixture.files()).toEqual({ "0000000005.seg": BYTES });
    expect(must(fixture.allocator.take(), "a segment").id).toBe(5);
    expect(fixture.disk.pending).toBe(0);
  });

  test("stop finishes the running task and closes every file", () => {
    const fixture = new Fixture([segment(4)], [segment(1)]);
    fixture.work();
    fixture.allocator.recycle(segment(1));
    fixture.openWhenIdle = [];
    fixture.allocator.stop();
    fixture.disk.run();
    expect(fixture.openWhenIdle).toEqual([0]);
    expect(fixture.files()).toEqual({ "0000000005.seg": BYTES });
  });

  test("a failure to close or delete the draft during stop is reported", () => {
    for (const request of ["close", "remove"] as const) {
      const fixture = new Fixture([segment(4)]);
      fixture.work();
      fixture.injectFault(request);
      fixture.allocator.stop();
      fixture.disk.run();
      expect(fixture.failures).toEqual([`wal/draft: no ${request}`]);
    }
  });
});

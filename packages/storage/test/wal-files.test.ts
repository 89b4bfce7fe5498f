/** Tests the cache of segment file handles and in-place rewrites, including disk failures. */
import { describe, expect, test } from "vitest";
import { MemoryDisk } from "../src/testing/memory-disk.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { walConfig } from "../src/wal/config.ts";
import { rewrite, SegmentFiles } from "../src/wal/segment-files.ts";
import { segmentPath } from "../src/wal/segments.ts";
import type { SegmentId } from "../src/wal/types.ts";

const IO = { code: "io", message: "I/O error" } as const;

/** Five segment files, each filled with its own id. */
class Fixture {
  readonly disk = new MemoryDisk();
  readonly files: SegmentFiles;
  readonly open: () => readonly string[];
  readonly results: (number | string)[] = [];

  constructor(openFilesMax: number) {
    this.disk.makeDirectory("wal", () => undefined);
    for (let id = 1; id <= 5; id++) {
      const contents = [new Uint8Array(9).fill(id)];
      this.disk.open(segmentPath("wal", id as SegmentId), { mode: "create" }, (opened) => {
        if (opened.ok) this.disk.write(opened.value, 0, contents, () => undefined);
      });
    }
    this.disk.run();
    this.open = openFilesOf(this.disk);
    this.files = new SegmentFiles(this.disk, walConfig({ openFilesMax }));
  }

  /** The ids of the segments whose files are open. */
  get openIds(): number[] {
    return this.open().map((path) => Number(path.slice(4, 14)));
  }

  read(...ids: readonly number[]): void {
    for (const id of ids) {
      this.files.read({ segment: id as SegmentId, position: 3, length: 2 }, (read) => {
        this.results.push(read.ok ? (read.value[1] ?? "too short") : read.error.message);
      });
    }
  }
}

describe("SegmentFiles", () => {
  test("the least recently used segment file is closed at the limit", () => {
    const fixture = new Fixture(3);
    for (const id of [1, 2, 3, 1, 4]) {
      fixture.read(id);
      fixture.disk.run();
    }
    expect(fixture.results).toEqual([1, 2, 3, 1, 4]);
    expect(fixture.openIds).toEqual([1, 3, 4]);
  });

  test("an idle segment file is closed before the next one is opened", () => {
    const fixture = new Fixture(1);
    fixture.read(1);
    fixture.disk.run();
    expect(fixture.openIds).toEqual([1]);
    fixture.read(2);
    expect(fixture.openIds).toEqual([]);
  });

  test("the limit on open files is exceeded only while the files are in use", () => {
    const fixture = new Fixture(2);
    fixture.read(1, 2, 3, 4, 5, 3);
    fixture.disk.run();
    expect(fixture.results.toSorted()).toEqual([1, 2, 3, 3, 4, 5]);
    expect(fixture.openIds).toHaveLength(2);
  });

  test("concurrent reads of a segment open its file once", () => {
    const fixture = new Fixture(2);
    const opened: string[] = [];
    fixture.disk.fault = (request, path) => {
      if (request === "open") opened.push(path);
      return undefined;
    };
    fixture.read(2, 2, 2);
    fixture.disk.run();
    expect([fixture.results, opened]).toEqual([[2, 2, 2], ["wal/0000000002.seg"]]);
  });

  test.each(["open", "read"])(
    "a failed %s is reported to every reader, and a later read succeeds",
    (failing) => {
      const fixture = new Fixture(2);
      fixture.disk.fault = (request) => (request === failing ? IO : undefined);
      fixture.read(2, 2);
      fixture.disk.run();
      fixture.disk.fault = undefined;
      fixture.read(2);
      fixture.disk.run();
      expect(fixture.results).toEqual(["I/O error", "I/O error", 2]);
      fixture.files.forget(2 as SegmentId);
      expect(fixture.openIds).toEqual([]);
    },
  );

  test("forget closes one segment file and close closes all", () => {
    const fixture = new Fixture(5);
    fixture.read(1, 2, 3);
    fixture.disk.run();
    fixture.files.forget(2 as SegmentId);
    fixture.files.forget(4 as SegmentId);
    expect(fixture.openIds).toEqual([1, 3]);
    fixture.files.close();
    expect(fixture.openIds).toEqual([]);
  });
});

describe("rewrite", () => {
  const path = "wal/0000000003.seg";

  test("rewrite overwrites the bytes in place and fsyncs before it completes", () => {
    const { disk, open } = new Fixture(1);
    const requests: string[] = [];
    disk.fault = (request) => {
      requests.push(request);
      return undefined;
    };
    rewrite(disk, { path, position: 4, bytes: Uint8Array.of(7, 8) }, (error) => {
      requests.push(error === undefined ? "done" : error.message);
    });
    disk.run();
    expect(requests).toEqual(["open", "write", "sync", "close", "done"]);
    expect([...disk.contents(path)]).toEqual([3, 3, 3, 3, 7, 8, 3, 3, 3]);
    expect(open()).toEqual([]);
  });

  test.each(["open", "write", "sync"])(
    "rewrite reports a failed %s and leaves no file open",
    (failing) => {
      const { disk, open } = new Fixture(1);
      const errors: unknown[] = [];
      disk.fault = (request) => (request === failing ? IO : undefined);
      rewrite(disk, { path, position: 4, bytes: Uint8Array.of(7) }, (error) => errors.push(error));
      disk.run();
      expect(errors).toEqual([IO]);
      expect(open()).toEqual([]);
    },
  );
});

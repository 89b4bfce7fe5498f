/**
 * Tests page files, the data files of a checkpoint: their size limit, when they are fsynced, and the order in which
 * their records (units) are read.
 */
import { crc32 } from "node:zlib";
import { assert, type Crc32, groupId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { Generation } from "../src/checkpoint/generation.ts";
import { loadUnits } from "../src/checkpoint/load-generation.ts";
import { PageWriter } from "../src/checkpoint/page-writer.ts";
import { type StreamedUnit, UnitStream } from "../src/checkpoint/unit-stream.ts";
import { UnitTable } from "../src/checkpoint/unit-table.ts";
import type { StepDone } from "../src/io/files.ts";
import type { StoreFailure } from "../src/io/store-result.ts";
import { MemoryDisk } from "../src/testing/memory-disk.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { resultOf } from "./snapshot-fixture.ts";

const MIB = 1024 * 1024;
const FILE_HEADER = 16;
const RECORD_HEADER = 17;
const ZEROES = new Uint8Array(64 * MIB);

/** A directory of page files that records its disk requests. */
class Pages {
  readonly disk = new MemoryDisk();
  readonly generation = new Generation({ group: groupId(3), number: 1 });
  readonly requests: string[] = [];
  readonly writer: PageWriter;

  constructor(crc: Crc32 = crc32) {
    const { disk, generation } = this;
    const { folder, group } = generation;
    disk.makeDirectory(folder, () => undefined);
    disk.run();
    disk.fault = (request, path) => {
      this.requests.push(`${request} ${path.slice(-1)}`);
      return undefined;
    };
    const reserve = { release: (done: (freed: boolean) => void) => done(false) };
    const nextNumber = () => generation.takePageNumber();
    this.writer = new PageWriter({ disk, crc32: crc, reserve, folder, group, nextNumber });
  }

  do(step: (done: StepDone) => void): void {
    const failures: (StoreFailure | undefined)[] = [];
    step((failure) => failures.push(failure));
    this.disk.run();
    expect(failures).toEqual([undefined]);
  }

  /** Writes units whose records have these lengths, one at a time. */
  write(lengths: readonly number[]): void {
    for (const length of lengths) {
      this.writer.add("machine", { key: 1, bytes: ZEROES.subarray(0, length - RECORD_HEADER) });
      this.do((done) => this.writer.flush(done));
    }
  }

  /** Writes one page file whose unit records are 100 bytes each. */
  fill(table: UnitTable, keys: readonly number[]): void {
    for (const key of keys) {
      const bytes = new Uint8Array(100 - RECORD_HEADER).fill(key);
      table.set(key, this.writer.add("machine", { key, bytes }));
    }
    this.do((done) => this.writer.finish(done));
  }
}

/** Creates page files on a disk that discards writes, so that large files use no memory. */
function discardingPages(): Pages {
  const pages = new Pages(() => 7);
  const { disk, requests } = pages;
  disk.write = (_file, _position, _chunks, done) => {
    requests.push("write");
    done({ ok: true, value: undefined });
  };
  return pages;
}

describe("PageWriter", () => {
  test("a page file is closed once it reaches 256 MiB", () => {
    const pages = discardingPages();
    const quarter = 64 * MIB;
    pages.write([quarter - FILE_HEADER, quarter, quarter, quarter - 1]);
    expect(pages.writer.files()).toEqual([]);
    pages.write([RECORD_HEADER]);
    expect(pages.writer.files()).toEqual([{ number: 1, bytes: 256 * MIB + RECORD_HEADER - 1 }]);
    pages.write([100]);
    pages.do((done) => pages.writer.finish(done));
    expect(pages.writer.files()[1]).toEqual({ number: 2, bytes: 100 + FILE_HEADER });

    const exact = discardingPages();
    exact.write([quarter - FILE_HEADER, quarter, quarter, quarter]);
    expect(exact.writer.files()).toEqual([{ number: 1, bytes: 256 * MIB }]);
  });

  test("a page file is fsynced after every 4 MiB", () => {
    const pages = discardingPages();
    pages.write([2 * MIB - FILE_HEADER, MIB, MIB, 100, 4 * MIB - 101, 100]);
    pages.do((done) => pages.writer.finish(done));
    const order = pages.requests.filter((request) => /^(write|sync) ?\d?$/.test(request));
    const [write, sync] = ["write", "sync 1"];
    expect(order).toEqual([write, write, write, sync, write, write, write, sync, sync]);
  });
});

describe("reading units from page files", () => {
  /** Returns the keys of the units in each batch. */
  function readBy(pages: Pages, table: UnitTable, bytesMax: number): number[][] {
    const { disk } = pages;
    const { folder, group } = pages.generation;
    const stream = UnitStream.of({ disk, crc32, folder, group }, [{ kind: "machine", table }]);
    const batches: number[][] = [];
    for (;;) {
      const read = resultOf<readonly StreamedUnit[]>(disk, (done) => stream.next(bytesMax, done));
      assert(read.ok, "units are read");
      if (read.value.length === 0) return batches;
      batches.push(read.value.map(({ key }) => key));
    }
  }

  test("units are read newest file first, in batches of at most bytesMax", () => {
    const pages = new Pages();
    const table = new UnitTable();
    pages.fill(table, [15, 11, 14, 12, 13, 16]);
    pages.fill(table, [22, 21]);
    table.delete(11);
    expect(readBy(pages, table, 299)).toEqual([[22, 21], [15], [14, 12], [13, 16]]);
    pages.requests.length = 0;
    expect(readBy(pages, table, 300)).toEqual([
      [22, 21],
      [15, 14],
      [12, 13, 16],
    ]);
    expect(pages.requests, "each file is opened once").toEqual([
      ...["open 2", "read 2", "read 2", "close 2"],
      ...["open 1", "read 1", "read 1", "read 1", "close 1"],
    ]);
    expect(readBy(pages, table, 1).flat(), "a batch has at least one unit").toEqual([
      22, 21, 15, 14, 12, 13, 16,
    ]);
  });

  test("loadUnits reads in bulk and stops when the callback rejects a unit", () => {
    const pages = new Pages();
    const table = new UnitTable();
    pages.fill(
      table,
      Array.from({ length: 500 }, (_, at) => at),
    );
    const { disk, generation } = pages;
    const open = openFilesOf(disk);
    const load = (failing: number): unknown[] => {
      pages.requests.length = 0;
      const results: unknown[] = [];
      const from = { generation, kind: "machine", table } as const;
      const take = ({ key }: { readonly key: number }) => (key === failing ? "is odd" : undefined);
      loadUnits({ disk, crc32 }, from, take, (failure) => results.push(failure));
      disk.run();
      expect(pages.requests).toEqual(["open 1", "read 1", "read 1", "close 1"]);
      expect(open()).toEqual([]);
      return results;
    };
    expect(load(-1)).toEqual([undefined]);
    expect(load(3)).toMatchObject([{ code: "damaged", message: expect.stringContaining("odd") }]);
  });
});

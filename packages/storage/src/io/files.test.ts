/** Tests atomic file writes, `FileAppender`, and file names and paths. */
import { describe, expect, test } from "vitest";
import { type DiskRequest, MemoryDisk } from "../testing/memory-disk.ts";
import { assertDiskPath } from "./disk.ts";
import { numberedName, numberInName } from "./file-header.ts";
import { FileAppender, folderOf, readFileRange, readWholeFile, writeWholeFile } from "./files.ts";
import type { StoreFailure, StoreResult } from "./store-result.ts";

const IO_ERROR = { code: "io", message: "I/O error" } as const;

/** Runs a request to completion and returns its only result. */
function resultOf<T>(disk: MemoryDisk, request: (done: (response: T) => void) => void): T {
  const results: T[] = [];
  request((response) => results.push(response));
  disk.run();
  const [response] = results;
  expect(results.length).toBe(1);
  return response as T;
}

function write(disk: MemoryDisk, path: string, bytes: Uint8Array): StoreFailure | undefined {
  return resultOf(disk, (done) => writeWholeFile(disk, { path, bytes }, done));
}

function read(disk: MemoryDisk, path: string): StoreResult<Uint8Array | undefined> {
  return resultOf(disk, (done) => readWholeFile(disk, path, done));
}

/** Creates a disk that records its requests and counts its open files. */
function recordingDisk(): { disk: MemoryDisk; requests: string[]; open: () => number } {
  const disk = new MemoryDisk();
  disk.makeDirectory("a", () => undefined);
  disk.run();
  const requests: string[] = [];
  disk.fault = (request, path) => {
    requests.push(`${request} ${path}`);
    return undefined;
  };
  const count = (request: DiskRequest): number =>
    requests.filter((each) => each.startsWith(`${request} `)).length;
  return { disk, requests, open: () => count("open") - count("close") };
}

describe("whole-file reads and writes", () => {
  test("writeWholeFile fsyncs the file before the rename and the directory before it completes", () => {
    const { disk, requests } = recordingDisk();
    expect(write(disk, "a/b", Uint8Array.of(1, 2))).toBeUndefined();
    expect(requests).toEqual([
      "remove a/b.tmp",
      "open a/b.tmp",
      "write a/b.tmp",
      "sync a/b.tmp",
      "close a/b.tmp",
      "rename a/b.tmp",
      "syncDirectory a",
    ]);
    expect(write(disk, "a/b", Uint8Array.of(3))).toBeUndefined();
    expect(read(disk, "a/b")).toEqual({ ok: true, value: Uint8Array.of(3) });
  });

  test("a failed writeWholeFile keeps the old contents and removes the temporary file", () => {
    for (const failing of ["remove", "open", "write", "sync", "rename"]) {
      const { disk } = recordingDisk();
      write(disk, "a/b", Uint8Array.of(1));
      disk.fault = (request) => (request === failing ? IO_ERROR : undefined);
      expect(write(disk, "a/b", Uint8Array.of(2))).toMatchObject({ code: "io" });
      disk.fault = undefined;
      expect(read(disk, "a/b")).toEqual({ ok: true, value: Uint8Array.of(1) });
      if (failing !== "remove")
        expect(read(disk, "a/b.tmp")).toEqual({ ok: true, value: undefined });
    }
    const { disk } = recordingDisk();
    disk.fault = (request) => (request === "syncDirectory" ? IO_ERROR : undefined);
    expect(write(disk, "a/b", Uint8Array.of(2))).toMatchObject({ code: "io" });
  });

  test("readWholeFile returns all bytes and closes the file, or undefined for a missing file", () => {
    const { disk, open } = recordingDisk();
    expect(read(disk, "a/b")).toEqual({ ok: true, value: undefined });
    for (const bytes of [new Uint8Array(0), new Uint8Array(5_000).fill(3)]) {
      write(disk, "a/b", bytes);
      expect(read(disk, "a/b")).toEqual({ ok: true, value: bytes });
    }
    // The first open found no file.
    expect(open()).toBe(1);
    for (const failing of ["open", "size", "read"]) {
      disk.fault = (request) => (request === failing ? IO_ERROR : undefined);
      expect(read(disk, "a/b")).toMatchObject({ ok: false, failure: { code: "io" } });
    }
  });

  test("readFileRange returns exactly the range, and reports a short file as corrupt", () => {
    const { disk, open } = recordingDisk();
    write(disk, "a/b", Uint8Array.of(1, 2, 3, 4));
    const range = (path: string, position: number, length: number): StoreResult<Uint8Array> =>
      resultOf(disk, (done) => readFileRange(disk, { path, position, length }, done));
    expect(range("a/b", 1, 2)).toEqual({ ok: true, value: Uint8Array.of(2, 3) });
    expect(range("a/b", 1, 3)).toEqual({ ok: true, value: Uint8Array.of(2, 3, 4) });
    expect(range("a/b", 1, 0)).toEqual({ ok: true, value: new Uint8Array(0) });
    expect(range("a/b", 1, 4)).toMatchObject({
      failure: { code: "damaged", message: "a/b: is truncated: it ends at offset 4" },
    });
    expect(open()).toBe(0);
    expect(range("a/c", 1, 4)).toMatchObject({ failure: { code: "damaged" } });
    disk.fault = () => IO_ERROR;
    expect(range("a/b", 1, 2)).toMatchObject({ failure: { code: "io" } });
  });
});

describe("FileAppender", () => {
  test("FileAppender throws on a second concurrent request", () => {
    const { disk } = recordingDisk();
    const file = new FileAppender(disk, "a/b");
    const requests = [
      (done: () => void) => file.create(done),
      (done: () => void) => file.write([Uint8Array.of(1)], done),
      (done: () => void) => file.sync(done),
    ];
    for (const request of requests) {
      const isBusyAtTheEnd = resultOf<boolean>(disk, (done) => {
        request(() => done(file.busy));
        expect(file.busy).toBe(true);
        expect(() => file.sync(() => undefined)).toThrow("one request at a time");
      });
      expect(isBusyAtTheEnd).toBe(false);
    }
  });

  test('closing a FileAppender waits for the request in flight and fails it with the code "closed"', () => {
    for (const request of ["create", "write", "sync"] as const) {
      const { disk, open } = recordingDisk();
      const file = new FileAppender(disk, "a/b");
      if (request !== "create") resultOf(disk, (done) => file.create(done));
      const events: unknown[] = [];
      const done = (failure: StoreFailure | undefined): number => events.push(failure?.code);
      if (request === "write") file.write([Uint8Array.of(1)], done);
      else file[request](done);
      file.close(() => events.push("is closed"));
      expect(events).toEqual([]);
      disk.run();
      expect([events, open(), file.busy]).toEqual([["closed", "is closed"], 0, false]);
    }
  });

  test("a write on a full disk releases the reserve and is retried once", () => {
    const { disk } = recordingDisk();
    let releases = 0;
    const reserve = {
      release: (done: (freed: boolean) => void): void => {
        releases += 1;
        disk.spaceBytes += releases === 1 ? 100 : 0;
        disk.freeBytes(() => done(releases === 1));
      },
    };
    const file = new FileAppender(disk, "a/b", reserve);
    const put = (bytes: number): StoreFailure | undefined =>
      resultOf(disk, (done) => file.write([new Uint8Array(bytes).fill(1), Uint8Array.of(2)], done));
    expect(resultOf(disk, (done) => file.create(done))).toBeUndefined();
    disk.spaceBytes = 10;
    expect([put(4), file.length, releases]).toEqual([undefined, 5, 0]);
    expect([put(50), file.length, releases]).toEqual([undefined, 56, 1]);
    expect(disk.contents("a/b").filter((byte) => byte === 2).length).toBe(2);
    let writes = 0;
    disk.fault = (request) => {
      if (request === "write") writes += 1;
      expect(file.busy).toBe(true);
      return undefined;
    };
    expect(put(500)).toMatchObject({ code: "no-space" });
    expect(writes).toBe(1);
    expect([releases, file.busy]).toEqual([2, false]);
    disk.fault = (request) => (request === "write" ? IO_ERROR : undefined);
    expect(put(1)).toMatchObject({ code: "io" });
    expect(releases).toBe(2);
    disk.fault = undefined;
    resultOf(disk, (done) => file.discard(() => done(undefined)));
    expect(read(disk, "a/b")).toEqual({ ok: true, value: undefined });
  });

  test("creating a file on a full disk releases the reserve and is retried", () => {
    const { disk } = recordingDisk();
    let [isFull, opens] = [true, 0];
    disk.fault = (request) => {
      if (request !== "open") return undefined;
      opens += 1;
      return isFull ? { code: "no-space", message: "full" } : undefined;
    };
    const create = (isEnough: boolean): StoreFailure | undefined => {
      const release = (done: (freed: boolean) => void): void => {
        isFull = !isEnough;
        done(isEnough);
      };
      const file = new FileAppender(disk, "a/b", { release });
      return resultOf(disk, (done) => file.create(done));
    };
    expect([create(false), opens]).toMatchObject([{ code: "no-space" }, 1]);
    expect([create(true), opens]).toEqual([undefined, 3]);
  });
});

describe("file names and paths", () => {
  test("numbered file names are zero-padded and round-trip up to 32 bits", () => {
    for (const number of [1, 99_999_999, 4_294_967_295])
      expect(numberInName("pages", numberedName("pages", number))).toBe(number);
    expect(numberedName("gen", 7)).toBe("gen-00000007");
    for (const name of ["pages-7", "bodies-00000007", "pages-00000007.tmp", "pages-0000000x", ""])
      expect(numberInName("pages", name)).toBeUndefined();
  });

  test("folderOf returns the parent, and paths that escape the data directory throw", () => {
    expect(["a/b/c", "a", "a/b"].map(folderOf)).toEqual(["a/b", "", "a"]);
    for (const path of ["a", "a/b-1.tmp", "a/..b"])
      expect(() => assertDiskPath(path, "file")).not.toThrow();
    expect(() => assertDiskPath("", "directory")).not.toThrow();
    for (const path of ["", "/a", "a//b", "a/", ".", "a/..", "../a", "a\\b", "a\0b"])
      expect(() => assertDiskPath(path, "file")).toThrow();
  });
});

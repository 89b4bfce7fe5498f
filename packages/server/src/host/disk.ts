/**
 * The `Disk` port implemented with `node:fs`. It uses only callbacks, so no promise adds latency between a write and
 * its completion.
 *
 * Requests run on libuv's thread pool. Requests on files opened as `urgent` (the write-ahead log) start immediately.
 * All others share a subset of the threads, so a WAL fsync never waits for a thread, however much is being read,
 * checkpointed or preallocated. Bursts of short reads bypass the pool: see read-batcher.ts.
 */
import fs from "node:fs";
import path from "node:path";
import { assert } from "@kqueuey/base";
import {
  assertDiskPath,
  type ByteRange,
  type DirectoryEntry,
  type Disk,
  type DiskDone,
  type DiskError,
  type DiskResult,
  type FileHandle,
  type OpenOptions,
} from "@kqueuey/storage";
import { SpareDescriptors } from "./descriptors.ts";
import { syncFolder } from "./folder-sync.ts";
import { FreeSpace } from "./free-space.ts";
import { BATCHED_READ_BYTES_MAX, ReadBatcher } from "./read-batcher.ts";
import { threadPoolSize } from "./thread-pool.ts";

/**
 * `allocate` writes and syncs zeroes in steps of this size, because one large sync would delay other writes. One large
 * write would delay them too: a kernel without preemption copies it without interruption (4 MiB were measured to occupy
 * a core for 7 ms).
 */
const FILL_BYTES = 512 * 1024;
/** The step while no WAL file is open, so that there are no writes to delay. A new node waits for its first segment. */
const FILL_BYTES_MAX = 4 * 1024 * 1024;
const FILL_CHUNK = new Uint8Array(256 * 1024);
/** Windows has no O_DSYNC, so each write to a `dsync` file is followed by an fsync there. */
const HAS_DSYNC = fs.constants.O_DSYNC !== undefined;
/** Windows refuses to rename a file that another program has open, as a virus scanner briefly does with new files. */
const RENAME_RETRIES = process.platform === "win32" ? 100 : 0;
const RENAME_RETRY_MS = 50;

interface OpenFile {
  readonly fd: number;
  readonly path: string;
  readonly options: OpenOptions;
  /** In-flight requests. A close waits for them, because the descriptor could otherwise be reused for another file. */
  requests: number;
  closing: (() => void) | undefined;
}

/** The real disk of one data directory. */
export class NodeDisk implements Disk {
  readonly #root: string;
  readonly #open = new Map<FileHandle, OpenFile>();
  readonly #semaphore: Semaphore;
  /** Fills take long, so they leave one of the background slots to other requests. */
  readonly #fills: Semaphore;
  readonly #batcher = new ReadBatcher();
  readonly #freeSpace: FreeSpace;
  readonly #spare: SpareDescriptors;
  readonly #onLogSync: (ms: number) => void;
  #handles = 0;
  /** The bytes written to the WAL since the last step of a fill began. */
  #loggedBytes = 0;
  /** A buffer that the next read uses if it has the right length. */
  #recycled: Uint8Array | undefined;

  /**
   * `root` is the data directory, which must exist. `backgroundMax` limits the concurrent requests that are not for the
   * WAL. `spare` supplies descriptors when the process has run out. `onLogSync` receives the time that each WAL write
   * took to become durable.
   */
  constructor(
    root: string,
    backgroundMax: number = Math.max(1, threadPoolSize() - 2),
    spare: SpareDescriptors = new SpareDescriptors(() => undefined, 0),
    onLogSync: (ms: number) => void = () => undefined,
  ) {
    this.#onLogSync = onLogSync;
    this.#spare = spare;
    this.#root = path.resolve(root);
    this.#freeSpace = new FreeSpace(this.#root);
    this.#semaphore = new Semaphore(backgroundMax);
    this.#fills = new Semaphore(Math.max(1, backgroundMax - 1));
  }

  open(name: string, options: OpenOptions, done: DiskDone<FileHandle>): void {
    const full = this.#file(name);
    this.#background(done, (complete) => {
      const open = (opened: (error: NodeJS.ErrnoException | null, fd: number) => void): void =>
        fs.open(full, flagsOf(options), 0o640, opened);
      this.#spare.open(open, (error, fd) => {
        if (error !== null) {
          complete(failure(error));
          return;
        }
        this.#handles += 1;
        const handle = this.#handles as FileHandle;
        this.#open.set(handle, { fd, path: name, options, requests: 0, closing: undefined });
        complete({ ok: true, value: handle });
      });
    });
  }

  close(handle: FileHandle, done: DiskDone<undefined>): void {
    const file = this.#openFile(handle);
    this.#open.delete(handle);
    const close = (): void => {
      this.#background(done, (complete) => fs.close(file.fd, completeVoid(complete)));
    };
    if (file.requests === 0) close();
    else file.closing = close;
  }

  allocate(handle: FileHandle, range: ByteRange, done: DiskDone<undefined>): void {
    const file = this.#writableFile(handle);
    assert(range.from >= 0 && range.from <= range.to, "invalid byte range");
    const hasLog = [...this.#open.values()].some(({ options }) => options.urgent === true);
    const fill = { ...range, nextStepBytes: hasLog ? this.#nextFillBytes : () => FILL_BYTES_MAX };
    const finished = this.#track(file, done);
    this.#fills.enter((leave) => {
      this.#onFile<undefined>(
        file,
        (result) => {
          leave();
          finished(result);
        },
        (complete) => fillWithZeroes(file.fd, fill, complete),
      );
    });
  }

  /**
   * A step takes two event-loop iterations, in which a busy node can write several MiB to its WAL. The steps must then
   * grow, or the WAL would overtake the fill, and all writes would wait for the rest of a segment.
   */
  readonly #nextFillBytes = (): number => {
    const steps = Math.max(1, Math.ceil((2 * this.#loggedBytes) / FILL_BYTES));
    this.#loggedBytes = 0;
    return Math.min(FILL_BYTES_MAX, steps * FILL_BYTES);
  };

  write(
    handle: FileHandle,
    position: number,
    chunks: readonly Uint8Array[],
    done: DiskDone<undefined>,
  ): void {
    const file = this.#writableFile(handle);
    assert(position >= 0, "the write position must not be negative");
    if (file.options.urgent === true) for (const { length } of chunks) this.#loggedBytes += length;
    const timed = file.options.dsync === true ? this.#timed(file, done) : done;
    this.#onFile(file, timed, (complete) => {
      const needsSync = !HAS_DSYNC && file.options.dsync === true;
      writeAll(file.fd, { position, chunks }, needsSync ? thenSync(file.fd, complete) : complete);
    });
  }

  sync(handle: FileHandle, done: DiskDone<undefined>): void {
    const file = this.#openFile(handle);
    const timed = file.options.dsync === true ? done : this.#timed(file, done);
    this.#onFile(file, timed, (complete) => fs.fdatasync(file.fd, completeVoid(complete)));
  }

  #timed(file: OpenFile, done: DiskDone<undefined>): DiskDone<undefined> {
    if (file.options.urgent !== true) return done;
    const beganMs = performance.now();
    return (result) => {
      this.#onLogSync(performance.now() - beganMs);
      done(result);
    };
  }

  read(handle: FileHandle, position: number, length: number, done: DiskDone<Uint8Array>): void {
    const file = this.#openFile(handle);
    assert(position >= 0 && length >= 0, "the read position and length must not be negative");
    const { fd } = file;
    const run = (complete: DiskDone<Uint8Array>): void => {
      const recycled = this.#recycled;
      this.#recycled = undefined;
      const into =
        recycled?.length === length
          ? recycled
          : new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
      readAll(fd, { position, into, filled: 0 }, complete);
    };
    if (length > BATCHED_READ_BYTES_MAX || file.options.urgent === true) {
      this.#onFile(file, done, run);
      return;
    }
    const finished = this.#track(file, done);
    this.#batcher.add({
      fd,
      position,
      length,
      done: (value) => finished({ ok: true, value }),
      usePool: () => this.#background(finished, run),
    });
  }

  recycle(bytes: Uint8Array): void {
    this.#recycled = bytes;
  }

  size(handle: FileHandle, done: DiskDone<number>): void {
    const file = this.#openFile(handle);
    this.#onFile(file, done, (complete) => {
      fs.fstat(file.fd, (error, stats) => {
        complete(error === null ? { ok: true, value: stats.size } : failure(error));
      });
    });
  }

  truncate(handle: FileHandle, bytes: number, done: DiskDone<undefined>): void {
    const file = this.#writableFile(handle);
    assert(bytes >= 0, "a file length must not be negative");
    this.#onFile(file, done, (complete) => {
      fs.fstat(file.fd, (error, stats) => {
        if (error !== null) complete(failure(error));
        // Never extend the file, because that would create a hole with no disk space reserved.
        else if (stats.size <= bytes) complete(DONE);
        else fs.ftruncate(file.fd, bytes, completeVoid(complete));
      });
    });
  }

  rename(from: string, to: string, done: DiskDone<undefined>): void {
    const source = this.#file(from);
    const target = this.#file(to);
    this.#background(done, (complete) => renameFile(source, target, completeVoid(complete)));
  }

  remove(name: string, done: DiskDone<undefined>): void {
    const full = this.#file(name);
    this.#background(done, (complete) => {
      this.#spare.open<unknown>(
        (removed) => fs.rm(full, { recursive: true, force: true }, (error) => removed(error, 0)),
        completeVoid(complete),
      );
    });
  }

  makeDirectory(name: string, done: DiskDone<undefined>): void {
    const full = this.#directory(name);
    this.#background(done, (complete) => {
      makeFolder(full, completeVoid(complete));
    });
  }

  list(name: string, done: DiskDone<readonly DirectoryEntry[]>): void {
    const full = this.#directory(name);
    this.#background(done, (complete) => {
      const read = (
        done: (error: NodeJS.ErrnoException | null, found: fs.Dirent[]) => void,
      ): void => fs.readdir(full, { withFileTypes: true }, done);
      this.#spare.open(read, (error, entries) => {
        if (error === null) {
          const names = entries.filter((entry) => entry.isFile() || entry.isDirectory());
          statAll(full, { names, at: 0, found: [] }, complete);
        } else if (error.code === "ENOENT") complete({ ok: true, value: [] });
        else complete(failure(error));
      });
    });
  }

  freeBytes(done: DiskDone<number>): void {
    this.#background(done, (complete) => {
      this.#freeSpace.read((error, value) => {
        complete(error === null ? { ok: true, value } : failure(error));
      });
    });
  }

  syncDirectory(name: string, done: DiskDone<undefined>): void {
    const full = this.#directory(name);
    this.#background(done, (complete) => {
      this.#spare.open<unknown>(
        (synced) => syncFolder(full, (error) => synced(error, 0)),
        completeVoid(complete),
      );
    });
  }

  #file(name: string): string {
    assertDiskPath(name, "file");
    return path.join(this.#root, name);
  }

  #directory(name: string): string {
    assertDiskPath(name, "directory");
    return path.join(this.#root, name);
  }

  #openFile(handle: FileHandle): OpenFile {
    const file = this.#open.get(handle);
    assert(file !== undefined, "the file is not open");
    return file;
  }

  #writableFile(handle: FileHandle): OpenFile {
    const file = this.#openFile(handle);
    assert(file.options.mode !== "read", "the file is open for reading only");
    return file;
  }

  #onFile<T>(file: OpenFile, done: DiskDone<T>, run: (complete: DiskDone<T>) => void): void {
    const finished = this.#track(file, done);
    if (file.options.urgent === true) run(finished);
    else this.#background(finished, run);
  }

  /** Keeps the file open until the returned function is called. */
  #track<T>(file: OpenFile, done: DiskDone<T>): DiskDone<T> {
    file.requests += 1;
    return (result) => {
      file.requests -= 1;
      if (file.requests === 0) file.closing?.();
      done(result);
    };
  }

  #background<T>(done: DiskDone<T>, run: (complete: DiskDone<T>) => void): void {
    this.#semaphore.enter((leave) => {
      run((result) => {
        leave();
        done(result);
      });
    });
  }
}

/** A semaphore that runs a bounded number of tasks at once and queues the rest in order. */
class Semaphore {
  readonly #max: number;
  #running = 0;
  readonly #waiting: ((leave: () => void) => void)[] = [];

  constructor(max: number) {
    assert(max >= 1, "the concurrency limit must be at least 1");
    this.#max = max;
  }

  enter(task: (leave: () => void) => void): void {
    if (this.#running === this.#max) {
      this.#waiting.push(task);
      return;
    }
    this.#running += 1;
    task(() => this.#leave());
  }

  #leave(): void {
    this.#running -= 1;
    const next = this.#waiting.shift();
    if (next !== undefined) this.enter(next);
  }
}

const DONE: DiskResult<undefined> = { ok: true, value: undefined };

function flagsOf(options: OpenOptions): number {
  const { O_RDONLY, O_RDWR, O_CREAT, O_EXCL, O_DSYNC } = fs.constants;
  const dsync = options.dsync === true && HAS_DSYNC ? O_DSYNC : 0;
  switch (options.mode) {
    case "read":
      return O_RDONLY;
    case "write":
      return O_RDWR | dsync;
    case "create":
      return O_RDWR | O_CREAT | O_EXCL | dsync;
  }
}

function failure<T>(error: NodeJS.ErrnoException): DiskResult<T> {
  return { ok: false, error: { code: codeOf(error), message: error.message } };
}

/** The errno codes that the store distinguishes. All others map to `io`. */
const CODES: ReadonlyMap<string, DiskError["code"]> = new Map([
  ["ENOENT", "not-found"],
  ["EEXIST", "exists"],
  ["ENOTEMPTY", "exists"],
  ["EISDIR", "exists"],
  ["ENOTDIR", "exists"],
  ["ENOSPC", "no-space"],
  ["EDQUOT", "no-space"],
]);

function codeOf(error: NodeJS.ErrnoException): DiskError["code"] {
  return CODES.get(error.code ?? "") ?? "io";
}

function completeVoid(
  complete: DiskDone<undefined>,
): (error: NodeJS.ErrnoException | null) => void {
  return (error) => complete(error === null ? DONE : failure(error));
}

function thenSync(fd: number, complete: DiskDone<undefined>): DiskDone<undefined> {
  return (written) => (written.ok ? fs.fdatasync(fd, completeVoid(complete)) : complete(written));
}

function renameFile(from: string, to: string, done: fs.NoParamCallback, retries = 0): void {
  fs.rename(from, to, (error) => {
    const isInUse = error?.code === "EPERM" || error?.code === "EBUSY";
    if (!isInUse || retries === RENAME_RETRIES) done(error);
    else setTimeout(() => renameFile(from, to, done, retries + 1), RENAME_RETRY_MS);
  });
}

/** Writes all bytes, continuing after a short write, which can happen when the disk fills up. */
function writeAll(
  fd: number,
  what: { readonly position: number; readonly chunks: readonly Uint8Array[] },
  complete: DiskDone<undefined>,
): void {
  const chunks = what.chunks.filter((chunk) => chunk.length > 0);
  if (chunks.length === 0) {
    setImmediate(complete, DONE);
    return;
  }
  fs.writev(fd, chunks, what.position, (error, written) => {
    if (error !== null) {
      complete(failure(error));
      return;
    }
    const rest = dropBytes(chunks, written);
    if (rest.length === 0) complete(DONE);
    else writeAll(fd, { position: what.position + written, chunks: rest }, complete);
  });
}

function dropBytes(chunks: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  let left = count;
  const rest: Uint8Array[] = [];
  for (const chunk of chunks) {
    if (left >= chunk.length) left -= chunk.length;
    else {
      rest.push(left === 0 ? chunk : chunk.subarray(left));
      left = 0;
    }
  }
  return rest;
}

function readAll(
  fd: number,
  what: { readonly position: number; readonly into: Uint8Array; readonly filled: number },
  complete: DiskDone<Uint8Array>,
): void {
  const { position, into, filled } = what;
  if (into.length === 0) {
    setImmediate(complete, { ok: true, value: into });
    return;
  }
  fs.read(fd, into, filled, into.length - filled, position + filled, (error, count) => {
    if (error !== null) complete(failure(error));
    else if (count === 0) complete({ ok: true, value: into.subarray(0, filled) });
    else if (filled + count === into.length) complete({ ok: true, value: into });
    else readAll(fd, { position, into, filled: filled + count }, complete);
  });
}

/** Writes zeroes in steps. Each step, and the new file length, is synced before the next one starts. */
function fillWithZeroes(
  fd: number,
  range: ByteRange & { nextStepBytes(): number },
  complete: DiskDone<undefined>,
): void {
  const { from, to } = range;
  if (from >= to) {
    complete(DONE);
    return;
  }
  const length = Math.min(range.nextStepBytes(), to - from);
  const chunks: Uint8Array[] = [];
  for (let left = length; left > 0; left -= FILL_CHUNK.length) {
    chunks.push(left >= FILL_CHUNK.length ? FILL_CHUNK : FILL_CHUNK.subarray(0, left));
  }
  writeAll(fd, { position: from, chunks }, (written) => {
    if (!written.ok) {
      complete(written);
      return;
    }
    fs.fdatasync(fd, (error) => {
      if (error === null) fillWithZeroes(fd, { ...range, from: from + length }, complete);
      else complete(failure(error));
    });
  });
}

/** Stats the files sequentially, so that a listing occupies only one thread of the pool. */
function statAll(
  folder: string,
  state: { readonly names: readonly fs.Dirent[]; readonly at: number; found: DirectoryEntry[] },
  complete: DiskDone<readonly DirectoryEntry[]>,
): void {
  const { names, at, found } = state;
  const next = names[at];
  if (next === undefined) {
    complete({ ok: true, value: found.sort((a, b) => (a.name < b.name ? -1 : 1)) });
    return;
  }
  const { name } = next;
  if (next.isDirectory()) {
    found.push({ name, kind: "directory", bytes: 0 });
    statAll(folder, { names, at: at + 1, found }, complete);
    return;
  }
  fs.stat(path.join(folder, name), (error, stats) => {
    // Skip a file that was deleted since the listing.
    if (error !== null && error.code !== "ENOENT") {
      complete(failure(error));
      return;
    }
    if (error === null) found.push({ name, kind: "file", bytes: stats.size });
    statAll(folder, { names, at: at + 1, found }, complete);
  });
}

/**
 * Creates a directory and its parents. It avoids Node's `recursive` option, which reports ENOENT instead of ENOSPC on a
 * full disk. The node would treat that error as fatal.
 */
function makeFolder(full: string, done: fs.NoParamCallback): void {
  const mode = 0o750;
  fs.mkdir(full, { mode }, (error) => {
    const parent = path.dirname(full);
    // The recursive call succeeds for an existing directory and fails for a file.
    if (error?.code === "EEXIST") fs.mkdir(full, { mode, recursive: true }, done);
    else if (error?.code !== "ENOENT" || parent === full) done(error);
    else {
      makeFolder(parent, (ofParent) => {
        if (ofParent !== null) done(ofParent);
        else fs.mkdir(full, { mode }, (again) => done(again?.code === "EEXIST" ? null : again));
      });
    }
  });
}

/**
 * An in-memory `Disk` for unit tests. Requests run in FIFO order when the test calls `run` or `step`, with no latency
 * and only the faults that the test injects. Power loss and torn writes are modelled by the simulator's disk instead.
 */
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
} from "../io/disk.ts";

interface MemoryFile {
  length: number;
  /** The start of the file plus spare capacity. Bytes beyond the buffer are zero and take no memory. */
  buffer: Uint8Array;
}

interface Open {
  readonly file: MemoryFile;
  readonly path: string;
  readonly writable: boolean;
}

/** The name of a disk operation, for fault injection. */
export type DiskRequest = keyof Disk;

/** Returns the error to fail a request with, or undefined to let it run. */
export type FaultPlan = (request: DiskRequest, path: string) => DiskError | undefined;

/** An in-memory disk that a test drives explicitly. */
export class MemoryDisk implements Disk {
  readonly #files = new Map<string, MemoryFile>();
  readonly #directories = new Set<string>([""]);
  readonly #open = new Map<FileHandle, Open>();
  readonly #queue: (() => void)[] = [];
  #handles = 0;

  /** Called when each request is about to run. */
  fault: FaultPlan | undefined;
  /** Free space. An allocation or a growing write that exceeds it fails with `no-space`. */
  spaceBytes: number = Number.MAX_SAFE_INTEGER;

  /** Number of queued requests. */
  get pending(): number {
    return this.#queue.length;
  }

  /** Runs the oldest request and calls its callback. Returns false if the queue is empty. */
  step(): boolean {
    const task = this.#queue.shift();
    if (task === undefined) return false;
    task();
    return true;
  }

  /** Runs requests until the queue is empty, including those that callbacks issue. */
  run(): void {
    while (this.step());
  }

  /** Simulates a process crash by dropping all queued requests and open handles. */
  crash(): void {
    this.#queue.length = 0;
    this.#open.clear();
  }

  /** Returns a live view of a file's bytes, for a test to inspect or corrupt. */
  contents(path: string): Uint8Array {
    const file = this.#files.get(path);
    assert(file !== undefined, `no file ${path}`);
    ensureCapacity(file, file.length);
    return file.buffer.subarray(0, file.length);
  }

  open(path: string, options: OpenOptions, done: DiskDone<FileHandle>): void {
    assertDiskPath(path, "file");
    this.#enqueue("open", path, done, () => {
      let file = this.#files.get(path);
      if (options.mode === "create") {
        if (file !== undefined || this.#directories.has(path)) return failure("exists", path);
        if (!this.#directories.has(parentOf(path))) return failure("not-found", path);
        file = { length: 0, buffer: new Uint8Array(0) };
        this.#files.set(path, file);
      }
      if (file === undefined) return failure("not-found", path);
      this.#handles += 1;
      const handle = this.#handles as FileHandle;
      this.#open.set(handle, { file, path, writable: options.mode !== "read" });
      return { ok: true, value: handle };
    });
  }

  close(handle: FileHandle, done: DiskDone<undefined>): void {
    const open = this.#openFile(handle);
    this.#open.delete(handle);
    this.#enqueue("close", open.path, done, () => DONE);
  }

  allocate(handle: FileHandle, range: ByteRange, done: DiskDone<undefined>): void {
    const open = this.#openFile(handle);
    this.#enqueue("allocate", open.path, done, () => {
      assert(range.from <= open.file.length, "an allocation leaves no hole");
      const grown = this.#grow(open.file, range.to);
      if (grown !== undefined) return grown;
      open.file.buffer.fill(0, range.from, range.to);
      return DONE;
    });
  }

  write(
    handle: FileHandle,
    position: number,
    chunks: readonly Uint8Array[],
    done: DiskDone<undefined>,
  ): void {
    const open = this.#openFile(handle);
    assert(open.writable && position >= 0, "a write needs a writable file and a position");
    this.#enqueue("write", open.path, done, () => {
      let end = position;
      for (const chunk of chunks) end += chunk.length;
      const grown = this.#grow(open.file, end);
      if (grown !== undefined) return grown;
      ensureCapacity(open.file, end);
      let at = position;
      for (const chunk of chunks) {
        open.file.buffer.set(chunk, at);
        at += chunk.length;
      }
      return DONE;
    });
  }

  sync(handle: FileHandle, done: DiskDone<undefined>): void {
    this.#enqueue("sync", this.#openFile(handle).path, done, () => DONE);
  }

  read(handle: FileHandle, position: number, length: number, done: DiskDone<Uint8Array>): void {
    const open = this.#openFile(handle);
    assert(position >= 0 && length >= 0, "a read needs a position and a length");
    this.#enqueue("read", open.path, done, () => {
      const { buffer, length: end } = open.file;
      const value = new Uint8Array(Math.max(0, Math.min(length, end - position)));
      value.set(buffer.subarray(position, position + value.length));
      return { ok: true, value };
    });
  }

  size(handle: FileHandle, done: DiskDone<number>): void {
    const open = this.#openFile(handle);
    this.#enqueue("size", open.path, done, () => ({ ok: true, value: open.file.length }));
  }

  truncate(handle: FileHandle, bytes: number, done: DiskDone<undefined>): void {
    const open = this.#openFile(handle);
    assert(open.writable, "a truncation needs a writable file");
    this.#enqueue("truncate", open.path, done, () => {
      open.file.length = Math.min(open.file.length, bytes);
      open.file.buffer = open.file.buffer.slice(0, bytes);
      return DONE;
    });
  }

  rename(from: string, to: string, done: DiskDone<undefined>): void {
    assertDiskPath(from, "file");
    assertDiskPath(to, "file");
    this.#enqueue("rename", from, done, () => {
      if (!this.#directories.has(parentOf(to))) return failure("not-found", to);
      const file = this.#files.get(from);
      if (file !== undefined) {
        this.#files.delete(from);
        this.#files.set(to, file);
        return DONE;
      }
      if (!this.#directories.has(from)) return failure("not-found", from);
      if (this.#children(to).length > 0) return failure("exists", to);
      this.#moveDirectory(from, to);
      return DONE;
    });
  }

  remove(path: string, done: DiskDone<undefined>): void {
    assertDiskPath(path, "file");
    this.#enqueue("remove", path, done, () => {
      const inside = `${path}/`;
      for (const name of [...this.#files.keys()]) {
        if (name !== path && !name.startsWith(inside)) continue;
        this.spaceBytes += this.#files.get(name)?.length ?? 0;
        this.#files.delete(name);
      }
      for (const name of [...this.#directories]) {
        if (name === path || name.startsWith(inside)) this.#directories.delete(name);
      }
      return DONE;
    });
  }

  makeDirectory(path: string, done: DiskDone<undefined>): void {
    assertDiskPath(path, "directory");
    this.#enqueue("makeDirectory", path, done, () => {
      for (let at = path; at !== ""; at = parentOf(at)) {
        if (this.#files.has(at)) return failure("exists", at);
        this.#directories.add(at);
      }
      return DONE;
    });
  }

  list(path: string, done: DiskDone<readonly DirectoryEntry[]>): void {
    assertDiskPath(path, "directory");
    this.#enqueue("list", path, done, () => ({ ok: true, value: this.#children(path) }));
  }

  freeBytes(done: DiskDone<number>): void {
    this.#enqueue("freeBytes", "", done, () => ({ ok: true, value: this.spaceBytes }));
  }

  syncDirectory(path: string, done: DiskDone<undefined>): void {
    assertDiskPath(path, "directory");
    this.#enqueue("syncDirectory", path, done, () =>
      this.#directories.has(path) ? DONE : failure("not-found", path),
    );
  }

  #enqueue<T>(
    request: DiskRequest,
    path: string,
    done: DiskDone<T>,
    execute: () => DiskResult<T>,
  ): void {
    this.#queue.push(() => {
      const error = this.fault?.(request, path);
      done(error === undefined ? execute() : { ok: false, error });
    });
  }

  #openFile(handle: FileHandle): Open {
    const open = this.#open.get(handle);
    assert(open !== undefined, "the file is not open");
    return open;
  }

  #grow(file: MemoryFile, bytes: number): DiskResult<undefined> | undefined {
    const more = bytes - file.length;
    if (more <= 0) return undefined;
    if (more > this.spaceBytes) return failure("no-space", "memory disk");
    this.spaceBytes -= more;
    file.length = bytes;
    return undefined;
  }

  #moveDirectory(from: string, to: string): void {
    const inside = `${from}/`;
    for (const [name, file] of [...this.#files]) {
      if (!name.startsWith(inside)) continue;
      this.#files.delete(name);
      this.#files.set(to + name.slice(from.length), file);
    }
    for (const name of [...this.#directories]) {
      if (name !== from && !name.startsWith(inside)) continue;
      this.#directories.delete(name);
      this.#directories.add(to + name.slice(from.length));
    }
  }

  #children(path: string): DirectoryEntry[] {
    const entries: DirectoryEntry[] = [];
    for (const [name, file] of this.#files) {
      if (parentOf(name) !== path) continue;
      entries.push({ name: baseOf(name), kind: "file", bytes: file.length });
    }
    for (const name of this.#directories) {
      if (name === "" || parentOf(name) !== path) continue;
      entries.push({ name: baseOf(name), kind: "directory", bytes: 0 });
    }
    return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}

/** Grows the buffer to at least `bytes`. Doubling keeps many small appends at about one copy per byte. */
function ensureCapacity(file: MemoryFile, bytes: number): void {
  if (bytes <= file.buffer.length) return;
  const buffer = new Uint8Array(Math.max(bytes, 2 * file.buffer.length));
  buffer.set(file.buffer);
  file.buffer = buffer;
}

const DONE: DiskResult<undefined> = { ok: true, value: undefined };

function failure<T>(code: DiskError["code"], message: string): DiskResult<T> {
  return { ok: false, error: { code, message } };
}

function parentOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "" : path.slice(0, slash);
}

function baseOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

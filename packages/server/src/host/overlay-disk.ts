/**
 * A copy-on-write `Disk` over a data directory: writes are kept in memory, in blocks, and the real files are never
 * modified. It is used to inspect the directory of a stopped node, so synchronous reads are acceptable.
 */

import fs from "node:fs";
import path from "node:path";
import { assert } from "@kqueuey/base";
import { errorMessage } from "@kqueuey/contract";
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

const BLOCK_BYTES = 64 * 1_024;

/** Reads from the real directory and keeps all changes in memory. */
export class OverlayDisk implements Disk {
  readonly #root: string;
  readonly #files = new Map<string, OverlayFile>();
  readonly #directories = new Set<string>([""]);
  readonly #open = new Map<FileHandle, OverlayFile>();
  #handles = 0;

  constructor(root: string) {
    this.#root = root;
    for (const entry of fs.readdirSync(root, { recursive: true, withFileTypes: true })) {
      const real = path.join(entry.parentPath, entry.name);
      const name = path.relative(root, real).split(path.sep).join("/");
      if (entry.isDirectory()) this.#directories.add(name);
      else if (entry.isFile()) this.#files.set(name, new OverlayFile(real));
    }
  }

  open(name: string, { mode }: OpenOptions, done: DiskDone<FileHandle>): void {
    assertDiskPath(name, "file");
    later(done, () => {
      let file = this.#files.get(name);
      if (mode === "create") {
        if (file !== undefined || this.#directories.has(name)) return failure("exists", name);
        if (!this.#directories.has(parentOf(name))) return failure("not-found", name);
        file = new OverlayFile(undefined);
        this.#files.set(name, file);
      }
      if (file === undefined) return failure("not-found", name);
      this.#handles += 1;
      const handle = this.#handles as FileHandle;
      this.#open.set(handle, file);
      return { ok: true, value: handle };
    });
  }

  close(handle: FileHandle, done: DiskDone<undefined>): void {
    this.#openFile(handle);
    this.#open.delete(handle);
    later(done, () => DONE);
  }

  allocate(handle: FileHandle, range: ByteRange, done: DiskDone<undefined>): void {
    const file = this.#openFile(handle);
    later(done, () => {
      file.clear(range);
      return DONE;
    });
  }

  write(
    handle: FileHandle,
    position: number,
    chunks: readonly Uint8Array[],
    done: DiskDone<undefined>,
  ): void {
    const file = this.#openFile(handle);
    assert(position >= 0, "the write position must not be negative");
    later(done, () => {
      let at = position;
      for (const chunk of chunks) {
        file.write(at, chunk);
        at += chunk.length;
      }
      return DONE;
    });
  }

  sync(handle: FileHandle, done: DiskDone<undefined>): void {
    this.#openFile(handle);
    later(done, () => DONE);
  }

  read(handle: FileHandle, position: number, length: number, done: DiskDone<Uint8Array>): void {
    const file = this.#openFile(handle);
    assert(position >= 0 && length >= 0, "the read position and length must not be negative");
    later(done, () => ({ ok: true, value: file.read(position, length) }));
  }

  size(handle: FileHandle, done: DiskDone<number>): void {
    const file = this.#openFile(handle);
    later(done, () => ({ ok: true, value: file.length }));
  }

  truncate(handle: FileHandle, bytes: number, done: DiskDone<undefined>): void {
    const file = this.#openFile(handle);
    assert(bytes >= 0, "a file length must not be negative");
    later(done, () => {
      file.truncate(bytes);
      return DONE;
    });
  }

  rename(from: string, to: string, done: DiskDone<undefined>): void {
    assertDiskPath(from, "file");
    assertDiskPath(to, "file");
    later(done, () => {
      if (!this.#directories.has(parentOf(to))) return failure("not-found", to);
      if (!this.#files.has(from) && !this.#directories.has(from)) return failure("not-found", from);
      if (this.#directories.has(from) && this.#children(to).length > 0)
        return failure("exists", to);
      for (const name of this.#within(from)) {
        const file = this.#files.get(name);
        const renamed = to + name.slice(from.length);
        if (file === undefined) this.#directories.add(renamed);
        else this.#files.set(renamed, file);
        this.#delete(name);
      }
      return DONE;
    });
  }

  remove(name: string, done: DiskDone<undefined>): void {
    assertDiskPath(name, "file");
    later(done, () => {
      for (const each of this.#within(name)) this.#delete(each);
      return DONE;
    });
  }

  makeDirectory(name: string, done: DiskDone<undefined>): void {
    assertDiskPath(name, "directory");
    later(done, () => {
      for (let at = name; at !== ""; at = parentOf(at)) {
        if (this.#files.has(at)) return failure("exists", at);
        this.#directories.add(at);
      }
      return DONE;
    });
  }

  list(name: string, done: DiskDone<readonly DirectoryEntry[]>): void {
    assertDiskPath(name, "directory");
    later(done, () => ({ ok: true, value: this.#children(name) }));
  }

  freeBytes(done: DiskDone<number>): void {
    later(done, () => ({ ok: true, value: Number.MAX_SAFE_INTEGER }));
  }

  syncDirectory(name: string, done: DiskDone<undefined>): void {
    assertDiskPath(name, "directory");
    later(done, () => (this.#directories.has(name) ? DONE : failure("not-found", name)));
  }

  /** Returns the path itself and all paths below it. */
  #within(name: string): readonly string[] {
    const all = [...this.#files.keys(), ...this.#directories];
    return all.filter((each) => each === name || each.startsWith(`${name}/`));
  }

  #delete(name: string): void {
    this.#files.delete(name);
    this.#directories.delete(name);
  }

  #openFile(handle: FileHandle): OverlayFile {
    const file = this.#open.get(handle);
    assert(file !== undefined, `a file of ${this.#root} is not open`);
    return file;
  }

  #children(name: string): DirectoryEntry[] {
    const entries: DirectoryEntry[] = [];
    for (const [each, { length }] of this.#files) {
      if (parentOf(each) === name) {
        entries.push({ name: path.posix.basename(each), kind: "file", bytes: length });
      }
    }
    for (const each of this.#directories) {
      if (each === "" || parentOf(each) !== name) continue;
      entries.push({ name: path.posix.basename(each), kind: "directory", bytes: 0 });
    }
    return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}

class OverlayFile {
  length = 0;
  readonly #real: string | undefined;
  /** The length of the prefix that is still read from the real file, except where `#blocks` overrides it. */
  #realBytes = 0;
  readonly #blocks = new Map<number, Uint8Array>();

  constructor(real: string | undefined) {
    this.#real = real;
    if (real !== undefined) this.#realBytes = fs.statSync(real).size;
    this.length = this.#realBytes;
  }

  read(position: number, length: number): Uint8Array {
    const end = Math.min(position + length, this.length);
    const bytes = new Uint8Array(Math.max(0, end - position));
    this.#readReal(position, bytes);
    for (let at = position; at < end; at = nextBlock(at)) {
      const block = this.#blocks.get(Math.floor(at / BLOCK_BYTES));
      if (block === undefined) continue;
      const from = at % BLOCK_BYTES;
      bytes.set(block.subarray(from, from + end - at), at - position);
    }
    return bytes;
  }

  write(position: number, bytes: Uint8Array): void {
    this.length = Math.max(this.length, position + bytes.length);
    for (let at = 0; at < bytes.length; at = nextBlock(position + at) - position) {
      const from = (position + at) % BLOCK_BYTES;
      const block = this.#copyOnWrite(position + at - from);
      block.set(bytes.subarray(at, at + BLOCK_BYTES - from), from);
    }
  }

  /** Zeroes a range. Only the part that overwrites existing data takes memory. */
  clear({ from, to }: ByteRange): void {
    const written = Math.min(to, this.length);
    this.length = Math.max(this.length, to);
    for (let at = from; at < written; at = nextBlock(at)) {
      const end = Math.min(nextBlock(at), written);
      this.write(at, new Uint8Array(end - at));
    }
  }

  truncate(bytes: number): void {
    if (bytes >= this.length) return;
    this.clear({ from: bytes, to: Math.min(nextBlock(bytes), this.length) });
    for (const number of this.#blocks.keys()) {
      if (number * BLOCK_BYTES >= bytes) this.#blocks.delete(number);
    }
    this.#realBytes = Math.min(this.#realBytes, bytes);
    this.length = bytes;
  }

  #copyOnWrite(start: number): Uint8Array {
    const number = start / BLOCK_BYTES;
    const known = this.#blocks.get(number);
    if (known !== undefined) return known;
    const block = new Uint8Array(BLOCK_BYTES);
    this.#readReal(start, block);
    this.#blocks.set(number, block);
    return block;
  }

  #readReal(position: number, into: Uint8Array): void {
    const length = Math.min(into.length, this.#realBytes - position);
    if (this.#real === undefined || length <= 0) return;
    const file = fs.openSync(this.#real, "r");
    try {
      fs.readSync(file, into, 0, length, position);
    } finally {
      fs.closeSync(file);
    }
  }
}

function nextBlock(position: number): number {
  return (Math.floor(position / BLOCK_BYTES) + 1) * BLOCK_BYTES;
}

/** Runs an operation asynchronously, as the `Disk` contract requires, and reports exceptions as `io` errors. */
function later<T>(done: DiskDone<T>, operation: () => DiskResult<T>): void {
  setImmediate(() => {
    let result: DiskResult<T>;
    try {
      result = operation();
    } catch (error) {
      result = failure("io", errorMessage(error));
    }
    done(result);
  });
}

const DONE: DiskResult<undefined> = { ok: true, value: undefined };

function failure<T>(code: DiskError["code"], message: string): DiskResult<T> {
  return { ok: false, error: { code, message } };
}

function parentOf(name: string): string {
  return name.slice(0, Math.max(0, name.lastIndexOf("/")));
}

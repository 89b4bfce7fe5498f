/**
 * The `Disk` port: asynchronous file operations with completion callbacks. Every implementation (Node's, the
 * simulator's) passes the contract suite in `testing/`.
 *
 * The storage engine relies on these rules:
 * - A callback is called exactly once, and never synchronously from its request.
 * - Concurrent requests on one file may complete in any order. A caller that needs an order waits for each.
 * - A completed `write` is durable only if the file was opened with `dsync` or a later `sync` of the file has
 *   completed. A create, rename or remove is durable only after `syncDirectory` of the parent directory.
 * - The caller must not modify the bytes of a write until it completes.
 * - Paths are relative to the node's data directory, separated by `/`, and contain no `.` or `..`.
 * - An open file stays usable after it is renamed or removed.
 * - A closed handle, a negative position and an invalid path are programming errors and throw.
 */
import { assert, type Brand } from "@kqueuey/base";

/** Handle of an open file. Handles are never reused within one process. */
export type FileHandle = Brand<number, "FileHandle">;

/** Why a request failed. `io` covers every error without a code of its own; the caller must stop and not retry. */
export interface DiskError {
  readonly code: "not-found" | "exists" | "no-space" | "io";
  /** The operating system's error message, for the log output. */
  readonly message: string;
}

/** The value of a successful disk request, or its error. */
export type DiskResult<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: DiskError };

/** Completion callback of a disk request. */
export type DiskDone<T> = (result: DiskResult<T>) => void;

/** One item of a directory listing. */
export interface DirectoryEntry {
  readonly name: string;
  readonly kind: "file" | "directory";
  /** Length in bytes; 0 for a directory. */
  readonly bytes: number;
}

/** Options of `Disk.open`. */
export interface OpenOptions {
  /** `read` and `write` need an existing file; `create` needs a missing one. `write` and `create` can also read. */
  readonly mode: "read" | "write" | "create";
  /** Makes every write durable before it completes (O_DSYNC). */
  readonly dsync?: boolean;
  /** Gives requests on this file priority over all others. Used for the active WAL segment. */
  readonly urgent?: boolean;
}

/** The bytes from `from` up to but excluding `to`. `from` must not exceed the file's length. */
export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/** File operations within a node's data directory. */
export interface Disk {
  open(path: string, options: OpenOptions, done: DiskDone<FileHandle>): void;
  close(file: FileHandle, done: DiskDone<undefined>): void;
  /** Writes zeroes to `from … to` and fsyncs, so that later writes in that range change no file metadata. */
  allocate(file: FileHandle, range: ByteRange, done: DiskDone<undefined>): void;
  /** Writes the chunks contiguously at `position`, with one positional `writev`. */
  write(
    file: FileHandle,
    position: number,
    chunks: readonly Uint8Array[],
    done: DiskDone<undefined>,
  ): void;
  /** Makes everything written to the file durable (fdatasync). */
  sync(file: FileHandle, done: DiskDone<undefined>): void;
  /** Reads up to `length` bytes at `position`, fewer at the end of the file. The caller owns the bytes. */
  read(file: FileHandle, position: number, length: number, done: DiskDone<Uint8Array>): void;
  /** Returns the bytes of a read, which the caller no longer uses, so that a later read may reuse their memory. */
  recycle?(bytes: Uint8Array): void;
  /** The file's length in bytes. */
  size(file: FileHandle, done: DiskDone<number>): void;
  /** Shortens the file to `bytes`. */
  truncate(file: FileHandle, bytes: number, done: DiskDone<undefined>): void;
  /** Renames within the data directory, replacing `to` if it exists. */
  rename(from: string, to: string, done: DiskDone<undefined>): void;
  /** Removes a file, or a directory recursively. A missing path is not an error. */
  remove(path: string, done: DiskDone<undefined>): void;
  /** Creates the directory and its parents. An existing directory is not an error. */
  makeDirectory(path: string, done: DiskDone<undefined>): void;
  /** Lists a directory, sorted by name. A missing directory is listed as empty. */
  list(path: string, done: DiskDone<readonly DirectoryEntry[]>): void;
  /** Free space as the operating system reports it. This is only an estimate. */
  freeBytes(done: DiskDone<number>): void;
  /** Makes creates, renames and removes in the directory durable. "" is the data directory itself. */
  syncDirectory(path: string, done: DiskDone<undefined>): void;
}

/**
 * Throws if the path could escape the data directory: it has an empty part, `.`, `..`, a leading `/`, a backslash or a
 * NUL. Implementations call this first. "" (the data directory) is valid only as a directory.
 */
export function assertDiskPath(path: string, kind: "file" | "directory"): void {
  if (path === "") {
    assert(kind === "directory", "a file path must not be empty");
    return;
  }
  for (const part of path.split("/")) {
    const plain = part !== "" && part !== "." && part !== "..";
    assert(plain && !part.includes("\\") && !part.includes("\0"), "path leaves the data directory");
  }
}

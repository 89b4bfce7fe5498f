/** File operations built on the `Disk` port: atomic whole-file writes, append-only files and exact-length reads. */
import { assert, must } from "@kqueuey/base";
import type { Disk, DiskDone, DiskResult, FileHandle } from "./disk.ts";
import {
  corruptionFailure,
  diskFailure,
  type StoreDone,
  type StoreFailure,
} from "./store-result.ts";

/** Completion callback that receives the failure, or undefined on success. */
export type StepDone = (failure: StoreFailure | undefined) => void;

/** One asynchronous step in a sequence of disk requests. */
type Step = (next: StepDone) => void;

/** Runs `steps` one after another and stops at the first failure. */
export function runSteps(steps: readonly Step[], done: StepDone): void {
  let at = 0;
  const next: StepDone = (failure) => {
    const step = steps[at];
    if (failure !== undefined || step === undefined) {
      done(failure);
      return;
    }
    at += 1;
    step(next);
  };
  next(undefined);
}

/** The failure of a disk result, or undefined. */
export function failureOf(result: DiskResult<unknown>, path: string): StoreFailure | undefined {
  return result.ok ? undefined : diskFailure(result.error, path);
}

/** Returns the parent directory of a path, or "" for the data directory itself. */
export function folderOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "" : path.slice(0, slash);
}

/**
 * Disk space that is set aside for when the disk is full. `release` frees it and calls back with true, or with false if
 * there is none left to free.
 */
export interface SpaceReserve {
  release(done: (freed: boolean) => void): void;
}

/**
 * Atomically and durably replaces the file at `path` with `bytes`. If the disk is full, `reserve` is released to make
 * space.
 */
export function writeWholeFile(
  disk: Disk,
  file: {
    readonly path: string;
    readonly bytes: Uint8Array;
    readonly reserve?: SpaceReserve | undefined;
  },
  done: StepDone,
): void {
  const temporary = `${file.path}.tmp`;
  const appender = new FileAppender(disk, temporary, file.reserve);
  runSteps(
    [
      (next) => disk.remove(temporary, (result) => next(failureOf(result, temporary))),
      (next) => appender.create(next),
      (next) => appender.write([file.bytes], next),
      (next) => appender.sync(next),
      (next) => appender.close(next),
      (next) => renameDurably(disk, { from: temporary, to: file.path }, next),
    ],
    (failure) => {
      if (failure === undefined) done(undefined);
      else appender.discard(() => done(failure));
    },
  );
}

/** Renames a file within its directory and fsyncs the directory. */
export function renameDurably(
  disk: Disk,
  names: { readonly from: string; readonly to: string },
  done: StepDone,
): void {
  const folder = folderOf(names.to);
  disk.rename(names.from, names.to, (renamed) => {
    if (!renamed.ok) done(diskFailure(renamed.error, names.to));
    else disk.syncDirectory(folder, (synced) => done(failureOf(synced, folder)));
  });
}

/** Reads a whole file, or returns undefined if it does not exist. */
export function readWholeFile(
  disk: Disk,
  path: string,
  done: StoreDone<Uint8Array | undefined>,
): void {
  disk.open(path, { mode: "read" }, (opened) => {
    if (!opened.ok) {
      if (opened.error.code === "not-found") done({ ok: true, value: undefined });
      else done({ ok: false, failure: diskFailure(opened.error, path) });
      return;
    }
    const file = opened.value;
    const finish: StoreDone<Uint8Array> = (result) => disk.close(file, () => done(result));
    disk.size(file, (size) => {
      if (!size.ok) finish({ ok: false, failure: diskFailure(size.error, path) });
      else readExactly(disk, { file, path, position: 0, length: size.value }, finish);
    });
  });
}

/** Reads exactly `length` bytes. A file that ends sooner is reported as corrupt. */
export function readExactly(
  disk: Disk,
  range: {
    readonly file: FileHandle;
    readonly path: string;
    readonly position: number;
    readonly length: number;
  },
  done: StoreDone<Uint8Array>,
): void {
  if (range.length === 0) {
    done({ ok: true, value: new Uint8Array(0) });
    return;
  }
  disk.read(range.file, range.position, range.length, (result) => {
    if (!result.ok) {
      done({ ok: false, failure: diskFailure(result.error, range.path) });
    } else if (result.value.length < range.length) {
      const end = range.position + result.value.length;
      done({
        ok: false,
        failure: corruptionFailure(range.path, `is truncated: it ends at offset ${end}`),
      });
    } else {
      done({ ok: true, value: result.value });
    }
  });
}

/** Opens a file, reads exactly `length` bytes and closes it. */
export function readFileRange(
  disk: Disk,
  range: { readonly path: string; readonly position: number; readonly length: number },
  done: StoreDone<Uint8Array>,
): void {
  disk.open(range.path, { mode: "read" }, (opened) => {
    if (!opened.ok) {
      const missing = opened.error.code === "not-found";
      const failure = missing
        ? corruptionFailure(range.path, "is missing")
        : diskFailure(opened.error, range.path);
      done({ ok: false, failure });
      return;
    }
    readExactly(disk, { ...range, file: opened.value }, (read) =>
      disk.close(opened.value, () => done(read)),
    );
  });
}

/** The failure of a request whose file was closed while the request was in flight. */
export const FILE_CLOSED: StoreFailure = { code: "closed", message: "the file was closed" };

/** A new append-only file that takes one request at a time. Closing it fails the request in flight with `closed`. */
export class FileAppender {
  readonly path: string;
  readonly #disk: Disk;
  readonly #reserve: SpaceReserve | undefined;
  #handle: FileHandle | undefined;
  #length = 0;
  #busy = false;
  /** The callback of a `close` that was called while a request was in flight. */
  #closing: StepDone | undefined;

  /** If `reserve` is given, a create or write that fails on a full disk releases it and is retried once. */
  constructor(disk: Disk, path: string, reserve?: SpaceReserve) {
    this.#disk = disk;
    this.path = path;
    this.#reserve = reserve;
  }

  /** Bytes written, those in flight included. */
  get length(): number {
    return this.#length;
  }

  get busy(): boolean {
    return this.#busy;
  }

  /** The open file, for reading what was written. */
  get handle(): FileHandle {
    return must(this.#handle, "the file was created");
  }

  create(done: StepDone): void {
    this.#begin();
    this.#retryWithReserve<FileHandle>(
      // On some file systems even creating an empty file fails on a full disk.
      (opened) => this.#disk.open(this.path, { mode: "create" }, opened),
      (opened) => {
        if (opened.ok) this.#handle = opened.value;
        this.#finish(opened, done);
      },
    );
  }

  /** Appends the chunks. */
  write(chunks: readonly Uint8Array[], done: StepDone): void {
    this.#begin();
    const position = this.#length;
    for (const chunk of chunks) this.#length += chunk.length;
    this.#retryWithReserve<undefined>(
      (written) => this.#disk.write(this.handle, position, chunks, written),
      (written) => this.#finish(written, done),
    );
  }

  sync(done: StepDone): void {
    this.#begin();
    this.#disk.sync(this.handle, (result) => this.#finish(result, done));
  }

  /** Closes the file after the request in flight. A close error is ignored, because it cannot affect fsynced data. */
  close(done: StepDone): void {
    if (this.#busy) {
      assert(this.#closing === undefined, "a file is closed once");
      this.#closing = done;
      return;
    }
    const handle = this.#handle;
    this.#handle = undefined;
    if (handle === undefined) done(undefined);
    else this.#disk.close(handle, () => done(undefined));
  }

  /** Closes and deletes the file, ignoring errors. */
  discard(done: () => void): void {
    this.close(() => this.#disk.remove(this.path, () => done()));
  }

  #retryWithReserve<T>(request: (done: DiskDone<T>) => void, done: DiskDone<T>): void {
    const reserve = this.#reserve;
    request((result) => {
      if (result.ok || result.error.code !== "no-space" || reserve === undefined) done(result);
      else reserve.release((freed) => (freed ? request(done) : done(result)));
    });
  }

  #begin(): void {
    assert(!this.#busy, "an append-only file takes one request at a time");
    this.#busy = true;
  }

  #finish(result: DiskResult<unknown>, done: StepDone): void {
    this.#busy = false;
    const closing = this.#closing;
    if (closing === undefined) {
      done(failureOf(result, this.path));
      return;
    }
    this.#closing = undefined;
    this.close(closing);
    done(FILE_CLOSED);
  }
}

/** Creates the directory and fsyncs all of its ancestors. */
export function makeFolder(disk: Disk, folder: string, done: StepDone): void {
  const parents = folder.split("/").map((_, at, parts) => parts.slice(0, at).join("/"));
  runSteps(
    [
      (next) => disk.makeDirectory(folder, (made) => next(failureOf(made, folder))),
      ...parents.map(
        (parent) =>
          (next: StepDone): void =>
            disk.syncDirectory(parent, (synced) => next(failureOf(synced, parent))),
      ),
    ],
    done,
  );
}

/**
 * A snapshot that is being received. Its root, which lists its files and the digests of their chunks, is stored in a
 * new state directory (a generation). The files in that directory are then filled chunk by chunk. There is no record of
 * which chunks have arrived: after a restart they are read back and compared with their digests.
 */
import { assert, equalBytes } from "@kqueuey/base";
import type { GroupDeps } from "../api/group-deps.ts";
import { generationFolder, groupFolder } from "../checkpoint/generation.ts";
import type { DiskDone, FileHandle } from "../io/disk.ts";
import { failureOf, readFileRange, runSteps, type StepDone, writeWholeFile } from "../io/files.ts";
import { diskFailure, type StoreDone, type StoreFailure } from "../io/store-result.ts";
import {
  DIGEST_BYTES,
  SnapshotChunkList,
  type SnapshotFile,
  type SnapshotRoot,
  snapshotFileName,
} from "./snapshot-root.ts";

/** Maximum number of chunks that may be queued for writing. */
const WAITING_MAX = 64;

interface Write {
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly done: StoreDone<{ readonly accepted: boolean }>;
}

interface OpenFile {
  readonly file: SnapshotFile;
  readonly handle: FileHandle;
}

/** Writes the chunks of one snapshot to disk and tracks which are missing. */
export class IncomingSnapshot {
  readonly root: SnapshotRoot;
  readonly id: Uint8Array;
  readonly chunks: SnapshotChunkList;
  /** The number of the generation that the snapshot will become. */
  readonly generation: number;
  readonly folder: string;
  readonly #deps: GroupDeps;
  readonly #rootBytes: Uint8Array;
  readonly #received: Uint8Array;
  #missing: number;
  #isCounted = false;
  #file: OpenFile | undefined;
  #writes: Write[] = [];
  #writing = false;
  #syncing = false;
  #aborted = false;
  #stopped = false;

  constructor(
    deps: GroupDeps,
    snapshot: { readonly root: SnapshotRoot; readonly rootBytes: Uint8Array },
    generation: number,
  ) {
    this.root = snapshot.root;
    this.id = snapshotId(deps, snapshot.rootBytes);
    this.chunks = new SnapshotChunkList(snapshot.root);
    this.generation = generation;
    this.folder = generationFolder(deps.group, generation);
    this.#deps = deps;
    this.#rootBytes = snapshot.rootBytes;
    this.#received = new Uint8Array(this.chunks.count);
    this.#missing = this.chunks.count;
  }

  get missing(): number {
    return this.#missing;
  }

  /** Whether the set of received chunks is known, which requires `create` or `verify`. */
  get isCounted(): boolean {
    return this.#isCounted;
  }

  get aborted(): boolean {
    return this.#aborted;
  }

  nextMissing(from: number): number | undefined {
    const at = this.#received.indexOf(0, from);
    return at < 0 ? undefined : at;
  }

  /** Creates the directory, its empty files and the root file. */
  create(done: StepDone): void {
    this.#isCounted = true;
    const { disk, group } = this.#deps;
    const folder = this.folder;
    const make = (file: SnapshotFile) => (next: StepDone) => {
      const path = this.#path(file);
      disk.open(path, { mode: "create" }, (opened) => {
        if (!opened.ok) next(diskFailure(opened.error, path));
        else disk.close(opened.value, () => next(undefined));
      });
    };
    runSteps(
      [
        (next) => disk.remove(folder, (removed) => next(failureOf(removed, folder))),
        (next) => disk.makeDirectory(folder, (made) => next(failureOf(made, folder))),
        ...this.root.files.map(make),
        (next) =>
          writeWholeFile(disk, { path: `${folder}/snapshot`, bytes: this.#rootBytes }, next),
        (next) =>
          disk.syncDirectory(groupFolder(group), (synced) => next(failureOf(synced, folder))),
      ],
      done,
    );
  }

  /** After a restart, finds the chunks that are already on disk with the right digest. */
  verify(done: () => void): void {
    const next = (number: number): void => {
      if (number === this.chunks.count || this.#aborted || this.#stopped) {
        this.#isCounted = true;
        done();
        return;
      }
      const { file, position, length } = this.chunks.locate(number);
      const range = { path: this.#path(file), position, length };
      readFileRange(this.#deps.disk, range, (read) => {
        if (read.ok && this.#matches(number, read.value)) this.#markReceived(number);
        next(number + 1);
      });
    };
    next(0);
  }

  /** Copies the chunks that an older partial snapshot has already received. */
  adoptFrom(older: IncomingSnapshot, done: () => void): void {
    const known = new Map<string, number>();
    for (let number = 0; number < older.chunks.count; number++) {
      known.set(keyOf(older.chunks.digest(number)), number);
    }
    const adopt = (from: number): void => {
      // Skip unmatched chunks in a loop, since recursion would be as deep as the snapshot is long.
      let number = from;
      let match: number | undefined;
      for (; number < this.chunks.count; number++) {
        match = known.get(keyOf(this.chunks.digest(number)));
        if (match !== undefined) break;
      }
      if (match === undefined || this.#aborted || this.#stopped) {
        done();
        return;
      }
      const { file, position, length } = older.chunks.locate(match);
      const path = `${older.folder}/${snapshotFileName(file)}`;
      readFileRange(this.#deps.disk, { path, position, length }, (read) => {
        if (!read.ok) adopt(number + 1);
        else this.accept(number, read.value, () => adopt(number + 1));
      });
    };
    adopt(0);
  }

  accept(number: number, bytes: Uint8Array, done: StoreDone<{ readonly accepted: boolean }>): void {
    assert(number >= 0 && number < this.chunks.count, "chunk number is in range");
    assert(this.#writes.length < WAITING_MAX, "no more than 64 chunks wait to be written");
    if (this.#aborted || this.#stopped) {
      done({ ok: false, failure: ABORTED });
    } else if (this.#received[number] === 1) {
      done({ ok: true, value: { accepted: true } });
    } else if (!this.#matches(number, bytes)) {
      done({ ok: true, value: { accepted: false } });
    } else {
      this.#writes.push({ number, bytes, done });
      this.#writeNext();
    }
  }

  /** Fsyncs the complete snapshot. If that fails for lack of space, some chunks may be missing again. */
  finish(done: StepDone): void {
    assert(this.#missing === 0, "every chunk has been received");
    const { disk } = this.#deps;
    const sync = (file: SnapshotFile) => (next: StepDone) => {
      this.#open(file, (opened) => {
        if (!opened.ok) next(opened.failure);
        else this.#sync({ file, handle: opened.value }, next);
      });
    };
    runSteps(
      [
        ...this.root.files.map(sync),
        (next) => this.#close(() => next(undefined)),
        (next) => disk.syncDirectory(this.folder, (synced) => next(failureOf(synced, this.folder))),
      ],
      done,
    );
  }

  /** Closes the open file after the request in flight, and keeps what was received. */
  stop(): void {
    this.#stopped = true;
    if (!this.#writing && !this.#syncing) this.#close(() => undefined);
  }

  /** Deletes what was received, after the write in flight. */
  abort(): void {
    if (this.#aborted) return;
    this.#aborted = true;
    const waiting = this.#writing ? this.#writes.splice(1) : this.#writes.splice(0);
    for (const { done } of waiting) done({ ok: false, failure: ABORTED });
    if (!this.#writing) this.#remove();
  }

  #remove(): void {
    this.#close(() => this.#deps.disk.remove(this.folder, () => undefined));
  }

  #matches(number: number, bytes: Uint8Array): boolean {
    const { length } = this.chunks.locate(number);
    if (bytes.length !== length) return false;
    const digest = this.#deps.digest(bytes).subarray(0, DIGEST_BYTES);
    return equalBytes(digest, this.chunks.digest(number));
  }

  #markReceived(number: number): void {
    if (this.#received[number] === 1) return;
    this.#received[number] = 1;
    this.#missing -= 1;
  }

  #path(file: SnapshotFile): string {
    return `${this.folder}/${snapshotFileName(file)}`;
  }

  #writeNext(): void {
    const write = this.#writes[0];
    if (this.#writing || write === undefined) return;
    this.#writing = true;
    const { file, position } = this.chunks.locate(write.number);
    const finish = (failure: StoreFailure | undefined): void => {
      this.#writing = false;
      if (this.#stopped) {
        this.#close(() => undefined);
        return;
      }
      this.#writes.shift();
      if (failure === undefined) this.#markReceived(write.number);
      if (this.#aborted) this.#remove();
      if (failure === undefined) write.done({ ok: true, value: { accepted: true } });
      else write.done({ ok: false, failure });
      if (!this.#aborted) this.#writeNext();
    };
    this.#open(file, (opened) => {
      if (!opened.ok) {
        finish(opened.failure);
        return;
      }
      this.#deps.disk.write(opened.value, position, [write.bytes], (written) =>
        finish(failureOf(written, this.#path(file))),
      );
    });
  }

  /** Opens the file for writing. The previous file is fsynced first, so that little is left for `finish`. */
  #open(file: SnapshotFile, done: StoreDone<FileHandle>): void {
    const open = this.#file;
    if (open?.file === file) {
      done({ ok: true, value: open.handle });
      return;
    }
    const { disk } = this.#deps;
    const path = this.#path(file);
    const take: DiskDone<FileHandle> = (opened) => {
      if (!opened.ok) {
        done({ ok: false, failure: diskFailure(opened.error, path) });
        return;
      }
      this.#file = { file, handle: opened.value };
      done({ ok: true, value: opened.value });
    };
    const proceed = (): void =>
      this.#close(() =>
        disk.open(path, { mode: "write" }, (opened) => {
          // An earlier process may have crashed while it was deleting the directory.
          const isGone = !opened.ok && opened.error.code === "not-found";
          if (isGone) disk.open(path, { mode: "create" }, take);
          else take(opened);
        }),
      );
    if (open === undefined) proceed();
    else
      this.#sync(open, (failure) => {
        if (failure === undefined) proceed();
        else done({ ok: false, failure });
      });
  }

  /**
   * Fsyncs a file. If the fsync fails for lack of space, the kernel has dropped writes that it had acknowledged, and a
   * second fsync would succeed without them. The file is therefore truncated, so that its chunks are transferred again,
   * even after a restart.
   */
  #sync({ file, handle }: OpenFile, done: StepDone): void {
    const { disk } = this.#deps;
    const path = this.#path(file);
    this.#syncing = true;
    const end: StepDone = (failure) => {
      this.#syncing = false;
      if (this.#stopped) this.#close(() => undefined);
      else done(failure);
    };
    disk.sync(handle, (synced) => {
      const failure = failureOf(synced, path);
      if (failure?.code !== "no-space") {
        end(failure);
        return;
      }
      const { from, upTo } = this.chunks.ofFile(file);
      for (let number = from; number < upTo; number++) this.#missing += this.#received[number] ?? 0;
      this.#received.fill(0, from, upTo);
      disk.truncate(handle, 0, (truncated) => end(failureOf(truncated, path) ?? failure));
    });
  }

  #close(done: () => void): void {
    const open = this.#file;
    this.#file = undefined;
    if (open === undefined) done();
    else this.#deps.disk.close(open.handle, () => done());
  }
}

const ABORTED: StoreFailure = { code: "closed", message: "the snapshot transfer was aborted" };

/** Computes a snapshot's id, which is the digest of its root. */
export function snapshotId(deps: GroupDeps, rootBytes: Uint8Array): Uint8Array {
  return new Uint8Array(deps.digest(rootBytes).subarray(0, DIGEST_BYTES));
}

function keyOf(digest: Uint8Array): string {
  let key = "";
  for (const byte of digest) key += String.fromCharCode(byte);
  return key;
}

/**
 * Writes the units (keyed pieces of the state) of one checkpoint to new page files, the data files of a checkpoint. It
 * issues one write at a time and fsyncs every few MiB, so that no single fsync takes long.
 */
import type { Crc32, GroupId } from "@kqueuey/base";
import type { CheckpointUnit } from "../api/store-types.ts";
import type { Disk } from "../io/disk.ts";
import { encodeFileHeader, numberedName } from "../io/file-header.ts";
import {
  FileAppender,
  failureOf,
  runSteps,
  type SpaceReserve,
  type StepDone,
} from "../io/files.ts";
import type { ManifestFile } from "./manifest.ts";
import { encodeUnitRecord, PAGE_FILE_BYTES_MAX, type UnitKind } from "./page-format.ts";
import type { StreamedUnit } from "./unit-stream.ts";
import type { UnitLocation } from "./unit-table.ts";

/** Bytes written between two fsyncs. */
const SYNC_BYTES = 4 * 1024 * 1024;

/** Dependencies of `PageWriter`. */
export interface PageWriterDeps {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly reserve: SpaceReserve;
  readonly folder: string;
  readonly group: GroupId;
  /** Returns a page file number that was never used in this directory. */
  readonly nextNumber: () => number;
}

/** Buffers unit records and appends them to page files. */
export class PageWriter {
  readonly #deps: PageWriterDeps;
  readonly #finished: ManifestFile[] = [];
  #file: { readonly number: number; readonly appender: FileAppender } | undefined;
  #chunks: Uint8Array[] = [];
  /** The length that the open file will have once the queued chunks are written. */
  #position = 0;
  #unsynced = 0;

  constructor(deps: PageWriterDeps) {
    this.#deps = deps;
  }

  /** Bytes queued since the last `flush`. */
  get queuedBytes(): number {
    return this.#chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  }

  /** Queues a unit and returns its future location. Its bytes are not copied. */
  add(kind: UnitKind, unit: CheckpointUnit): UnitLocation {
    const record = encodeUnitRecord(kind, unit, this.#deps.crc32);
    this.#chunks.push(record.header, unit.bytes);
    return this.#allocate(record.length, record.crc);
  }

  /** Queues a record that was read from another page file. */
  copy(unit: StreamedUnit): UnitLocation {
    this.#chunks.push(unit.record);
    return this.#allocate(unit.record.length, unit.crc);
  }

  /** Writes the queued records, and fsyncs if enough unsynced data has accumulated. */
  flush(done: StepDone): void {
    const chunks = this.#chunks;
    const file = this.#file;
    if (file === undefined || chunks.length === 0) {
      done(undefined);
      return;
    }
    this.#chunks = [];
    const before = file.appender.length;
    runSteps(
      [
        (next) => (before === 0 ? file.appender.create(next) : next(undefined)),
        (next) => file.appender.write(chunks, next),
        (next) => {
          this.#unsynced += file.appender.length - before;
          const full = file.appender.length >= PAGE_FILE_BYTES_MAX;
          if (full) this.#finishFile(next);
          else if (this.#unsynced < SYNC_BYTES) next(undefined);
          else this.#sync(file.appender, next);
        },
      ],
      done,
    );
  }

  /** Makes all queued records and the file names durable. `files` is complete afterwards. */
  finish(done: StepDone): void {
    const folder = this.#deps.folder;
    runSteps(
      [
        (next) => this.flush(next),
        (next) => this.#finishFile(next),
        (next) =>
          this.#deps.disk.syncDirectory(folder, (synced) => next(failureOf(synced, folder))),
      ],
      done,
    );
  }

  /** The files written, once finished. */
  files(): readonly ManifestFile[] {
    return this.#finished;
  }

  /** Closes the open file and keeps what was written. */
  stop(): void {
    this.#file?.appender.close(() => undefined);
  }

  /** Removes everything that was written. */
  discard(done: () => void): void {
    const open = this.#file;
    this.#file = undefined;
    this.#chunks = [];
    const paths = this.#finished.map((file) => this.#path(file.number));
    const removeNext = (): void => {
      const path = paths.pop();
      if (path === undefined) done();
      else this.#deps.disk.remove(path, removeNext);
    };
    if (open === undefined) removeNext();
    else open.appender.discard(removeNext);
  }

  #allocate(length: number, crc: number): UnitLocation {
    const file = this.#openFile();
    const position = this.#position;
    this.#position += length;
    return { file, position, length, crc };
  }

  /** Returns the number of the file for the record just queued, starting a new file if none is open. */
  #openFile(): number {
    if (this.#file !== undefined) return this.#file.number;
    const { disk, crc32, reserve, group } = this.#deps;
    const number = this.#deps.nextNumber();
    const header = encodeFileHeader({ kind: "pages", group, number }, crc32);
    this.#chunks.unshift(header);
    this.#position = header.length;
    const appender = new FileAppender(disk, this.#path(number), reserve);
    this.#file = { number, appender };
    return number;
  }

  #sync(appender: FileAppender, done: StepDone): void {
    appender.sync((failure) => {
      this.#unsynced = 0;
      done(failure);
    });
  }

  #finishFile(done: StepDone): void {
    const file = this.#file;
    if (file === undefined) {
      done(undefined);
      return;
    }
    const bytes = file.appender.length;
    runSteps(
      [(next) => this.#sync(file.appender, next), (next) => file.appender.close(next)],
      (failure) => {
        if (failure === undefined) {
          this.#file = undefined;
          this.#finished.push({ number: file.number, bytes });
        }
        done(failure);
      },
    );
  }

  #path(number: number): string {
    return `${this.#deps.folder}/${numberedName("pages", number)}`;
  }
}

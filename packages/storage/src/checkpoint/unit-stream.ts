/**
 * Reads the units (keyed pieces of the state) of a checkpoint from its page files. Each file is read sequentially in
 * bounded batches, and every unit is verified against its checksum.
 */
import { type Crc32, type GroupId, must } from "@kqueuey/base";
import type { Disk, FileHandle } from "../io/disk.ts";
import { checkFileHeader, FILE_HEADER_BYTES, numberedName } from "../io/file-header.ts";
import { FILE_CLOSED, readExactly } from "../io/files.ts";
import {
  corruptionFailure,
  diskFailure,
  type StoreDone,
  type StoreResult,
} from "../io/store-result.ts";
import { checkUnitRecord, type UnitKind } from "./page-format.ts";
import type { UnitLocation, UnitRows } from "./unit-table.ts";

/** A verified unit that was read from a page file. */
export interface StreamedUnit {
  readonly kind: UnitKind;
  readonly key: number;
  readonly bytes: Uint8Array;
  /** The complete record, which can be copied to another page file unchanged. */
  readonly record: Uint8Array;
  readonly crc: number;
}

interface UnitRef {
  readonly kind: UnitKind;
  readonly key: number;
  readonly location: UnitLocation;
}

/** The directory of the page files, and the dependencies for reading and verifying them. */
export interface PageFolder {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly folder: string;
  readonly group: GroupId;
}

/** A pull-based reader over a fixed set of units. */
export class UnitStream {
  readonly #pages: PageFolder;
  readonly #units: UnitRef[];
  #at = 0;
  #file: { readonly number: number; readonly handle: FileHandle } | undefined;
  #reading = false;
  /** The callback of a `close` that was called during a read. */
  #closing: (() => void) | undefined;

  private constructor(pages: PageFolder, wanted: UnitRef[]) {
    // Read the newest file first. It holds the units that change often, such as a queue's, and those are needed before
    // the units that rarely change.
    wanted.sort(
      (a, b) => b.location.file - a.location.file || a.location.position - b.location.position,
    );
    this.#pages = pages;
    this.#units = wanted;
  }

  /** Streams all units of `tables`, or only those in the page files that `inFile` accepts. */
  static of(
    pages: PageFolder,
    tables: readonly { readonly kind: UnitKind; readonly table: UnitRows }[],
    inFile: (file: number) => boolean = () => true,
  ): UnitStream {
    const wanted: UnitRef[] = [];
    for (const { kind, table } of tables) {
      for (let row = 0; row < table.size; row++) {
        if (!inFile(table.fileAt(row))) continue;
        wanted.push({ kind, key: table.keyAt(row), location: table.locationAt(row) });
      }
    }
    return new UnitStream(pages, wanted);
  }

  /**
   * Reads about `bytesMax` bytes of units, and at least one unit. An empty result marks the end. Calls must not
   * overlap.
   */
  next(bytesMax: number, done: StoreDone<readonly StreamedUnit[]>): void {
    const first = this.#units[this.#at];
    if (first === undefined) {
      this.close(() => done({ ok: true, value: [] }));
      return;
    }
    this.#reading = true;
    this.#open(first.location.file, (opened) => {
      if (opened.ok && this.#closing === undefined) {
        this.#readRun(opened.value, bytesMax, (read) => this.#end(read, done));
      } else this.#end(opened.ok ? { ok: false, failure: FILE_CLOSED } : opened, done);
    });
  }

  #end(read: StoreResult<readonly StreamedUnit[]>, done: StoreDone<readonly StreamedUnit[]>): void {
    this.#reading = false;
    const closing = this.#closing;
    if (closing !== undefined) {
      this.#closeFile(closing);
      done({ ok: false, failure: FILE_CLOSED });
    } else if (read.ok) done(read);
    else this.#closeFile(() => done(read));
  }

  /** Closes the file, after the read in flight has finished. If there was no such read, `next` can reopen it. */
  close(done: () => void): void {
    if (this.#reading) this.#closing = done;
    else this.#closeFile(done);
  }

  #closeFile(done: () => void): void {
    const file = this.#file;
    this.#file = undefined;
    if (file === undefined) done();
    else this.#pages.disk.close(file.handle, () => done());
  }

  #path(file: number): string {
    return `${this.#pages.folder}/${numberedName("pages", file)}`;
  }

  #open(number: number, done: StoreDone<FileHandle>): void {
    if (this.#file?.number === number) {
      done({ ok: true, value: this.#file.handle });
      return;
    }
    this.#closeFile(() => {
      const path = this.#path(number);
      this.#pages.disk.open(path, { mode: "read" }, (opened) => {
        if (!opened.ok) {
          const missing = opened.error.code === "not-found";
          const failure = missing
            ? corruptionFailure(path, "is missing")
            : diskFailure(opened.error, path);
          done({ ok: false, failure });
          return;
        }
        this.#file = { number, handle: opened.value };
        this.#checkHeader(number, opened.value, done);
      });
    });
  }

  #checkHeader(number: number, handle: FileHandle, done: StoreDone<FileHandle>): void {
    const { disk, crc32, group } = this.#pages;
    const path = this.#path(number);
    const range = { file: handle, path, position: 0, length: FILE_HEADER_BYTES };
    readExactly(disk, range, (read) => {
      if (!read.ok) {
        done(read);
        return;
      }
      const problem = checkFileHeader(read.value, { kind: "pages", group, number }, crc32);
      if (problem !== undefined) done({ ok: false, failure: corruptionFailure(path, problem) });
      else done({ ok: true, value: handle });
    });
  }

  /**
   * Reads the next units of one file with a single read of about `bytesMax` bytes, which includes any obsolete records
   * between them.
   */
  #readRun(file: FileHandle, bytesMax: number, done: StoreDone<readonly StreamedUnit[]>): void {
    const first = must(this.#units[this.#at], "the next unit to read");
    const start = first.location.position;
    let end = start + first.location.length;
    let count = 1;
    for (;;) {
      const next = this.#units[this.#at + count];
      if (next === undefined || next.location.file !== first.location.file) break;
      const nextEnd = next.location.position + next.location.length;
      if (nextEnd - start > bytesMax) break;
      end = Math.max(end, nextEnd);
      count += 1;
    }
    const path = this.#path(first.location.file);
    const range = { file, path, position: start, length: end - start };
    readExactly(this.#pages.disk, range, (read) => {
      if (!read.ok) {
        done(read);
        return;
      }
      const units: StreamedUnit[] = [];
      for (let i = 0; i < count; i++) {
        const unit = this.#extract(
          must(this.#units[this.#at + i], "the next unit to read"),
          start,
          read.value,
        );
        if (unit === undefined) {
          const at = this.#units[this.#at + i]?.location.position;
          done({
            ok: false,
            failure: corruptionFailure(path, `the unit at offset ${at} is corrupt`),
          });
          return;
        }
        units.push(unit);
      }
      this.#at += count;
      done({ ok: true, value: units });
    });
  }

  #extract(wanted: UnitRef, start: number, window: Uint8Array): StreamedUnit | undefined {
    const { kind, key, location } = wanted;
    const from = location.position - start;
    const record = window.subarray(from, from + location.length);
    const bytes = checkUnitRecord(record, { kind, key, crc: location.crc }, this.#pages.crc32);
    return bytes === undefined ? undefined : { kind, key, bytes, record, crc: location.crc };
  }
}

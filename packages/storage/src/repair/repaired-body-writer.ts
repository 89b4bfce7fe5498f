/**
 * Durably writes message bodies that were fetched from peers to replace corrupt ones. They go into a dedicated body
 * segment (a file that holds only message bodies), one block per Raft log entry.
 */
import type { Crc32, GroupId } from "@kqueuey/base";
import type { GroupStoreLimits } from "../api/group-deps.ts";
import { encodeBlock, type OffsetRecord } from "../bodies/body-block.ts";
import type { EntryLocation } from "../bodies/entry-map.ts";
import { bodySegmentRef, type SegmentRef } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import type { Disk } from "../io/disk.ts";
import { encodeFileHeader, FILE_HEADER_BYTES } from "../io/file-header.ts";
import { FileAppender, failureOf, runSteps, type SpaceReserve } from "../io/files.ts";
import type { StoreDone } from "../io/store-result.ts";

/** Dependencies of `RepairedBodyWriter`. */
export interface RepairedBodyWriterDeps {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly group: GroupId;
  readonly reserve: SpaceReserve;
  readonly source: SegmentSource;
  /** The directory that contains the body segments. */
  readonly folder: string;
  /** A body segment is closed once it reaches `bodySegmentBytes`. */
  readonly limits: Pick<GroupStoreLimits, "bodySegmentBytes">;
}

interface Job {
  readonly index: number;
  /** Ascending by offset. */
  readonly records: readonly OffsetRecord[];
  readonly done: StoreDone<EntryLocation>;
}

/** Appends blocks of repaired records to a body segment, one write at a time. */
export class RepairedBodyWriter {
  readonly #deps: RepairedBodyWriterDeps;
  readonly #jobs: Job[] = [];
  #target: { readonly number: number; readonly appender: FileAppender } | undefined;
  #busy = false;
  #stopped = false;

  constructor(deps: RepairedBodyWriterDeps) {
    this.#deps = deps;
  }

  /** The body segment that is being written: it may be neither removed nor compacted. */
  get writing(): SegmentRef | undefined {
    return this.#target === undefined ? undefined : bodySegmentRef(this.#target.number);
  }

  /** Durably writes the records as a block and reports its location. */
  write(job: Job): void {
    this.#jobs.push(job);
    this.#next();
  }

  /** Closes the current file so that it can be removed, unless a write is in flight. */
  closeIfIdle(): void {
    if (this.#busy) return;
    this.#target?.appender.close(() => undefined);
    this.#target = undefined;
  }

  /** Closes the file. Queued writes never complete. */
  stop(): void {
    this.#stopped = true;
    this.#target?.appender.close(() => undefined);
  }

  #next(): void {
    const job = this.#busy || this.#stopped ? undefined : this.#jobs.shift();
    if (job === undefined) return;
    this.#busy = true;
    const { disk, source, reserve, folder, crc32, group, limits } = this.#deps;
    const isNew = this.#target === undefined;
    if (this.#target === undefined) {
      const number = source.takeNumber();
      this.#target = { number, appender: new FileAppender(disk, source.path(number), reserve) };
    }
    const { number, appender } = this.#target;
    const header = isNew ? [encodeFileHeader({ kind: "bodies", group, number }, crc32)] : [];
    const position = isNew ? FILE_HEADER_BYTES : appender.length;
    const chunks = encodeBlock(job.index, job.records, crc32);
    runSteps(
      [
        (next) => (isNew ? appender.create(next) : next(undefined)),
        (next) => appender.write([...header, ...chunks], next),
        (next) => appender.sync(next),
        (next) => {
          if (isNew) disk.syncDirectory(folder, (result) => next(failureOf(result, folder)));
          else next(undefined);
        },
      ],
      (failure) => {
        this.#busy = false;
        if (this.#stopped) return;
        if (failure === undefined) {
          source.addBodySegment(number, appender.length);
          // Close a full segment, because only closed segments can be compacted and removed.
          if (appender.length >= limits.bodySegmentBytes) {
            this.#target = undefined;
            appender.close(() => undefined);
          }
          job.done({ ok: true, value: locationOf(number, position, { chunks, crc32 }) });
        } else {
          // The next block goes to a new file.
          this.#target = undefined;
          if (isNew) appender.discard(() => undefined);
          else appender.close(() => undefined);
          job.done({ ok: false, failure });
        }
        this.#next();
      },
    );
  }
}

function locationOf(
  number: number,
  position: number,
  block: { readonly chunks: readonly Uint8Array[]; readonly crc32: Crc32 },
): EntryLocation {
  let length = 0;
  let crc = 0;
  for (const chunk of block.chunks) {
    length += chunk.length;
    crc = block.crc32(chunk, crc);
  }
  return { segment: bodySegmentRef(number), position, length, kind: 0, crc };
}

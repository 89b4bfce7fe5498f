/**
 * Reads entry data from both kinds of segment file: the node's WAL segments, and this Raft group's body segments, which
 * hold message bodies that were compacted or came with a snapshot. A segment is pinned (protected from deletion) while
 * it is being read or a snapshot needs it.
 */
import { assert, type Crc32, type GroupId, must } from "@kqueuey/base";
import type { Disk, FileHandle } from "../io/disk.ts";
import {
  checkFileHeader,
  FILE_HEADER_BYTES,
  isHeaderCorrupt,
  numberedName,
} from "../io/file-header.ts";
import { FILE_CLOSED, readExactly } from "../io/files.ts";
import {
  corruptionFailure,
  diskFailure,
  type StoreDone,
  type StoreFailure,
  type StoreResult,
} from "../io/store-result.ts";
import type { SegmentId, Wal } from "../wal/types.ts";
import { isBodySegment, type SegmentRef, segmentNumber } from "./segment-ledger.ts";

/** Maximum number of open body segment files. */
const OPEN_FILES_MAX = 16;

/** A range of one segment's bytes. */
export interface SegmentBytes {
  readonly segment: SegmentRef;
  readonly position: number;
  readonly length: number;
}

interface BodySegment {
  readonly number: number;
  /** The durable length, which is what a manifest may reference. */
  bytes: number;
  pins: number;
  /** After entries are moved out, the segment is kept until the manifest with this sequence number is durable. */
  heldUntil: number;
  handle: FileHandle | undefined;
  /** Completions waiting for the file to open. */
  opening: ((result: StoreResult<FileHandle>) => void)[] | undefined;
}

/** Dependencies of `SegmentSource`. */
export interface SegmentSourceDeps {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly wal: Pick<Wal, "has" | "read" | "pin" | "unpin">;
  readonly group: GroupId;
  /** The directory that contains the body segments. */
  readonly folder: string;
}

/** Reads and pins segments of both kinds, and manages the group's body segment files. */
export class SegmentSource {
  readonly #deps: SegmentSourceDeps;
  readonly #bodies = new Map<number, BodySegment>();
  /**
   * For each WAL segment that entries were moved out of, the sequence number of the first manifest that no longer needs
   * it.
   */
  readonly #walHeld = new Map<SegmentRef, number>();
  /** The sequence number of the first manifest that is certain to reflect every move so far. */
  #movedUntil = 0;
  readonly #retired = new Set<number>();
  #nextNumber: number;
  #closed = false;

  /** `nextNumber` must be greater than the number of every body segment file in the directory. */
  constructor(deps: SegmentSourceDeps, nextNumber = 1) {
    this.#deps = deps;
    this.#nextNumber = nextNumber;
  }

  takeNumber(): number {
    return this.#nextNumber++;
  }

  path(number: number): string {
    return `${this.#deps.folder}/${numberedName("bodies", number)}`;
  }

  /** Registers a body segment whose first `bytes` bytes are durable. Call it again as the segment grows. */
  addBodySegment(number: number, bytes: number): void {
    const known = this.#bodies.get(number);
    if (known !== undefined) {
      assert(bytes >= known.bytes, "a body segment only grows");
      known.bytes = bytes;
      return;
    }
    this.#nextNumber = Math.max(this.#nextNumber, number + 1);
    this.#bodies.set(number, {
      number,
      bytes,
      pins: 0,
      heldUntil: 0,
      handle: undefined,
      opening: undefined,
    });
  }

  bodySegments(): readonly { readonly number: number; readonly bytes: number }[] {
    return [...this.#bodies.values()].map(({ number, bytes }) => ({ number, bytes }));
  }

  /**
   * Marks a body segment whose file has been lost. A deleted file stays readable while it is open, so compaction may
   * still save its bodies. Returns false if the segment is no longer in use.
   */
  retire(number: number): boolean {
    if (this.#bodies.has(number)) this.#retired.add(number);
    return this.#retired.has(number);
  }

  /** The numbers of the body segments that must be compacted however much of them is live. */
  get retired(): ReadonlySet<number> {
    return this.#retired;
  }

  get bodyBytes(): number {
    let bytes = 0;
    for (const segment of this.#bodies.values()) bytes += segment.bytes;
    return bytes;
  }

  get bodyCount(): number {
    return this.#bodies.size;
  }

  has(ref: SegmentRef): boolean {
    if (isBodySegment(ref)) return this.#bodies.has(segmentNumber(ref));
    return this.#deps.wal.has(segmentNumber(ref) as SegmentId);
  }

  /** Reads exactly the requested bytes. A short read is reported as corruption. */
  read(range: SegmentBytes, done: StoreDone<Uint8Array>): void {
    // A read that started before a snapshot was installed may continue into segments that were reclaimed since.
    if (this.#closed) done({ ok: false, failure: FILE_CLOSED });
    else if (isBodySegment(range.segment)) this.#readBodies(range, done);
    else this.#readLog(range, done);
  }

  pin(ref: SegmentRef): void {
    if (isBodySegment(ref)) this.#body(ref).pins += 1;
    else this.#deps.wal.pin(segmentNumber(ref) as SegmentId);
  }

  unpin(ref: SegmentRef): void {
    if (!isBodySegment(ref)) {
      this.#deps.wal.unpin(segmentNumber(ref) as SegmentId);
      return;
    }
    const segment = this.#body(ref);
    assert(segment.pins > 0, "only a pinned segment can be unpinned");
    segment.pins -= 1;
  }

  /** Keeps a segment that an entry was moved out of until manifest `sequence` is durable. */
  holdUntil(ref: SegmentRef, sequence: number): void {
    this.#movedUntil = Math.max(this.#movedUntil, sequence);
    if (isBodySegment(ref)) this.#body(ref).heldUntil = sequence;
    else this.#walHeld.set(ref, sequence);
  }

  /** Whether a move still requires the segment to be kept, given that manifest `sequence` is durable. */
  isHeld(ref: SegmentRef, sequence: number): boolean {
    const until = isBodySegment(ref) ? this.#body(ref).heldUntil : (this.#walHeld.get(ref) ?? 0);
    return until > sequence;
  }

  /** Whether manifest `sequence` may still reference a moved entry at its old location. */
  hasMovedSince(sequence: number): boolean {
    return this.#movedUntil > sequence;
  }

  /** Called when a WAL segment is reclaimed. */
  forgetLogSegment(ref: SegmentRef): void {
    this.#walHeld.delete(ref);
  }

  /** Deletes an unreferenced body segment. Returns false if it is still pinned or being opened. */
  removeBodySegment(ref: SegmentRef): boolean {
    const segment = this.#body(ref);
    if (segment.pins > 0 || segment.opening !== undefined) return false;
    this.#bodies.delete(segment.number);
    this.#retired.delete(segment.number);
    const { disk } = this.#deps;
    const remove = (): void => disk.remove(this.path(segment.number), () => undefined);
    // Errors are ignored: no manifest references the file, so the next start deletes it.
    if (segment.handle === undefined) remove();
    else disk.close(segment.handle, remove);
    return true;
  }

  /** Closes every file, waiting for reads in flight. Later reads fail with `closed`. */
  close(): void {
    this.#closed = true;
    for (const segment of this.#bodies.values()) if (segment.pins === 0) this.#closeFile(segment);
  }

  #body(ref: SegmentRef): BodySegment {
    return must(this.#bodies.get(segmentNumber(ref)), "the body segment exists");
  }

  #readLog(range: SegmentBytes, done: StoreDone<Uint8Array>): void {
    const segment = segmentNumber(range.segment) as SegmentId;
    const { position, length } = range;
    this.#deps.wal.read({ segment, position, length }, (result) => {
      if (!result.ok) {
        const { code, message } = result.failure;
        done({ ok: false, failure: { code, message } });
      } else if (result.value.length < length) {
        done({
          ok: false,
          failure: corruptionFailure(
            `WAL segment ${segment}`,
            `ends before offset ${position + length}`,
          ),
        });
      } else {
        done({ ok: true, value: result.value });
      }
    });
  }

  #readBodies(range: SegmentBytes, done: StoreDone<Uint8Array>): void {
    const segment = this.#body(range.segment);
    const path = this.path(segment.number);
    if (range.position + range.length > segment.bytes) {
      done({
        ok: false,
        failure: corruptionFailure(path, `ends before offset ${range.position + range.length}`),
      });
      return;
    }
    segment.pins += 1;
    const finish: StoreDone<Uint8Array> = (result) => {
      segment.pins -= 1;
      if (this.#closed && segment.pins === 0) this.#closeFile(segment);
      done(result);
    };
    this.#open(segment, (opened) => {
      if (!opened.ok) {
        finish(opened);
        return;
      }
      const { position, length } = range;
      readExactly(this.#deps.disk, { file: opened.value, path, position, length }, finish);
    });
  }

  #open(segment: BodySegment, done: StoreDone<FileHandle>): void {
    if (segment.handle !== undefined) {
      // Reinsert the segment, because the map's order is the LRU order.
      this.#bodies.delete(segment.number);
      this.#bodies.set(segment.number, segment);
      done({ ok: true, value: segment.handle });
      return;
    }
    if (segment.opening !== undefined) {
      segment.opening.push(done);
      return;
    }
    segment.opening = [done];
    this.#closeIdle();
    const path = this.path(segment.number);
    this.#deps.disk.open(path, { mode: "read" }, (opened) => {
      if (!opened.ok) {
        const missing = opened.error.code === "not-found";
        const failure = missing
          ? corruptionFailure(path, "is missing")
          : diskFailure(opened.error, path);
        this.#opened(segment, { ok: false, failure });
        return;
      }
      this.#checkHeader(segment, opened.value, (failure) => {
        if (failure === undefined) segment.handle = opened.value;
        else this.#deps.disk.close(opened.value, () => undefined);
        const result: StoreResult<FileHandle> =
          failure === undefined ? { ok: true, value: opened.value } : { ok: false, failure };
        this.#opened(segment, result);
      });
    });
  }

  #opened(segment: BodySegment, result: StoreResult<FileHandle>): void {
    const waiting = segment.opening ?? [];
    segment.opening = undefined;
    for (const done of waiting) done(result);
  }

  #checkHeader(
    segment: BodySegment,
    file: FileHandle,
    done: (failure: StoreFailure | undefined) => void,
  ): void {
    const { disk, crc32, group } = this.#deps;
    const path = this.path(segment.number);
    readExactly(disk, { file, path, position: 0, length: FILE_HEADER_BYTES }, (read) => {
      if (!read.ok) {
        done(read.failure);
        return;
      }
      const identity = { kind: "bodies", group, number: segment.number } as const;
      const problem = checkFileHeader(read.value, identity, crc32);
      // The scrub rewrites a corrupt header. The blocks stay readable, because the entry map has their checksums.
      const isUsable = problem === undefined || isHeaderCorrupt(read.value, crc32);
      done(isUsable ? undefined : corruptionFailure(path, problem));
    });
  }

  /** Closes unpinned files, least recently used first, until fewer than `OPEN_FILES_MAX` are open. */
  #closeIdle(): void {
    let open = 0;
    for (const segment of this.#bodies.values()) if (segment.handle !== undefined) open += 1;
    for (const segment of this.#bodies.values()) {
      if (open < OPEN_FILES_MAX) return;
      if (segment.handle === undefined || segment.pins > 0) continue;
      if (this.#retired.has(segment.number)) continue;
      this.#closeFile(segment);
      open -= 1;
    }
  }

  #closeFile(segment: BodySegment): void {
    if (segment.handle === undefined) return;
    this.#deps.disk.close(segment.handle, () => undefined);
    segment.handle = undefined;
  }
}

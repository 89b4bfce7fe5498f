/**
 * Preallocates WAL segment files and recycles reclaimed segments. It runs one task at a time, so that file names become
 * durable in id order and a missing id means corruption.
 *
 * A new segment is zero-filled and fsynced under a temporary name (the draft), then renamed. A reclaimed segment is
 * only renamed. Its old contents become invalid, because the segment id in their headers no longer matches the file
 * name. On a full disk allocation is retried periodically.
 *
 * While another segment is ready, the draft is filled in proportion to the writes to the active segment. Filling it at
 * once would occupy the disk and a core and delay all other work. While the WAL is idle, filling continues at full
 * speed, so that a burst after a quiet period finds all segments ready.
 *
 * A partly filled draft is kept when a recycled segment is used first. Discarding the draft each time would increase
 * the WAL's disk writes by 25 %. Only an idle WAL that has all its spares discards it.
 */
import { assert } from "@kqueuey/base";
import type { Disk, DiskError, DiskResult, FileHandle } from "../io/disk.ts";
import { nextSegment, segmentPath } from "./segments.ts";
import type { SegmentId, WalConfig, WalDeps } from "./types.ts";

/** Draft bytes filled per byte written, so that the draft is complete when the active segment is two thirds full. */
const FILL_PER_WRITTEN = 1.5;
/** The number of slices in a segment. A draft is filled in whole slices. */
const SLICES = 256;
/** Maximum slices per request. Priorities are re-evaluated after each request. */
const SLICES_PER_REQUEST_MAX = 16;
const FILL_UNIT_BYTES = 4096;
/** The space of a surrendered segment stays free for this many retry intervals, so that paused work can resume. */
const SURRENDER_RETRIES = 2;
/** A WAL is slow if its last segment was active for this long. */
const SLOW_SEGMENT_MS = 600_000;

/** A segment file that is being zero-filled. */
interface Draft {
  readonly path: string;
  readonly file: FileHandle;
  filled: number;
}

/** A preallocated segment that is ready to be written. */
export interface ReadySegment {
  readonly id: SegmentId;
  /** Length of its file. */
  readonly bytes: number;
}

/** Callbacks from the allocator to the WAL writer. */
export interface AllocatorEvents {
  /** A task has finished, so another segment may be ready. */
  readonly changed: () => void;
  /** A disk request failed for a reason other than lack of space. */
  readonly failed: (error: DiskError, what: string) => void;
  /** Allocation failed for lack of space. Called once until the disk has recovered. */
  readonly noSpace: () => void;
}

/** Keeps `aheadSegments` segments ready for the writer, or one while the WAL is new. */
export class SegmentAllocator {
  readonly #disk: Disk;
  readonly #config: WalConfig;
  readonly #events: AllocatorEvents;
  readonly #reserveDeficitBytes: (() => number) | undefined;
  readonly #ready: ReadySegment[];
  readonly #reclaimed: ReadySegment[] = [];
  #lastId: number;
  #working = false;
  #stopped = false;
  /** A draft that is paused until more has been written or a segment is needed. */
  #draft: Draft | undefined;
  /** Bytes written to the active segment. */
  #writtenBytes = 0;
  /** The size of the draft or the reclaimed segment that is about to become ready. */
  #draftBytes = 0;
  #recycledBytes = 0;
  #isQuiet = false;
  #full = false;
  #nowMs = 0;
  #retryAtMs = 0;
  #takenAtMs: number | undefined;
  #isSlow = false;
  /** The segments up to this id are deleted instead of recycled. */
  #erasedUpTo = 0;

  /** `ready` ascends up to `lastId`, which is the highest id of any file, or 0 if there is none. */
  constructor(
    deps: Pick<WalDeps, "disk" | "reserveDeficitBytes"> & { readonly events: AllocatorEvents },
    config: WalConfig,
    found: { readonly ready: readonly ReadySegment[]; readonly lastId: number },
  ) {
    this.#disk = deps.disk;
    this.#events = deps.events;
    this.#reserveDeficitBytes = deps.reserveDeficitBytes;
    this.#config = config;
    this.#ready = [...found.ready];
    this.#lastId = found.lastId;
  }

  get ready(): number {
    return this.#ready.length;
  }

  get bytes(): number {
    let bytes = 0;
    for (const segment of this.#ready) bytes += segment.bytes;
    return bytes;
  }

  /** The size of the files that are not ready yet: the draft and the reclaimed segments. */
  get pendingBytes(): number {
    let bytes = this.#draftBytes + this.#recycledBytes;
    for (const segment of this.#reclaimed) bytes += segment.bytes;
    return bytes;
  }

  /** True if the disk had no space for the segments that should be ready. */
  get full(): boolean {
    return this.#full;
  }

  get working(): boolean {
    return this.#working || (this.#stopped && this.#draft !== undefined);
  }

  /** Takes the next segment to write, if one is ready. */
  take(): ReadySegment | undefined {
    const segment = this.#ready.shift();
    this.#writtenBytes = 0;
    this.#isSlow = this.#nowMs - (this.#takenAtMs ?? this.#nowMs) >= SLOW_SEGMENT_MS;
    this.#takenAtMs = undefined;
    this.work();
    return segment;
  }

  /** Accepts a reclaimed segment, which no reader and no record may still need. */
  recycle(segment: ReadySegment): void {
    this.#reclaimed.push(segment);
    this.work();
  }

  /** See `Wal.setErasing`. The running task may be renaming an old file to the next id. */
  setErasing(isErasing: boolean): number {
    // The last segments of a finished pass may still be waiting for their deletion.
    const lastReclaimed = Math.max(0, ...this.#reclaimed.map(({ id }) => id));
    this.#erasedUpTo = isErasing
      ? this.#lastId + Number(this.#working)
      : Math.min(this.#erasedUpTo, lastReclaimed);
    return this.#erasedUpTo;
  }

  /**
   * Deletes the newest ready segment, so that a compaction or a checkpoint can use its space. Nothing has been written
   * under its id, so the next segment gets that id again. It does nothing while another task is running.
   */
  surrender(): void {
    const segment = this.#working || this.#stopped ? undefined : this.#ready.pop();
    if (segment === undefined) return;
    this.#lastId = segment.id - 1;
    this.#recycledBytes = segment.bytes;
    this.#full = true;
    this.#retryAtMs = this.#nowMs + SURRENDER_RETRIES * this.#config.spaceRetryMs;
    this.#begin(() => this.#drop(segmentPath(this.#config.directory, segment.id)));
  }

  /** `writtenBytes` is the write position in the active segment. `isQuiet` is true if the WAL has been idle. */
  tick(nowMs: number, log: { readonly writtenBytes: number; readonly isQuiet: boolean }): void {
    this.#nowMs = nowMs;
    this.#takenAtMs ??= nowMs;
    this.#writtenBytes = log.writtenBytes;
    this.#isQuiet = log.isQuiet;
    this.work();
  }

  /** Starts no further task. The draft is completed if no segment is ready, and deleted otherwise. */
  stop(): void {
    this.#stopped = true;
    this.work();
  }

  /** After `stop` and while idle, provides one more segment for accepted appends. Returns false on a full disk. */
  allocateAnother(): boolean {
    const reclaimed = this.#reclaimed.shift();
    if (reclaimed !== undefined) this.#begin(() => this.#recycle(reclaimed));
    else if (this.#full) return false;
    else this.#begin(() => this.#createDraft());
    return true;
  }

  /** Starts the next task, if there is one and none is running. */
  work(): void {
    if (this.#working) return;
    if (this.#stopped) {
      const draft = this.#draft;
      if (draft !== undefined) this.#begin(() => this.#endDraft(draft));
      return;
    }
    const reclaimed = this.#reclaimed.shift();
    if (reclaimed !== undefined) {
      this.#begin(() => this.#recycle(reclaimed));
    } else if (this.#ready.length >= this.#wantedSegments) {
      this.#full = false;
      const draft = this.#draft;
      const hasAllSpares =
        this.#ready.length >= this.#config.aheadSegments + this.#config.spareSegments;
      if (draft !== undefined && this.#isQuiet && hasAllSpares)
        this.#begin(() => this.#endDraft(draft));
    } else if (!this.#full || this.#draft !== undefined) {
      this.#begin(() => this.#resumeDraft());
    } else if (this.#nowMs >= this.#retryAtMs) {
      this.#begin(() => this.#retryIfSpace());
    }
  }

  /**
   * The number of segments to keep ready. A WAL that has hardly been written needs little disk space, and a slow one
   * can wait for its previous segment to be recycled.
   */
  get #wantedSegments(): number {
    const { aheadSegments, preallocateAfter, segmentBytes } = this.#config;
    if (this.#writtenBytes >= preallocateAfter * segmentBytes) return aheadSegments;
    if (this.#lastId <= 2) return 1;
    const waits = this.#isSlow && !this.#full;
    return Math.max(1, aheadSegments - Number(waits));
  }

  #begin(task: () => void): void {
    this.#working = true;
    task();
  }

  #end(): void {
    this.#recycledBytes = 0;
    this.#draftBytes = this.#draft?.filled ?? 0;
    this.#working = false;
    this.#events.changed();
    this.work();
  }

  #recycle(segment: ReadySegment): void {
    const path = segmentPath(this.#config.directory, segment.id);
    this.#recycledBytes = segment.bytes;
    const kept = this.#config.aheadSegments + this.#config.spareSegments;
    const reuse = this.#ready.length < kept && segment.bytes === this.#config.segmentBytes;
    if (reuse && segment.id > this.#erasedUpTo)
      this.#assignId(path, segment.bytes, () => this.#drop(path));
    else this.#drop(path);
  }

  #drop(path: string): void {
    this.#disk.remove(path, (removed) => {
      if (!this.#succeeded(removed, path)) return;
      this.#recycledBytes = 0;
      this.#disk.syncDirectory(this.#config.directory, (synced) => {
        if (this.#succeeded(synced, path)) this.#end();
      });
    });
  }

  #createDraft(): void {
    const path = this.#draftPath();
    this.#disk.remove(path, (removed) => {
      if (!this.#succeeded(removed, path)) return;
      this.#disk.open(path, { mode: "create" }, (opened) => {
        if (opened.ok) this.#fill({ path, file: opened.value, filled: 0 });
        else this.#draftFailed(opened.error);
      });
    });
  }

  /**
   * Whether to fill at full speed: no segment is ready, the WAL is closing, or the disk was full. Having a ready
   * segment also matters for recovery, which uses the gap in the ids to detect that the active segment is missing.
   */
  get #isUrgent(): boolean {
    return this.#stopped || this.#full || this.#ready.length === 0;
  }

  #resumeDraft(): void {
    const draft = this.#draft;
    this.#draft = undefined;
    if (draft === undefined) this.#createDraft();
    else this.#fill(draft);
  }

  #fill(draft: Draft): void {
    const from = draft.filled;
    const bytes = this.#dueBytes(from);
    if (bytes === 0) {
      this.#pause(draft);
      return;
    }
    const to = from + bytes;
    this.#disk.allocate(draft.file, { from, to }, (allocated) => {
      draft.filled = to;
      if (allocated.ok) this.#draftBytes = to;
      if (!allocated.ok) this.#closeDraft(draft, allocated.error);
      else if (to === this.#config.segmentBytes) this.#closeDraft(draft, undefined);
      else this.#continueOrPause(draft);
    });
  }

  /** Returns how many bytes to fill now, given that `filled` bytes are done. */
  #dueBytes(filled: number): number {
    const { segmentBytes } = this.#config;
    const left = segmentBytes - filled;
    const part = segmentBytes / SLICES;
    const slice = Math.max(FILL_UNIT_BYTES, part - (part % FILL_UNIT_BYTES));
    const inStep = Math.floor(this.#writtenBytes * FILL_PER_WRITTEN) - filled;
    const due = this.#isUrgent || this.#isQuiet ? left : Math.min(left, inStep);
    if (due < Math.min(slice, left)) return 0;
    return Math.min(due === left ? left : due - (due % slice), slice * SLICES_PER_REQUEST_MAX);
  }

  /**
   * Continues filling the draft, or pauses it in two cases: a reclaimed segment is waiting, which only needs a rename,
   * or the WAL is closing and already has a segment ready.
   */
  #continueOrPause(draft: Draft): void {
    const isWanted = this.#stopped ? this.#ready.length === 0 : this.#reclaimed.length === 0;
    if (isWanted) {
      this.#fill(draft);
      return;
    }
    this.#pause(draft);
    this.work();
  }

  #endDraft(draft: Draft): void {
    this.#draft = undefined;
    if (this.#ready.length === 0) {
      this.#fill(draft);
      return;
    }
    this.#disk.close(draft.file, (closed) => {
      if (closed.ok) this.#drop(draft.path);
      else this.#draftFailed(closed.error);
    });
  }

  #pause(draft: Draft): void {
    this.#draft = draft;
    this.#working = false;
  }

  #closeDraft(draft: Draft, failed: DiskError | undefined): void {
    const { path } = draft;
    this.#disk.close(draft.file, (closed) => {
      if (failed !== undefined) this.#draftFailed(failed);
      else if (!closed.ok) this.#draftFailed(closed.error);
      else this.#keepDraft(path);
    });
  }

  /**
   * Turns the completed draft into a segment, unless it occupies the space of the released reserve file. Checkpoints
   * need that space, and only a checkpoint can free segments.
   */
  #keepDraft(path: string): void {
    const keep = (): void =>
      this.#assignId(path, this.#config.segmentBytes, () => this.#discardDraft());
    const left = this.#minFreeBytes;
    if (left === 0) keep();
    else
      this.#disk.freeBytes((free) =>
        free.ok && free.value < left ? this.#discardDraft() : keep(),
      );
  }

  /** The free space that a new segment must leave. The first segment of a WAL is exempt. */
  get #minFreeBytes(): number {
    if (this.#lastId === 0) return 0;
    return Math.min(this.#reserveDeficitBytes?.() ?? 0, this.#config.segmentBytes);
  }

  /** Durably renames the file at `path` to the next segment id. */
  #assignId(path: string, bytes: number, noSpace: () => void): void {
    const id = nextSegment(this.#lastId);
    const to = segmentPath(this.#config.directory, id);
    this.#disk.rename(path, to, (renamed) => {
      if (!renamed.ok && renamed.error.code === "no-space") {
        noSpace();
        return;
      }
      if (!this.#succeeded(renamed, path)) return;
      this.#lastId = id;
      this.#disk.syncDirectory(this.#config.directory, (synced) => {
        if (!this.#succeeded(synced, to)) return;
        assert((this.#ready.at(-1)?.id ?? 0) < id, "segments become ready in order");
        this.#ready.push({ id, bytes });
        this.#end();
      });
    });
  }

  /**
   * Retries allocation only if there is space for the segment. If another segment is ready, there must be space for two
   * segments, so that other files can still be written.
   */
  #retryIfSpace(): void {
    this.#disk.freeBytes((free) => {
      const { segmentBytes } = this.#config;
      const needed = segmentBytes + (this.#ready.length === 0 ? this.#minFreeBytes : segmentBytes);
      if (free.ok && free.value < needed) this.#wait();
      else this.#createDraft();
    });
  }

  #draftFailed(error: DiskError): void {
    if (error.code === "no-space") this.#discardDraft();
    else this.#fail(error, this.#draftPath());
  }

  /** Deletes the draft on a full disk, because other files need its space. */
  #discardDraft(): void {
    const first = !this.#full;
    this.#full = true;
    if (first) this.#events.noSpace();
    const path = this.#draftPath();
    this.#disk.remove(path, (removed) => {
      if (this.#succeeded(removed, path)) this.#wait();
    });
  }

  #wait(): void {
    this.#retryAtMs = this.#nowMs + this.#config.spaceRetryMs;
    this.#end();
  }

  /** Returns whether the request succeeded. A failure is fatal for the allocator and the WAL. */
  #succeeded(result: DiskResult<unknown>, what: string): boolean {
    if (!result.ok) this.#fail(result.error, what);
    return result.ok;
  }

  #fail(error: DiskError, what: string): void {
    this.#stopped = true;
    this.#working = false;
    if (this.#draft !== undefined) this.#disk.close(this.#draft.file, () => undefined);
    this.#draft = undefined;
    this.#events.failed(error, what);
  }

  #draftPath(): string {
    return `${this.#config.directory}/${DRAFT_NAME}`;
  }
}

/** The name of the segment file being filled. It is deleted at startup. */
export const DRAFT_NAME = "draft";

/**
 * Makes segments before they are needed, and takes reclaimed ones back. One task at a time: names are
 * made durable in the order of their ids, so that a missing one means damage.
 *
 * A new file is filled and synced under another name first; a reclaimed one is renamed, and its old
 * groups are void because their epoch is not its name. On a full disk it waits and asks now and then.
 *
 * While a segment is ready there is no hurry, and a new one is filled in step with what is written into the active one:
 * filled at once it would keep the disk and a core busy for as long as it takes, and everybody else waiting. While
 * nothing is written nobody waits, and it is filled on: a burst after a quiet time finds all segments ready.
 *
 * Whatever was filled of it stays when a reclaimed segment comes first: thrown away and begun anew for each
 * segment that is written, it would cost the disk a quarter of what the log does.
 */
import { assert } from "@kqueuey/base";
import type { Disk, DiskError, DiskResult, FileHandle } from "../io/disk.ts";
import { nextSegment, segmentPath } from "./segments.ts";
import type { SegmentId, WalConfig, WalDeps } from "./types.ts";

/** While there is time, so much is filled for each byte written: all of it when the active one is two thirds full. */
const FILL_PER_WRITTEN = 1.5;
/** A segment is filled in pieces of this part of it, or of whole multiples. */
const PIECES = 256;
/** Pieces filled by one request, at most: after each request it is seen what is wanted by now. */
const PIECES_MAX = 16;
const FILL_UNIT_BYTES = 4096;

/** A segment file on its way. */
interface Draft {
  readonly path: string;
  readonly file: FileHandle;
  filled: number;
}

/** A segment that can be written from its beginning. */
export interface ReadySegment {
  readonly id: SegmentId;
  /** Length of its file. */
  readonly bytes: number;
}

export interface SupplyEvents {
  /** One more segment is ready, or one was taken back. */
  readonly changed: () => void;
  /** The disk refused for another reason than space. */
  readonly failed: (error: DiskError, what: string) => void;
  /** The first time that a file could not be made since the last success. */
  readonly noSpace: () => void;
}

export class SegmentSupply {
  readonly #disk: Disk;
  readonly #config: WalConfig;
  readonly #events: SupplyEvents;
  readonly #owedBytes: (() => number) | undefined;
  readonly #ready: ReadySegment[];
  readonly #returned: ReadySegment[] = [];
  #lastId: number;
  #working = false;
  #stopped = false;
  /** A new file that rests until more has been written, or a segment is wanted. */
  #draft: Draft | undefined;
  /** Of the active segment. */
  #writtenBytes = 0;
  #isQuiet = false;
  #full = false;
  #nowMs = 0;
  #retryAtMs = 0;

  /** `ready` ascends to `lastId`, the highest id that any file has (0: none). */
  constructor(
    ports: Pick<WalDeps, "disk" | "owedBytes"> & { readonly events: SupplyEvents },
    config: WalConfig,
    found: { readonly ready: readonly ReadySegment[]; readonly lastId: number },
  ) {
    this.#disk = ports.disk;
    this.#events = ports.events;
    this.#owedBytes = ports.reserveDeficitBytes;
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

  /** The disk had no room for the segments that should be ready. */
  get full(): boolean {
    return this.#full;
  }

  get working(): boolean {
    return this.#working || (this.#stopped && this.#draft !== undefined);
  }

  /** The next segment to write, if one is ready. */
  take(): ReadySegment | undefined {
    const segment = this.#ready.shift();
    this.#writtenBytes = 0;
    this.work();
    return segment;
  }

  /** A reclaimed segment whose file nobody reads and no record needs. */
  giveBack(segment: ReadySegment): void {
    this.#returned.push(segment);
    this.work();
  }

  /** `writtenBytes`: how far the active segment is written; `isQuiet`: nothing was written for a while. */
  tick(nowMs: number, log: { readonly writtenBytes: number; readonly isQuiet: boolean }): void {
    this.#nowMs = nowMs;
    this.#writtenBytes = log.writtenBytes;
    this.#isQuiet = log.isQuiet;
    this.work();
  }

  /** No further task is begun. A new file is filled to its end when no segment is ready, else given up. */
  stop(): void {
    this.#stopped = true;
    this.work();
  }

  /** After `stop`, when nothing is under way: what the log accepted needs one more. False if there is no room for it. */
  makeAnother(): boolean {
    const returned = this.#returned.shift();
    if (returned !== undefined) this.#begin(() => this.#takeBack(returned));
    else if (this.#full) return false;
    else this.#begin(() => this.#make());
    return true;
  }

  /** Begins the next task, if there is one and none is under way. */
  work(): void {
    if (this.#working) return;
    if (this.#stopped) {
      const draft = this.#draft;
      if (draft !== undefined) this.#begin(() => this.#endDraft(draft));
      return;
    }
    const returned = this.#returned.shift();
    if (returned !== undefined) {
      this.#begin(() => this.#takeBack(returned));
    } else if (this.#ready.length >= this.#config.aheadSegments) {
      this.#full = false;
    } else if (!this.#full || this.#draft !== undefined) {
      this.#begin(() => this.#fillOn());
    } else if (this.#nowMs >= this.#retryAtMs) {
      this.#begin(() => this.#askForSpace());
    }
  }

  #begin(task: () => void): void {
    this.#working = true;
    task();
  }

  #end(): void {
    this.#working = false;
    this.#events.changed();
    this.work();
  }

  #takeBack(segment: ReadySegment): void {
    const path = segmentPath(this.#config.directory, segment.id);
    const kept = this.#config.aheadSegments + this.#config.spareSegments;
    const reuse = this.#ready.length < kept && segment.bytes === this.#config.segmentBytes;
    if (reuse) this.#name(path, segment.bytes, () => this.#drop(path));
    else this.#drop(path);
  }

  #drop(path: string): void {
    this.#disk.remove(path, (removed) => {
      if (!this.#carriedOut(removed, path)) return;
      this.#disk.syncDirectory(this.#config.directory, (synced) => {
        if (this.#carriedOut(synced, path)) this.#end();
      });
    });
  }

  #make(): void {
    const path = this.#draftPath();
    this.#disk.remove(path, (removed) => {
      if (!this.#carriedOut(removed, path)) return;
      this.#disk.open(path, { mode: "create" }, (opened) => {
        if (opened.ok) this.#fill({ path, file: opened.value, filled: 0 });
        else this.#draftFailed(opened.error);
      });
    });
  }

  /**
   * Nothing is ready, or somebody waits for the end: of this log, or of a full disk. A file after the active one
   * does more than save time: by it recovery knows that the active one, should it be missing, was there.
   */
  get #isHurried(): boolean {
    return this.#stopped || this.#full || this.#ready.length === 0;
  }

  #fillOn(): void {
    const draft = this.#draft;
    this.#draft = undefined;
    if (draft === undefined) this.#make();
    else this.#fill(draft);
  }

  #fill(draft: Draft): void {
    const from = draft.filled;
    const bytes = this.#dueBytes(from);
    if (bytes === 0) {
      this.#rest(draft);
      return;
    }
    const to = from + bytes;
    this.#disk.allocate(draft.file, { from, to }, (allocated) => {
      draft.filled = to;
      if (!allocated.ok) this.#closeDraft(draft, allocated.error);
      else if (to === this.#config.segmentBytes) this.#closeDraft(draft, undefined);
      else this.#goOn(draft);
    });
  }

  /** How much is to be filled now of a segment that is filled up to `filled`. */
  #dueBytes(filled: number): number {
    const { segmentBytes } = this.#config;
    const left = segmentBytes - filled;
    const part = segmentBytes / PIECES;
    const piece = Math.max(FILL_UNIT_BYTES, part - (part % FILL_UNIT_BYTES));
    const inStep = Math.floor(this.#writtenBytes * FILL_PER_WRITTEN) - filled;
    const due = this.#isHurried || this.#isQuiet ? left : Math.min(left, inStep);
    if (due < Math.min(piece, left)) return 0;
    return Math.min(due === left ? left : due - (due % piece), piece * PIECES_MAX);
  }

  /** A reclaimed segment comes first: it needs a name only. Nor does a log that is closing want more than one. */
  #goOn(draft: Draft): void {
    const isWanted = this.#stopped ? this.#ready.length === 0 : this.#returned.length === 0;
    if (isWanted) {
      this.#fill(draft);
      return;
    }
    this.#rest(draft);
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

  #rest(draft: Draft): void {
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

  /** Not in the room of a reserve that was given up: checkpoints need that, and only they give segments back. */
  #keepDraft(path: string): void {
    const keep = (): void => this.#name(path, this.#config.segmentBytes, () => this.#giveUpDraft());
    const left = this.#leftBytes;
    if (left === 0) keep();
    else
      this.#disk.freeBytes((free) => (free.ok && free.value < left ? this.#giveUpDraft() : keep()));
  }

  /** What a new segment has to leave free. A log's first one comes before all else. */
  get #leftBytes(): number {
    if (this.#lastId === 0) return 0;
    return Math.min(this.#owedBytes?.() ?? 0, this.#config.segmentBytes);
  }

  /** Gives the file at `path` the next id, durably. */
  #name(path: string, bytes: number, noSpace: () => void): void {
    const id = nextSegment(this.#lastId);
    const to = segmentPath(this.#config.directory, id);
    this.#disk.rename(path, to, (renamed) => {
      if (!renamed.ok && renamed.error.code === "no-space") {
        noSpace();
        return;
      }
      if (!this.#carriedOut(renamed, path)) return;
      this.#lastId = id;
      this.#disk.syncDirectory(this.#config.directory, (synced) => {
        if (!this.#carriedOut(synced, to)) return;
        assert((this.#ready.at(-1)?.id ?? 0) < id, "segments become ready in order");
        this.#ready.push({ id, bytes });
        this.#end();
      });
    });
  }

  /** A file is tried again only when there is room for it and as much again: others need some, too. */
  #askForSpace(): void {
    this.#disk.freeBytes((free) => {
      const { segmentBytes } = this.#config;
      const needed = segmentBytes + (this.#ready.length === 0 ? this.#leftBytes : segmentBytes);
      if (free.ok && free.value < needed) this.#wait();
      else this.#make();
    });
  }

  #draftFailed(error: DiskError): void {
    if (error.code === "no-space") this.#giveUpDraft();
    else this.#fail(error, this.#draftPath());
  }

  /** What was written of the draft takes room that others need. */
  #giveUpDraft(): void {
    const first = !this.#full;
    this.#full = true;
    if (first) this.#events.noSpace();
    const path = this.#draftPath();
    this.#disk.remove(path, (removed) => {
      if (this.#carriedOut(removed, path)) this.#wait();
    });
  }

  #wait(): void {
    this.#retryAtMs = this.#nowMs + this.#config.spaceRetryMs;
    this.#end();
  }

  /** False if the step failed, which ends the supply and the log. */
  #carriedOut(result: DiskResult<unknown>, what: string): boolean {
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

/** A segment file that is being filled: worth nothing after a restart. */
export const DRAFT_NAME = "draft";

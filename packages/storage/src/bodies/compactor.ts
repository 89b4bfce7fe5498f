/**
 * Compaction frees disk space. It copies the live (still needed) message bodies out of a segment that is mostly garbage
 * into a body segment, a file that holds only message bodies. The source segment can then be reclaimed.
 *
 * This order makes compaction crash-safe:
 * 1. The copies and their directory entry are fsynced.
 * 2. The entry map (the index of entry locations) is pointed at the copies, so that readers use them.
 * 3. A checkpoint manifest that references the copies becomes durable.
 * 4. The source is reclaimed once it has no readers.
 *
 * The group's store performs the last two steps. It is notified of every move and keeps the source until the next
 * manifest.
 */
import { assert, type Crc32, type GroupId, logIndex, must } from "@kqueuey/base";
import type { BodyFraming, LiveBodies } from "../api/store-types.ts";
import type { Disk } from "../io/disk.ts";
import { encodeFileHeader } from "../io/file-header.ts";
import {
  FileAppender,
  failureOf,
  runSteps,
  type SpaceReserve,
  type StepDone,
} from "../io/files.ts";
import type { StoreFailure } from "../io/store-result.ts";
import { EXACT_BLOCK, encodeBlock, INCOMPLETE_BLOCK, type OffsetRecord } from "./body-block.ts";
import type { BodyEntry, EntryLocation, EntryMap } from "./entry-map.ts";
import { LiveOffsets } from "./live-offsets.ts";
import { verifyRead } from "./range-cache.ts";
import { findRecord, type VerifiedRead } from "./record-finder.ts";
import type { Repairer } from "./repairer.ts";
import { bodySegmentRef, isBodySegment, type SegmentRef } from "./segment-ledger.ts";
import type { SegmentSource } from "./segment-source.ts";

/** Bytes read at a time; a larger entry is read alone. */
const READ_BYTES = 256 * 1024;
/** During erasure, a run also ends after this many bodies, because each may have to be extracted from its batch. */
const EXPANDED_BODIES_MAX = 1_000;
/** Entries separated by a larger gap are read separately. */
const READ_GAP = 32 * 1024;
/** Chunks of the entry map that are scanned in one step. */
const CHUNKS_PER_STEP = 8;
/** How much larger than twice its live bodies the open body segment may be. */
const TARGET_EXCESS_BYTES_MAX = 1024 * 1024;
/** Bytes copied between two fsyncs. */
const SYNC_BYTES = 4 * 1024 * 1024;

/** Dependencies of `Compactor`. */
export interface CompactorDeps {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly group: GroupId;
  readonly framing: BodyFraming;
  readonly reserve: SpaceReserve;
  /**
   * Free space that compaction must leave for the next checkpoint manifest. Without that manifest no segment can be
   * reclaimed.
   */
  readonly minFreeBytes: number;
  readonly map: EntryMap;
  readonly source: SegmentSource;
  readonly live: LiveBodies;
  readonly folder: string;
  /** A body segment is closed once it reaches this size. */
  readonly segmentBytesMax: number;
  /** The sequence number of the latest body read, and whether all reads up to a given number have completed. */
  readonly lastRead: () => number;
  readonly readsPast: (number: number) => boolean;
  /** The sequence number of the first manifest that is certain to reflect the current entry map. */
  readonly nextSequence: () => number;
  readonly repairer: Pick<Repairer, "repair" | "heldRecord">;
  readonly failed: (failure: StoreFailure) => void;
}

/** A block that has been written but that the entry map does not point at yet. */
interface Move {
  readonly index: number;
  readonly from: SegmentRef;
  readonly position: number;
  readonly length: number;
  /** CRC-32 of the whole block. */
  readonly crc: number;
  readonly bodies: number;
  readonly kind: number;
  /** The source location, if it is intact and holds dead bodies that were not copied. */
  readonly previous: EntryLocation | undefined;
}

interface Target {
  readonly number: number;
  readonly appender: FileAppender;
  named: boolean;
}

type Phase = "collect" | "copy" | "sync" | "move";

interface Task {
  readonly segment: SegmentRef;
  /** Entry map chunks that remain to be scanned, the next one last. */
  readonly chunks: number[];
  /** Entries from the scanned chunks that remain to be copied, the next one first. */
  entries: BodyEntry[];
  readonly liveOffsets: LiveOffsets;
  readonly done: (failure: StoreFailure | undefined) => void;
  phase: Phase;
  /** Body reads up to this sequence number may need a record that was already released when its entry was copied. */
  lastRead: number;
  /** Corrupt entries whose repair has been attempted. Their intact records are copied and the rest are lost. */
  readonly repaired: Set<number>;
}

/** Compacts one segment at a time, in small steps that the caller drives with `pump`. */
export class Compactor {
  /** While this is set, no dead body is copied, even if the entry becomes larger without it. */
  isErasing = false;
  /** The bytes that were written while `isErasing` was set. The eraser resets this count. */
  rewrittenBytes = 0;
  readonly #deps: CompactorDeps;
  #task: Task | undefined;
  #target: Target | undefined;
  #moves: Move[] = [];
  #unsynced = 0;
  #busy = false;
  #stopped = false;

  constructor(deps: CompactorDeps) {
    this.#deps = deps;
  }

  get running(): boolean {
    return this.#task !== undefined;
  }

  /** The segment being compacted, which must not be reclaimed meanwhile. */
  get reading(): SegmentRef | undefined {
    return this.#task?.segment;
  }

  /** The body segment being written, which must not be removed or compacted. */
  get writing(): SegmentRef | undefined {
    return this.#target === undefined ? undefined : bodySegmentRef(this.#target.number);
  }

  /**
   * Starts compacting `segment`, whose entries must no longer be in the Raft log. No other compaction may be running.
   */
  begin(segment: SegmentRef, done: (failure: StoreFailure | undefined) => void): void {
    assert(this.#task === undefined, "one compaction at a time");
    const { map, live } = this.#deps;
    this.#task = {
      segment,
      chunks: map.chunkNumbersOf(segment).reverse(),
      entries: [],
      liveOffsets: new LiveOffsets(map, live),
      done,
      phase: "collect",
      lastRead: 0,
      repaired: new Set(),
    };
  }

  /** Performs one step and returns the number of bytes that it processes. */
  pump(): number {
    const task = this.#task;
    if (task === undefined) this.#closeUnusedTarget();
    if (task === undefined || this.#busy || this.#stopped) return 0;
    switch (task.phase) {
      case "collect":
        this.#collect(task);
        return 0;
      case "copy":
        return this.#copy(task);
      case "sync":
        this.#sync(task);
        return 0;
      case "move":
        this.#move(task);
        return 0;
    }
  }

  /** Stops all work. The running compaction never completes. */
  stop(): void {
    this.#stopped = true;
    this.#task = undefined;
    this.#target?.appender.close(() => undefined);
    this.#target = undefined;
  }

  /** Closes a target that is unreferenced or mostly garbage, because an open one is neither removed nor compacted. */
  #closeUnusedTarget(): void {
    const { writing } = this;
    if (writing === undefined) return;
    const { ledger } = this.#deps.map;
    const excessBytes = (this.#target?.appender.length ?? 0) - 2 * ledger.liveBytes(writing);
    if (ledger.bodyEntries(writing) === 0 || excessBytes > TARGET_EXCESS_BYTES_MAX)
      this.closeTarget();
  }

  /** Closes the target body segment between two compactions, so that it can be compacted or removed itself. */
  closeTarget(): void {
    if (this.running) return;
    this.#target?.appender.close(() => undefined);
    this.#target = undefined;
  }

  #collect(task: Task): void {
    const { map } = this.#deps;
    for (let step = 0; step < CHUNKS_PER_STEP && task.entries.length === 0; step++) {
      const number = task.chunks.pop();
      if (number === undefined) {
        task.phase = this.#moves.length > 0 ? "sync" : "move";
        return;
      }
      for (const entry of map.bodyEntries(number)) {
        if (entry.location.segment === task.segment) task.entries.push(entry);
      }
    }
    if (task.entries.length === 0) return;
    task.entries.sort((a, b) => a.location.position - b.location.position);
    task.phase = "copy";
  }

  /** Copies the next run of neighbouring entries. */
  #copy(task: Task): number {
    const run = this.#takeRun(task);
    const first = must(run[0], "a run has an entry");
    const last = must(run.at(-1), "a run has an entry");
    const position = first.location.position;
    const length = last.location.position + last.location.length - position;
    const offsets = task.liveOffsets.find(run, task.entries);
    task.lastRead = this.#deps.lastRead();
    this.#busy = true;
    this.#deps.source.read({ segment: task.segment, position, length }, (read) => {
      if (this.#task !== task) return;
      if (!read.ok) {
        this.#fail(task, read.failure);
        return;
      }
      const reads = run.map(({ location }) => {
        const from = location.position - position;
        return verifyRead(this.#deps, location, read.value.subarray(from, from + location.length));
      });
      const corrupt = run.filter((entry, at) => {
        return reads[at]?.isIntact !== true && !task.repaired.has(entry.index);
      });
      if (corrupt.length > 0) {
        this.#repair(task, run, corrupt);
        return;
      }
      const chunks: Uint8Array[] = [];
      this.#ensureTarget();
      for (const [at, entry] of run.entries()) {
        this.#addBlock(task, entry, { read: must(reads[at], "a read"), offsets, chunks });
      }
      this.#write(task, chunks);
    });
    return length;
  }

  /**
   * Repairs the corrupt entries and then retries the run. Entries that the repair moved to another segment are skipped.
   */
  #repair(task: Task, run: readonly BodyEntry[], corrupt: readonly BodyEntry[]): void {
    let open = corrupt.length;
    for (const { index } of corrupt) {
      this.#deps.repairer.repair(logIndex(index), () => {
        task.repaired.add(index);
        open -= 1;
        if (open > 0 || this.#task !== task) return;
        const { map } = this.#deps;
        const here = run.filter((entry) => map.locate(entry.index)?.segment === task.segment);
        task.entries = [...here, ...task.entries];
        if (task.entries.length === 0) task.phase = "collect";
        this.#busy = false;
      });
    }
  }

  #takeRun(task: Task): BodyEntry[] {
    const run: BodyEntry[] = [];
    let start = 0;
    let end = 0;
    let bodies = 0;
    for (const entry of task.entries) {
      if (this.isErasing && bodies >= EXPANDED_BODIES_MAX) break;
      bodies += entry.total;
      const { position, length } = entry.location;
      if (run.length > 0 && (position - end > READ_GAP || position + length - start > READ_BYTES)) {
        break;
      }
      if (run.length === 0) start = position;
      end = position + length;
      run.push(entry);
    }
    task.entries = task.entries.slice(run.length);
    return run;
  }

  /** Queues the live records of one entry as a block. */
  #addBlock(
    task: Task,
    entry: BodyEntry,
    io: {
      readonly read: VerifiedRead;
      readonly offsets: ReadonlyMap<number, number[]>;
      readonly chunks: Uint8Array[];
    },
  ): void {
    const offsets = [...new Set(io.offsets.get(entry.index))].sort((a, b) => a - b);
    const { index } = entry;
    const { crc32 } = this.#deps;
    const isAllLive = this.#countBodies(io.read) === offsets.length;
    const mayCopyWhole = isAllLive || !this.isErasing;
    const { records, areAllLocal } = this.#extractRecords(entry, io.read, offsets, mayCopyWhole);
    let isExact = areAllLocal;
    let block = encodeBlock(index, records, crc32);
    // Small messages take more space as records than in their batch, and compaction must not make an entry larger.
    if (mayCopyWhole && io.read.isIntact && areAllLocal && io.read.verifiedBatches.size > 0) {
      const { bytes } = io.read;
      const isBlock = isBodySegment(entry.location.segment);
      const whole = isBlock ? [bytes] : encodeBlock(index, [{ offset: 0, bytes }], crc32);
      if (lengthOf(whole) < lengthOf(block)) {
        block = whole;
        isExact = isAllLive;
      }
    }
    const target = must(this.#target, "a body segment is open");
    const position = target.appender.length + lengthOf(io.chunks);
    io.chunks.push(...block);
    const length = lengthOf(block);
    let crc = 0;
    for (const chunk of block) crc = crc32(chunk, crc);
    // An entry that is copied whole also counts as entirely live, so it is not copied again until more of it has died.
    const bodies = areAllLocal ? offsets.length : records.length;
    const previous = io.read.isIntact && bodies < entry.total ? entry.location : undefined;
    let kind = isExact ? EXACT_BLOCK : 0;
    if (bodies < offsets.length) kind = INCOMPLETE_BLOCK;
    this.#moves.push({ index, from: task.segment, position, length, crc, bodies, kind, previous });
  }

  /** See `BodyFraming.countBodies`. The result is undefined unless the data is a whole and intact entry. */
  #countBodies({ bytes, table, isIntact }: VerifiedRead): number | undefined {
    if (!isIntact || (table !== undefined && table.ranges[0]?.offset !== 0)) return undefined;
    return this.#deps.framing.countBodies(bytes.subarray(table?.tableBytes));
  }

  /**
   * Extracts the records that are intact or repaired. Some may be absent, because a snapshot omits the bodies that its
   * sender had already released. It stops as soon as the entry is certain to be copied whole, because expanding
   * thousands of small messages from their batches would block the node.
   */
  #extractRecords(
    entry: BodyEntry,
    read: VerifiedRead,
    offsets: readonly number[],
    mayCopyWhole: boolean,
  ): { readonly records: readonly OffsetRecord[]; readonly areAllLocal: boolean } {
    const records: OffsetRecord[] = [];
    const isRepaired = (offset: number): boolean =>
      this.#deps.repairer.heldRecord({ entry: logIndex(entry.index), offset }) !== undefined;
    const hasAllRecords =
      read.isIntact && !isBodySegment(entry.location.segment) && !offsets.some(isRepaired);
    let areAllLocal = true;
    let extractedBytes = 0;
    for (const offset of offsets) {
      const ref = { entry: logIndex(entry.index), offset };
      const found = findRecord(this.#deps, { ref, location: entry.location }, () => read);
      areAllLocal &&= found.kind === "record";
      const bytes = found.kind === "record" ? found.record : this.#deps.repairer.heldRecord(ref);
      if (bytes !== undefined) records.push({ offset, bytes });
      extractedBytes += bytes?.length ?? 0;
      const isWholeSmaller = read.verifiedBatches.size > 0 && extractedBytes > read.bytes.length;
      if (mayCopyWhole && hasAllRecords && areAllLocal && isWholeSmaller) break;
    }
    return { records, areAllLocal };
  }

  #ensureTarget(): void {
    if (this.#target !== undefined) return;
    const { disk, source, reserve } = this.#deps;
    const number = source.takeNumber();
    const appender = new FileAppender(disk, source.path(number), reserve);
    this.#target = { number, appender, named: false };
  }

  #write(task: Task, chunks: readonly Uint8Array[]): void {
    const { crc32, group, segmentBytesMax } = this.#deps;
    const target = must(this.#target, "a body segment is open");
    const { appender, number } = target;
    const before = appender.length;
    const isNew = before === 0;
    const header = encodeFileHeader({ kind: "bodies", group, number }, crc32);
    if (isNew) this.#shiftMoves(header.length);
    runSteps(
      [
        (next) => this.#ensureFreeSpace(task, chunks, next),
        (next) => (isNew ? appender.create(next) : next(undefined)),
        (next) => appender.write(isNew ? [header, ...chunks] : chunks, next),
      ],
      (failure) => {
        this.#busy = false;
        if (this.#task !== task) return;
        if (failure !== undefined) {
          this.#fail(task, failure);
          return;
        }
        this.#unsynced += appender.length - before;
        if (this.isErasing) this.rewrittenBytes += appender.length - before;
        const enough = this.#unsynced >= SYNC_BYTES || appender.length >= segmentBytesMax;
        const next = task.entries.length > 0 ? "copy" : "collect";
        task.phase = enough ? "sync" : next;
      },
    );
  }

  #ensureFreeSpace(task: Task, chunks: readonly Uint8Array[], done: StepDone): void {
    const { disk, reserve, minFreeBytes, folder } = this.#deps;
    if (minFreeBytes === 0) {
      done(undefined);
      return;
    }
    const needed = lengthOf(chunks) + minFreeBytes;
    disk.freeBytes((free) => {
      if (this.#task !== task) return;
      if (!free.ok || free.value >= needed) done(undefined);
      else {
        reserve.release((freed) => {
          if (freed) this.#ensureFreeSpace(task, chunks, done);
          else
            done({
              code: "no-space",
              message: `${folder}: not enough free disk space for compaction`,
            });
        });
      }
    });
  }

  /** Shifts the pending moves past the header of a new file. */
  #shiftMoves(bytes: number): void {
    this.#moves = this.#moves.map((move) => ({ ...move, position: move.position + bytes }));
  }

  #sync(task: Task): void {
    const { disk, folder } = this.#deps;
    const target = must(this.#target, "a body segment is open");
    this.#busy = true;
    runSteps(
      [
        (next) => target.appender.sync(next),
        (next) => {
          if (target.named) next(undefined);
          else disk.syncDirectory(folder, (result) => next(failureOf(result, folder)));
        },
      ],
      (failure) => {
        this.#busy = false;
        if (this.#task !== task) return;
        if (failure !== undefined) {
          this.#fail(task, failure);
          return;
        }
        target.named = true;
        this.#unsynced = 0;
        this.#deps.source.addBodySegment(target.number, target.appender.length);
        task.phase = "move";
      },
    );
  }

  /** Points the entry map at the copies, once no in-flight read may need a record that they omit. */
  #move(task: Task): void {
    const { map, source, readsPast, nextSequence, segmentBytesMax } = this.#deps;
    if (this.#moves.length > 0) {
      if (!readsPast(task.lastRead)) return;
      const number = must(this.#target, "a body segment is open").number;
      const segment = bodySegmentRef(number);
      for (const { index, from, previous, ...block } of this.#moves) {
        const isMoved = map.move(index, from, { segment, ...block });
        if (isMoved && previous !== undefined) map.previous.note(index, previous);
      }
      source.holdUntil(task.segment, nextSequence());
      this.#moves = [];
    }
    const target = this.#target;
    if (target !== undefined && target.appender.length >= segmentBytesMax) {
      target.appender.close(() => undefined);
      this.#target = undefined;
    }
    if (task.entries.length > 0) task.phase = "copy";
    else if (task.chunks.length > 0) task.phase = "collect";
    else this.#finish(task, undefined);
  }

  /** Discards the pending moves. A target file that holds nothing else is deleted. */
  #fail(task: Task, failure: StoreFailure): void {
    this.#busy = false;
    this.#moves = [];
    this.#unsynced = 0;
    const target = this.#target;
    this.#target = undefined;
    if (failure.code !== "no-space") {
      this.#stopped = true;
      this.#deps.failed(failure);
      return;
    }
    if (target?.named === true) target.appender.close(() => undefined);
    else target?.appender.discard(() => undefined);
    this.#finish(task, failure);
  }

  #finish(task: Task, failure: StoreFailure | undefined): void {
    this.#task = undefined;
    task.done(failure);
  }
}

function lengthOf(chunks: readonly Uint8Array[]): number {
  return chunks.reduce((sum, { length }) => sum + length, 0);
}

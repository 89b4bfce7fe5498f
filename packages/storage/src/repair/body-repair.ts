/**
 * Repairs corrupt message bodies while the node is running. It fetches the whole Raft log entry if a peer still has the
 * entry in its log, and otherwise fetches the bodies one by one. Bodies fetched that way are written to a dedicated
 * segment file, and the entry map (the index of entry locations) is pointed at them. Bodies that no peer has are
 * recorded as lost and retried periodically, because a peer that is down may have them.
 */
import { type LogIndex, logIndex } from "@kqueuey/base";
import type { BodyRef, LiveBodies } from "../api/store-types.ts";
import { INCOMPLETE_BLOCK, type OffsetRecord } from "../bodies/body-block.ts";
import { intactRecords } from "../bodies/corruption-locator.ts";
import type { EntryLocation } from "../bodies/entry-map.ts";
import { findRecord, type VerifiedRead } from "../bodies/record-finder.ts";
import type { Repairer } from "../bodies/repairer.ts";
import {
  IN_MEMORY,
  isBodySegment,
  type SegmentRef,
  segmentNumber,
} from "../bodies/segment-ledger.ts";
import type { StoreFailure } from "../io/store-result.ts";
import { EntryRepairer, type EntryRepairerDeps } from "./entry-repair.ts";
import { readVerified } from "./repair-source.ts";
import { RepairedBodyWriter, type RepairedBodyWriterDeps } from "./repaired-body-writer.ts";

/** Backoff between attempts to fetch a lost body. It starts at this delay and doubles up to a minute. */
const RETRY_MS = 5_000;
const RETRY_MS_MAX = 60_000;
const CHECK_INTERVAL_MS = 500;
/** Interval between attempts to write repaired records that are only in memory. */
const WRITE_INTERVAL_MS = 5_000;
/** Maximum number of entries that background repair works on concurrently. */
const CONCURRENT_RETRIES_MAX = 4;

/** Dependencies of `BodyRepairer`. */
export interface BodyRepairerDeps extends EntryRepairerDeps, RepairedBodyWriterDeps {
  /** The live bodies, or undefined until the state machine has been restored. */
  live(): LiveBodies | undefined;
  /** Offsets of the entry's bodies that in-flight reads are still waiting for. */
  wantedOf(index: LogIndex): readonly number[];
  /** The sequence number of the first manifest that is certain to reflect the current entry map. */
  nextSequence(): number;
  /** Called after data on disk may have been replaced, so that cached reads are invalidated. */
  changed(): void;
  /** Called when a write fails for a reason other than a full disk. */
  failed(failure: StoreFailure): void;
}

/** The records of one entry that no peer had, and when to retry. */
interface LostRecords {
  readonly offsets: ReadonlySet<number>;
  readonly retryAtMs: number;
  readonly backoffMs: number;
}

/** The available data of an entry: the bytes read from disk, the records held in memory, and the records to write. */
interface CollectedRecords {
  readonly location: EntryLocation;
  readonly read: VerifiedRead | undefined;
  readonly held: readonly OffsetRecord[];
  readonly records: readonly OffsetRecord[];
}

/** Repairs the corrupt bodies of one group from its peers, and tracks those that are lost. */
export class BodyRepairer implements Repairer {
  readonly entries: EntryRepairer;
  readonly #deps: BodyRepairerDeps;
  readonly #writer: RepairedBodyWriter;
  /** Completion callbacks, for each entry that is being repaired. */
  readonly #waiting = new Map<LogIndex, (() => void)[]>();
  readonly #lost = new Map<LogIndex, LostRecords>();
  /** Repaired records held in memory, because their entry is still in the log or the disk was full. */
  readonly #held = new Map<LogIndex, readonly OffsetRecord[]>();
  #nowMs = 0;
  #nextCheckMs = 0;
  #nextWriteMs = 0;
  #stopped = false;

  constructor(deps: BodyRepairerDeps) {
    this.#deps = deps;
    this.entries = new EntryRepairer(deps);
    this.#writer = new RepairedBodyWriter(deps);
  }

  /** The body segment that is being written, which must not be removed. */
  get writing(): SegmentRef | undefined {
    return this.#writer.writing;
  }

  /** Closes that segment. Returns false if a write is in flight. */
  closeSegment(): boolean {
    this.#writer.closeIfIdle();
    return this.writing === undefined;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    this.#forgetRemovedEntries();
    const { writing } = this;
    const isUsed = writing !== undefined && this.#deps.map.ledger.bodyEntries(writing) > 0;
    if (!isUsed) this.#writer.closeIfIdle();
    this.#flushHeld();
    for (const [index, { retryAtMs }] of this.#lost) {
      if (this.#waiting.size >= CONCURRENT_RETRIES_MAX) return;
      if (nowMs >= retryAtMs && !this.#waiting.has(index)) this.#begin(index, []);
    }
  }

  /** True after `stop`, when no more repairs are attempted. */
  get isStopped(): boolean {
    return this.#stopped;
  }

  /** Stops all fetching and writing. Pending callbacks are called immediately, since nothing else would call them. */
  stop(): void {
    this.#stopped = true;
    this.#writer.stop();
    const waiting = [...this.#waiting.values()].flat();
    this.#waiting.clear();
    for (const done of waiting) done();
  }

  /**
   * Repairs as many of the entry's live bodies as possible. Completes immediately if all bodies at `offsets` are
   * already known to be lost. Without `offsets`, it completes immediately if any body of the entry is known to be lost.
   */
  repair(index: LogIndex, done: () => void, offsets: readonly number[] = []): void {
    const waiting = this.#waiting.get(index);
    const lost = this.#lost.get(index)?.offsets;
    // Callers do not wait again for bodies known to be lost, which are retried in the background. Newly found
    // corruption does start a repair.
    const isKnown = lost !== undefined && offsets.every((offset) => lost.has(offset));
    if (isKnown || this.#stopped) {
      done();
      return;
    }
    if (waiting !== undefined) {
      waiting.push(done);
      return;
    }
    this.#begin(index, [done]);
  }

  /** Whether the entry's corruption is confined to record contents, so that its other records can be served. */
  isPartlyCorrupt(index: LogIndex, done: (isPartial: boolean) => void): void {
    const location = this.#deps.map.locate(index);
    if (location === undefined || location.segment === IN_MEMORY) done(false);
    else readVerified(this.#deps, location, (read) => done(read?.corrupt !== undefined));
  }

  /** Returns a repaired record that is held in memory because it could not be written to its final location yet. */
  heldRecord(ref: BodyRef): Uint8Array | undefined {
    return this.#held.get(ref.entry)?.find(({ offset }) => offset === ref.offset)?.bytes;
  }

  hasLost(index: LogIndex): boolean {
    return this.#lost.has(index);
  }

  /** Lists the live bodies that no peer had at the last attempt. */
  lost(): readonly BodyRef[] {
    const alive = new Map<LogIndex, Set<number>>();
    const visit = (entry: LogIndex, offset: number): void => {
      if (this.#lost.get(entry)?.offsets.has(offset) !== true) return;
      const offsets = alive.get(entry);
      if (offsets === undefined) alive.set(entry, new Set([offset]));
      else offsets.add(offset);
    };
    for (const range of rangesOf(this.#lost.keys())) {
      this.#deps.live()?.visitLiveBodies(range, visit);
    }
    const refs: BodyRef[] = [];
    for (const entry of this.#lost.keys()) {
      const offsets = alive.get(entry);
      if (offsets === undefined) this.#lost.delete(entry);
      else for (const offset of [...offsets].sort((a, b) => a - b)) refs.push({ entry, offset });
    }
    return refs;
  }

  /**
   * Writes the repaired records that are held in memory, once their entries have left the log. Otherwise a restart
   * would have to fetch them again.
   */
  #flushHeld(): void {
    if (this.#nowMs < this.#nextWriteMs) return;
    this.#nextWriteMs = this.#nowMs + WRITE_INTERVAL_MS;
    for (const index of this.#held.keys()) {
      if (this.#waiting.size >= CONCURRENT_RETRIES_MAX) return;
      const isDue = index <= this.#deps.map.logBase && !this.#waiting.has(index);
      if (isDue) this.#begin(index, []);
    }
  }

  /** Forgets entries that are no longer in the entry map, since nothing needs them. */
  #forgetRemovedEntries(): void {
    for (const entries of [this.#lost, this.#held]) {
      for (const index of entries.keys()) {
        if (this.#deps.map.locate(index) === undefined) entries.delete(index);
      }
    }
  }

  #begin(index: LogIndex, waiting: (() => void)[]): void {
    this.#waiting.set(index, waiting);
    const location = this.#deps.map.locate(index);
    if (location === undefined || location.segment === IN_MEMORY) {
      this.#finish(index);
      return;
    }
    readVerified(this.#deps, location, (read) => {
      if (this.#stopped) return;
      if (read?.isIntact === true || isBodySegment(location.segment)) {
        this.#collect(index, location, read);
        return;
      }
      this.entries.fetch({ index, location, isRequired: false }, (data) => {
        if (this.#stopped) return;
        if (data === undefined) this.#collect(index, location, read);
        else if (this.#deps.map.locate(index)?.segment !== location.segment) {
          // Compaction moved the entry meanwhile, without its corrupt records, so the fetched data was not stored.
          this.#begin(index, this.#waiting.get(index) ?? []);
        } else {
          this.#lost.delete(index);
          this.#held.delete(index);
          // A previously reassembled copy may lack some of the records.
          this.#deps.map.previous.forget(index);
          this.#finish(index);
        }
      });
    });
  }

  /**
   * Reassembles the entry's records from the intact local records and those that peers can supply. Released bodies are
   * not fetched, unless a read is waiting for them: that read will continue at the entry's new location.
   */
  #collect(index: LogIndex, location: EntryLocation, read: VerifiedRead | undefined): void {
    const records: OffsetRecord[] = [];
    const missing: number[] = [];
    const wanted = new Set([...this.#liveOffsets(index), ...this.#deps.wantedOf(index)]);
    for (const offset of wanted) {
      const ref = { entry: index, offset };
      const local =
        read === undefined ? undefined : findRecord(this.#deps, { ref, location }, () => read);
      const bytes = local?.kind === "record" ? local.record : this.heldRecord(ref);
      if (bytes === undefined) missing.push(offset);
      else records.push({ offset, bytes });
    }
    const localCount = records.length;
    const held = this.#held.get(index) ?? [];
    const isInMemory = records.some(({ offset, bytes }) => {
      return bytes === this.heldRecord({ entry: index, offset });
    });
    // Every record was readable without the repaired copies that are held in memory. Compaction has therefore written
    // those copies to disk with the entry, and they can be dropped.
    if (missing.length === 0 && !isInMemory) this.#held.delete(index);
    const lost = new Set<number>();
    const next = (at: number): void => {
      const offset = missing[at];
      if (this.#stopped) return;
      if (offset !== undefined) {
        this.#fetchRecord(index, { location, offset }, (bytes) => {
          if (bytes === undefined) lost.add(offset);
          else records.push({ offset, bytes });
          next(at + 1);
        });
        return;
      }
      if (lost.size === 0) this.#lost.delete(index);
      else this.#markLost(index, lost);
      records.sort((a, b) => a.offset - b.offset);
      // Live records are moved away from corrupt neighbours, even if those neighbours were released, because a snapshot
      // needs intact blocks.
      const mustRelocate =
        read?.isIntact !== true && records.length > 0 && index <= this.#deps.map.logBase;
      const collected = { location, read, held, records };
      const isWanted = isInMemory && (this.#waiting.get(index) ?? []).length > 0;
      if (records.length > localCount || mustRelocate) this.#store(index, collected);
      else if (isWanted && !this.#deps.map.previous.has(index))
        this.#writeTemporaryCopy(index, collected);
      else this.#finish(index);
    };
    next(0);
  }

  #markLost(index: LogIndex, offsets: ReadonlySet<number>): void {
    const before = this.#lost.get(index)?.backoffMs ?? 0;
    const backoffMs = Math.min(RETRY_MS_MAX, Math.max(RETRY_MS, 2 * before));
    this.#lost.set(index, { offsets, backoffMs, retryAtMs: this.#nowMs + backoffMs });
  }

  #fetchRecord(
    index: LogIndex,
    from: { readonly location: EntryLocation; readonly offset: number },
    done: (bytes: Uint8Array | undefined) => void,
  ): void {
    const { peers, framing, crc32 } = this.#deps;
    if (peers === undefined) {
      done(undefined);
      return;
    }
    const { segment, position } = from.location;
    const kind = isBodySegment(segment) ? "body segment" : "WAL segment";
    const where = `${kind} ${segmentNumber(segment)} at offset ${position}`;
    const target = { kind: "body", entry: index, offset: from.offset } as const;
    const isValid = (bytes: Uint8Array): boolean => framing.verify(bytes, crc32);
    peers.fetch({ target, where, isRequired: false, isValid }, done);
  }

  /**
   * Writes a temporary copy of an entry that is still in the log, including its held records, because snapshots read
   * only from disk. The copy is registered as a previous location and stays readable until the next manifest.
   */
  #writeTemporaryCopy(index: LogIndex, collected: CollectedRecords): void {
    const { map, source, nextSequence, covered } = this.#deps;
    if (index > covered()) {
      this.#finish(index);
      return;
    }
    const records = this.#withDead(index, collected);
    this.#write({ index, records }, (written) => {
      if (written !== undefined) {
        source.holdUntil(written.segment, nextSequence());
        map.previous.forget(index);
        map.previous.note(index, written);
      }
      this.#finish(index);
    });
  }

  /** Stores repaired records: on disk if the entry has left the log, and in memory until then. */
  #store(index: LogIndex, collected: CollectedRecords): void {
    const { map, source, nextSequence } = this.#deps;
    const { location, records } = collected;
    if (index > map.logBase) {
      this.#held.set(index, records);
      this.#writeTemporaryCopy(index, collected);
      return;
    }
    const all = this.#withDead(index, collected);
    this.#write({ index, records: all }, (written) => {
      // The disk is full. Hold the records in memory and retry the write later.
      if (written === undefined) this.#held.set(index, records);
      else if (
        map.move(index, location.segment, {
          ...written,
          bodies: all.length,
          kind: this.hasLost(index) ? INCOMPLETE_BLOCK : 0,
        })
      ) {
        source.holdUntil(location.segment, nextSequence());
        this.#held.delete(index);
      } else {
        // Compaction moved the entry meanwhile, without the repaired records.
        this.#begin(index, this.#waiting.get(index) ?? []);
        return;
      }
      this.#finish(index);
    });
  }

  /** Writes the records as a block and returns its location, or undefined if the disk is full. */
  #write(
    block: { readonly index: LogIndex; readonly records: readonly OffsetRecord[] },
    done: (location: EntryLocation | undefined) => void,
  ): void {
    this.#writer.write({
      ...block,
      done: (written) => {
        if (this.#stopped) return;
        if (written.ok) done(written.value);
        else if (written.failure.code === "no-space") done(undefined);
        else this.#deps.failed(written.failure);
      },
    });
  }

  /**
   * Adds the intact records of released bodies. A body that was released after the latest checkpoint is still part of
   * that checkpoint, so snapshots need it.
   */
  #withDead(index: LogIndex, collected: CollectedRecords): readonly OffsetRecord[] {
    const { location, read, held, records } = collected;
    if (index > this.#deps.covered()) return records;
    const all = new Map<number, OffsetRecord>();
    const intact = read === undefined ? [] : intactRecords(this.#deps, location, read);
    for (const record of [...intact, ...held, ...records]) all.set(record.offset, record);
    return [...all.values()].sort((a, b) => a.offset - b.offset);
  }

  #liveOffsets(index: LogIndex): number[] {
    const offsets = new Set<number>();
    const range = { from: index, upTo: logIndex(index) };
    this.#deps.live()?.visitLiveBodies(range, (_, offset) => offsets.add(offset));
    return [...offsets].sort((a, b) => a - b);
  }

  #finish(index: LogIndex): void {
    this.#deps.changed();
    const waiting = this.#waiting.get(index) ?? [];
    this.#waiting.delete(index);
    for (const done of waiting) done();
  }
}

/** Lost entries closer together than this are looked up in one range, because each lookup scans the whole state. */
const NEAR_ENTRIES = 1_024;

/** Groups the entries into index ranges that contain all of them and few others. */
function rangesOf(entries: Iterable<LogIndex>): { readonly from: LogIndex; upTo: LogIndex }[] {
  const ranges: { readonly from: LogIndex; upTo: LogIndex }[] = [];
  for (const entry of [...entries].sort((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last !== undefined && entry - last.upTo < NEAR_ENTRIES) last.upTo = entry;
    else ranges.push({ from: entry, upTo: entry });
  }
  return ranges;
}

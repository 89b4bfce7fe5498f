/**
 * The entry map: an index from each Raft log entry to its location on disk and its number of live message bodies. It
 * uses about 24 bytes per entry. A body is live from when its entry is applied until the state machine releases it (for
 * example when the message is acknowledged). After that the body is dead.
 *
 * Several messages can share one body, so `live` counts references and may exceed `total`, which counts bodies. The
 * estimate of live bytes assumes that the remaining references are to different bodies. Otherwise a body that one
 * subscriber of many still needs would look dead, and compaction would copy it without freeing anything.
 *
 * An entry stays in the map while either of these holds:
 * - It is *in the log*, where followers can read it whole. This is true of every index above `logBase`.
 * - It *has bodies* that the latest durable checkpoint or the state machine may still reference.
 *
 * An entry is not removed as soon as its last body dies, because the latest checkpoint still references it. The next
 * checkpoint to start marks the entry as omitted, and the entry is removed once that checkpoint is durable. Everything
 * that a durable checkpoint references therefore exists.
 */
import { assert, must } from "@kqueuey/base";
import { CHUNK_ENTRIES, type ChunkLocation, MapChunk, ROW_BYTES } from "./map-chunk.ts";
import { PreviousLocations } from "./previous-locations.ts";
import {
  bodySegmentRef,
  isBodySegment,
  SegmentLedger,
  type SegmentRef,
  segmentNumber,
} from "./segment-ledger.ts";

/** The memory of a chunk's objects in 64-bit V8, with its entries in the map and in the checkpoint's unit table. */
const CHUNK_OVERHEAD_BYTES = 380;

/** The location of an entry's data on disk. */
export interface EntryLocation {
  readonly segment: SegmentRef;
  readonly position: number;
  /** Length of the entry's data, or of its block in a body segment. */
  readonly length: number;
  readonly kind: number;
  /** CRC-32 of the entry's data or of the whole block. */
  readonly crc: number;
}

/** An entry that contains message bodies, with its location and its total and live body counts. */
export interface BodyEntry {
  readonly index: number;
  readonly location: EntryLocation;
  readonly total: number;
  readonly live: number;
}

/** Tracks the location and body counts of each entry of one group. */
export class EntryMap {
  readonly ledger: SegmentLedger = new SegmentLedger();
  readonly previous: PreviousLocations<EntryLocation> = new PreviousLocations();
  readonly #chunks = new Map<number, MapChunk>();
  /** The dirty chunks: those whose entries with bodies have changed since the latest checkpoint. */
  readonly #dirty = new Set<number>();
  /** Entries whose last body died, in the order of the deaths. */
  #dead: number[] = [];
  /**
   * Three counts of entries at the start of `#dead`: how many the running checkpoint omits, how many of those are
   * already marked as omitted, and how many of those are already released.
   */
  #omittedTarget = 0;
  #omittedCount = 0;
  #releasedCount = 0;
  #logBase: number;
  #entries = 0;
  #liveBodies = 0;
  #bytes = 0;
  #backlogBytes = 0;
  /** The newest entry that has added bodies. All entries up to it have been applied. */
  #newestWithBodies = 0;

  /** Entries above `logBase` are in the log. */
  constructor(logBase: number) {
    this.#logBase = logBase;
  }

  get logBase(): number {
    return this.#logBase;
  }
  get entries(): number {
    return this.#entries;
  }
  get bytes(): number {
    return this.#bytes + this.#dead.length * 8;
  }
  /** The memory that live bodies keep in use. The rest of the map is bounded by the length of the log. */
  get backlogBytes(): number {
    return this.#backlogBytes;
  }
  get liveBodies(): number {
    return this.#liveBodies;
  }

  /** Sets the location of a log entry, adding the entry if it is new. */
  setLocation(index: number, location: EntryLocation): void {
    const chunk = this.#chunkFor(index);
    const before = chunk.count;
    const bytesBefore = chunk.bytes;
    const row = chunk.insert(index % CHUNK_ENTRIES);
    this.#entries += chunk.count - before;
    this.#bytes += chunk.bytes - bytesBefore;
    this.#account(chunk, row, -1);
    chunk.setLocation(row, toChunkLocation(location));
    this.#account(chunk, row, 1);
  }

  /** Returns the entry's location, or undefined if it is not in the map. */
  locate(index: number): EntryLocation | undefined {
    const chunk = this.#chunks.get(Math.floor(index / CHUNK_ENTRIES));
    const row = chunk === undefined ? -1 : chunk.find(index % CHUNK_ENTRIES);
    return chunk === undefined || row < 0 ? undefined : locationOf(chunk, row);
  }

  /** Returns the entry's total and live body counts, which are zero if it is not in the map. */
  counts(index: number): { readonly total: number; readonly live: number } {
    const chunk = this.#chunks.get(Math.floor(index / CHUNK_ENTRIES));
    const row = chunk === undefined ? -1 : chunk.find(index % CHUNK_ENTRIES);
    if (chunk === undefined || row < 0) return { total: 0, live: 0 };
    return { total: chunk.total(row), live: chunk.live(row) };
  }

  /** Returns true if the entry is known to have been applied, and has no live body. */
  isSpent(index: number): boolean {
    return index <= this.#newestWithBodies && this.counts(index).live === 0;
  }

  /** Adds `count` live bodies to the entry, which must be in the map. Shared ones are further references. */
  addBodies(index: number, count: number, areShared = false): void {
    const { chunk, row } = this.#find(index);
    this.#account(chunk, row, -1);
    if (index > this.#newestWithBodies) this.#newestWithBodies = index;
    if (!areShared) chunk.setTotal(row, chunk.total(row) + count);
    this.#setLive(chunk, row, chunk.live(row) + count);
    this.#account(chunk, row, 1);
    this.#dirty.add(chunk.number);
  }

  /** Records that the state machine released `count` bodies of the entry. */
  releaseBodies(index: number, count: number): void {
    const { chunk, row } = this.#find(index);
    const live = chunk.live(row) - count;
    assert(live >= 0, "an entry's live body count must not become negative");
    this.#account(chunk, row, -1);
    this.#setLive(chunk, row, live);
    this.#account(chunk, row, 1);
    if (live === 0 && count > 0) this.#dead.push(index);
  }

  /** During a restore, adds `count` live bodies to the entry. Returns false if the entry is not in the map. */
  addLive(index: number, count: number): boolean {
    const chunk = this.#chunks.get(Math.floor(index / CHUNK_ENTRIES));
    const row = chunk === undefined ? -1 : chunk.find(index % CHUNK_ENTRIES);
    if (chunk === undefined || row < 0) return false;
    this.#account(chunk, row, -1);
    const live = chunk.live(row) + count;
    if (chunk.total(row) === 0) {
      chunk.setTotal(row, live);
      this.#dirty.add(chunk.number);
    }
    this.#setLive(chunk, row, live);
    this.#account(chunk, row, 1);
    return true;
  }

  /** At the end of a restore, marks as dead every entry for which no live body was reported. */
  markUnreportedDead(): void {
    const known = new Set(this.#dead);
    for (const chunk of this.#chunks.values()) {
      for (let row = 0; row < chunk.count; row++) {
        const index = chunk.number * CHUNK_ENTRIES + chunk.slot(row);
        const dead = chunk.total(row) > 0 && chunk.live(row) === 0;
        if (dead && !known.has(index)) this.#dead.push(index);
      }
    }
  }

  /**
   * Points the entry at its new block in a body segment. Returns false if the entry was removed meanwhile or is no
   * longer in segment `from`.
   */
  move(index: number, from: SegmentRef, to: EntryLocation & { readonly bodies: number }): boolean {
    const chunk = this.#chunks.get(Math.floor(index / CHUNK_ENTRIES));
    const row = chunk === undefined ? -1 : chunk.find(index % CHUNK_ENTRIES);
    if (chunk === undefined || row < 0 || chunk.total(row) === 0) return false;
    assert(index <= this.#logBase, "only an entry that has left the log may be moved");
    if (segmentOf(chunk, row) !== from) return false;
    this.#account(chunk, row, -1);
    // The block omits bodies that died before the copy, so the live fraction is reset.
    chunk.setTotal(row, Math.max(1, to.bodies));
    chunk.setLocation(row, toChunkLocation(to));
    this.#account(chunk, row, 1);
    this.#dirty.add(chunk.number);
    return true;
  }

  /** Removes the entries from `index` on. None of them may have been applied. */
  truncateFrom(index: number): void {
    const first = Math.floor(index / CHUNK_ENTRIES);
    for (const number of [...this.#chunks.keys()]) {
      const chunk = this.#chunks.get(number);
      if (chunk === undefined || number < first) continue;
      for (let row = chunk.count - 1; row >= 0; row--) {
        if (number * CHUNK_ENTRIES + chunk.slot(row) < index) break;
        assert(chunk.total(row) === 0, "an applied entry must not be truncated");
        this.#remove(chunk, row);
      }
    }
  }

  /** Moves the start of the log to after `index`, and removes the entries up to there that have no bodies. */
  advanceLog(index: number): void {
    assert(index >= this.#logBase, "the start of the log must not move backwards");
    const first = Math.floor((this.#logBase + 1) / CHUNK_ENTRIES);
    const last = Math.floor(index / CHUNK_ENTRIES);
    this.#logBase = index;
    for (const number of this.#chunkNumbersBetween(first, last)) {
      const chunk = must(this.#chunks.get(number), "a listed chunk");
      const { count, bytes } = chunk;
      chunk.removeRowsWithoutBodies(index - number * CHUNK_ENTRIES);
      this.#rowsRemoved(chunk, count - chunk.count, bytes);
    }
  }

  /** Starts a checkpoint. It will omit the entries whose bodies are all dead at this point. */
  beginCheckpoint(): void {
    assert(this.#releasedCount === 0, "the previous checkpoint's dead entries were released");
    this.#omittedTarget = this.#dead.length;
  }

  /** Marks up to `limit` dead entries as omitted. Returns true when all are marked and chunks may be written. */
  markOmitted(limit: number): boolean {
    const end = Math.min(this.#omittedTarget, this.#omittedCount + limit);
    for (let at = this.#omittedCount; at < end; at++) {
      const { chunk, row } = this.#find(must(this.#dead[at], "dead entry"));
      chunk.setOmitted(row, true);
      this.#dirty.add(chunk.number);
    }
    this.#omittedCount = end;
    return end === this.#omittedTarget;
  }

  /**
   * Releases up to `limit` of the entries that the checkpoint omitted. Call it once the checkpoint is durable, when
   * nothing references them. Returns true when none is left.
   */
  releaseOmitted(limit: number): boolean {
    const end = Math.min(this.#omittedCount, this.#releasedCount + limit);
    for (let at = this.#releasedCount; at < end; at++) {
      const { chunk, row } = this.#find(must(this.#dead[at], "dead entry"));
      const index = chunk.number * CHUNK_ENTRIES + chunk.slot(row);
      this.#account(chunk, row, -1);
      chunk.setTotal(row, 0);
      chunk.setOmitted(row, false);
      if (index <= this.#logBase) this.#remove(chunk, row);
    }
    this.#releasedCount = end;
    if (end < this.#omittedCount) return false;
    this.#dead = this.#dead.slice(end);
    this.#releasedCount = 0;
    this.#omittedCount = 0;
    this.#omittedTarget = 0;
    return true;
  }

  /** Returns the dirty chunks, which a checkpoint must rewrite, and marks them clean. */
  takeDirty(): readonly number[] {
    const taken = [...this.#dirty];
    this.#dirty.clear();
    return taken;
  }

  /** Marks a chunk as different from the latest checkpoint. */
  markDirty(number: number): void {
    this.#dirty.add(number);
  }

  /** Marks every chunk as dirty, for a full checkpoint. */
  markAllDirty(): void {
    for (const number of this.#chunks.keys()) this.#dirty.add(number);
  }

  /**
   * Encodes the chunk's entries with bodies up to index `upTo`, or returns undefined if there are none. The caller sets
   * `keepOmitted` when it rewrites the entry map of the existing checkpoint, because that checkpoint's state still
   * references the omitted entries.
   */
  encodeChunk(
    number: number,
    range: { readonly upTo: number; readonly keepOmitted: boolean },
  ): Uint8Array | undefined {
    const chunk = this.#chunks.get(number);
    if (chunk === undefined) return undefined;
    const last = Math.min(CHUNK_ENTRIES - 1, range.upTo - number * CHUNK_ENTRIES);
    const lastRow = chunk.count - 1;
    const incomplete = lastRow >= 0 && chunk.slot(lastRow) > last;
    if (incomplete || (range.keepOmitted && chunk.hasOmitted())) this.#dirty.add(number);
    return chunk.encode(last, range.keepOmitted);
  }

  /** Loads a chunk from a checkpoint. Returns false if it is malformed or a duplicate. */
  loadChunk(number: number, bytes: Uint8Array): boolean {
    const chunk = MapChunk.decode(number, bytes);
    if (chunk === undefined || this.#chunks.has(number)) return false;
    this.#chunks.set(number, chunk);
    this.#entries += chunk.count;
    this.#bytes += chunk.bytes;
    for (let row = 0; row < chunk.count; row++) this.#account(chunk, row, 1);
    return true;
  }

  /** Chunk numbers, ascending. */
  chunkNumbers(): number[] {
    return this.#chunkNumbersBetween(0, Number.POSITIVE_INFINITY);
  }

  /** The numbers of the chunks that may have entries with bodies in the segment, ascending. */
  chunkNumbersOf(segment: SegmentRef): number[] {
    const use = this.ledger.useOf(segment);
    return use === undefined ? [] : this.#chunkNumbersBetween(use.firstChunk, use.lastChunk);
  }

  /** Yields the chunk's entries with bodies, ascending, including those that died since the checkpoint. */
  *bodyEntries(number: number): Generator<BodyEntry> {
    const chunk = this.#chunks.get(number);
    if (chunk === undefined) return;
    for (let row = 0; row < chunk.count; row++) {
      if (chunk.total(row) === 0) continue;
      const index = number * CHUNK_ENTRIES + chunk.slot(row);
      const location = locationOf(chunk, row);
      yield { index, location, total: chunk.total(row), live: chunk.live(row) };
    }
  }

  /** Walks the range or the map, whichever is smaller, because a range can span the whole history of the log. */
  #chunkNumbersBetween(first: number, last: number): number[] {
    if (last - first < this.#chunks.size) {
      const range = Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
      return range.filter((number) => this.#chunks.has(number));
    }
    const numbers = [...this.#chunks.keys()].filter((number) => number >= first && number <= last);
    return numbers.sort((a, b) => a - b);
  }

  #chunkFor(index: number): MapChunk {
    const number = Math.floor(index / CHUNK_ENTRIES);
    let chunk = this.#chunks.get(number);
    if (chunk === undefined) {
      chunk = new MapChunk(number);
      this.#chunks.set(number, chunk);
      this.#bytes += chunk.bytes;
    }
    return chunk;
  }

  #find(index: number): { readonly chunk: MapChunk; readonly row: number } {
    const chunk = must(
      this.#chunks.get(Math.floor(index / CHUNK_ENTRIES)),
      "an entry with bodies is in the map",
    );
    const row = chunk.find(index % CHUNK_ENTRIES);
    assert(row >= 0, "an entry with bodies is in the map");
    return { chunk, row };
  }

  #setLive(chunk: MapChunk, row: number, live: number): void {
    const before = chunk.live(row);
    chunk.setLive(row, live);
    this.#liveBodies += live - before;
    const entries = Math.sign(live) - Math.sign(before);
    const chunks = Math.sign(chunk.liveEntries + entries) - Math.sign(chunk.liveEntries);
    chunk.liveEntries += entries;
    this.#backlogBytes += entries * ROW_BYTES + chunks * CHUNK_OVERHEAD_BYTES;
  }

  #remove(chunk: MapChunk, row: number): void {
    assert(chunk.total(row) === 0, "an entry with bodies must not be removed");
    const bytesBefore = chunk.bytes;
    chunk.remove(row);
    this.#rowsRemoved(chunk, 1, bytesBefore);
  }

  /** Updates the totals after `count` rows were removed from the chunk, and drops the chunk if it is empty. */
  #rowsRemoved(chunk: MapChunk, count: number, bytesBefore: number): void {
    this.#entries -= count;
    this.#bytes += chunk.bytes - bytesBefore;
    if (chunk.count > 0) return;
    this.#bytes -= chunk.bytes;
    this.#chunks.delete(chunk.number);
  }

  /** Adds (1) or subtracts (-1) the row's contribution to the usage totals of its segment. */
  #account(chunk: MapChunk, row: number, sign: 1 | -1): void {
    const total = chunk.total(row);
    if (total === 0) return;
    const share = Math.floor((chunk.length(row) * Math.min(chunk.live(row), total)) / total);
    this.ledger.add(segmentOf(chunk, row), sign, sign * share, chunk.number);
  }
}

function segmentOf(chunk: MapChunk, row: number): SegmentRef {
  const segment = chunk.segment(row);
  return chunk.inBodySegment(row) ? bodySegmentRef(segment) : segment;
}

function locationOf(chunk: MapChunk, row: number): EntryLocation {
  return {
    segment: segmentOf(chunk, row),
    position: chunk.position(row),
    length: chunk.length(row),
    kind: chunk.kind(row),
    crc: chunk.crc(row),
  };
}

function toChunkLocation(location: EntryLocation): ChunkLocation {
  return {
    segment: segmentNumber(location.segment),
    inBodySegment: isBodySegment(location.segment),
    position: location.position,
    length: location.length,
    kind: location.kind,
    crc: location.crc,
  };
}

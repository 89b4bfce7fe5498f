/**
 * Prepares and then serves one snapshot. It consists of the latest checkpoint's page files, unchanged, and the message
 * bodies up to that checkpoint, in the layout in which the receiver will store them.
 *
 * Preparation reads and verifies everything in small steps, so that corruption is found on the sender and every chunk
 * has a digest before the first chunk is sent. The checksums of the records (units) in the page files are verified
 * after the digests of those files are computed. The checksums then catch earlier corruption, and the digests catch
 * later corruption. Corrupt entries are reported to the caller, which repairs them and prepares the snapshot again.
 * A corrupt page file ends the snapshot and marks the checkpoint, which the replica then replaces.
 */
import { assert, equalBytes, must } from "@kqueuey/base";
import type { GroupDeps } from "../api/group-deps.ts";
import { CHECKPOINT_CORRUPT, SNAPSHOT_CHUNK_BYTES_MAX } from "../api/snapshot-transfer.ts";
import type { CheckpointMeta } from "../api/store-types.ts";
import type { EntryLocation, EntryMap } from "../bodies/entry-map.ts";
import type { SegmentRef } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import type { Generation } from "../checkpoint/generation.ts";
import { encodeManifest, type ManifestFile } from "../checkpoint/manifest.ts";
import { UnitStream } from "../checkpoint/unit-stream.ts";
import { UnitDelta, type UnitRows } from "../checkpoint/unit-table.ts";
import { encodeFileHeader } from "../io/file-header.ts";
import { readFileRange } from "../io/files.ts";
import { corruptionFailure, type StoreDone, type StoreFailure } from "../io/store-result.ts";
import { BodyPlan, plannedFile, type UnrepairableEntries } from "./body-plan.ts";
import { MapPlan } from "./map-plan.ts";
import {
  chunkCountOf,
  DIGEST_BYTES,
  encodeRoot,
  SnapshotChunkList,
  type SnapshotFile,
} from "./snapshot-root.ts";

/** Chunks of the entry map that are planned in one step. */
const MAP_CHUNKS_PER_STEP = 16;

/** The state that a snapshot is taken from. */
export interface SnapshotState {
  readonly generation: Generation;
  readonly map: EntryMap;
  readonly source: SegmentSource;
}

/** The result of a preparation: ready, a list of corrupt entries to repair, or a failure. */
export type Prepared = "ready" | { readonly corrupt: readonly number[] } | StoreFailure;

type Phase = "plan" | "bodies" | "map" | "manifest" | "files" | "verify" | "ready" | "released";

/** A file that is being read chunk by chunk to compute its digests. */
interface Reading {
  readonly file: SnapshotFile;
  readonly digests: Uint8Array;
  position: number;
}

/** The failure of a request to a snapshot that has been released. */
export const SNAPSHOT_RELEASED: StoreFailure = {
  code: "closed",
  message: "the snapshot was released",
};

/** A snapshot on the sender, which pins the files that it is made of until `release`. */
export class PreparedSnapshot {
  readonly meta: CheckpointMeta;
  readonly #deps: GroupDeps;
  readonly #state: SnapshotState;
  readonly #rows: UnitRows;
  readonly #pageFiles: readonly ManifestFile[];
  readonly #mapFile: number;
  readonly #bodies: BodyPlan;
  readonly #map: MapPlan;
  readonly #units: UnitStream;
  readonly #pinned = new Set<SegmentRef>();
  /**
   * Previous locations of compacted entries, which still hold the bodies that were released after the checkpoint
   * started.
   */
  readonly #previous: ReadonlyMap<number, EntryLocation>;
  /** The locations at which the previous attempt found entries intact. Used until planning has finished. */
  #earlier: ((index: number) => EntryLocation | undefined) | undefined;
  readonly #done: (prepared: Prepared) => void;
  #bytes = 0;
  #mapChunks: number[];
  #phase: Phase = "plan";
  #busy = false;
  #pumping = false;
  #manifest: Uint8Array = new Uint8Array(0);
  #queue: SnapshotFile[] = [];
  #reading: Reading | undefined;
  readonly #digests = new Map<SnapshotFile, Uint8Array>();
  readonly #crcs: { crc: number; blockCrc: number } = { crc: 0, blockCrc: 0 };
  #root:
    | { readonly bytes: Uint8Array; readonly id: Uint8Array; readonly list: SnapshotChunkList }
    | undefined;

  /**
   * The generation must have a checkpoint. `partial` and `blank` list unrepairable entries (see `BodyPlan`). `earlier`
   * is a previous attempt that found corruption. The new attempt takes over its pinned segments, because compaction may
   * since have moved entries without their released bodies.
   */
  constructor(
    deps: GroupDeps,
    state: SnapshotState & UnrepairableEntries & { readonly earlier: PreparedSnapshot | undefined },
    done: (prepared: Prepared) => void,
  ) {
    const { generation, map } = state;
    const meta = must(generation.meta, "a snapshot requires a checkpoint");
    this.meta = { ...meta, hardState: undefined };
    this.#deps = deps;
    this.#state = state;
    this.#done = done;
    this.#rows = generation.machineUnits.freeze();
    const used = new Set<number>();
    for (let row = 0; row < this.#rows.size; row++) used.add(this.#rows.fileAt(row));
    this.#pageFiles = generation.pageFiles().filter((file) => used.has(file.number));
    for (const file of this.#pageFiles) generation.pin(file.number);
    this.#mapFile = 1 + Math.max(0, ...used);
    this.#bodies = new BodyPlan(state);
    this.#map = new MapPlan(this.#bodies, this.#mapFile, deps.crc32);
    this.#mapChunks = map.chunkNumbers().reverse();
    this.#previous = map.previous.all();
    this.#takeOver(state.earlier);
    for (const { segment } of this.#previous.values()) this.#pin(segment);
    const { disk, crc32, group } = deps;
    const pages = { disk, crc32, group, folder: generation.folder };
    this.#units = UnitStream.of(pages, [{ kind: "machine", table: this.#rows }]);
  }

  get ready(): boolean {
    return this.#phase === "ready";
  }

  /** The approximate size of the snapshot, known once planning has finished. */
  get bytes(): number {
    return this.#bytes;
  }

  /** True while the snapshot is choosing its entries. No entry may be released meanwhile. */
  get planning(): boolean {
    return this.#phase === "plan";
  }

  get root(): {
    readonly bytes: Uint8Array;
    readonly id: Uint8Array;
    readonly list: SnapshotChunkList;
  } {
    return must(this.#root, "the snapshot is ready");
  }

  /** Continues the preparation as far as the shared rate limit allows. */
  pump(): void {
    if (this.#pumping) return;
    this.#pumping = true;
    const { pacer } = this.#deps;
    while (!this.#busy && pacer.open && this.#phase !== "ready" && this.#phase !== "released") {
      const phase = this.#phase;
      this.#step();
      // These phases do no I/O, so yield after each step or a large entry map would block the event loop.
      if (this.#phase === phase && (phase === "plan" || phase === "map")) break;
    }
    this.#pumping = false;
  }

  /** Reads a chunk and verifies its digest. If bodies changed since preparation, the read fails with `closed`. */
  readChunk(number: number, done: StoreDone<Uint8Array>): void {
    assert(this.ready, "chunks are read only when the snapshot is ready");
    const { list } = this.root;
    const { file, position, length } = list.locate(number);
    this.#read(file, { from: position, upTo: position + length }, (read) => {
      if (!read.ok) {
        done(read);
        return;
      }
      const message = `chunk ${number} changed on disk after the snapshot was prepared`;
      if (equalBytes(this.#digest(read.value), list.digest(number))) done(read);
      else if (file.kind === "bodies") done({ ok: false, failure: { code: "closed", message } });
      else done({ ok: false, failure: this.#pageFailure(corruptionFailure("snapshot", message)) });
    });
  }

  /** Unpins all files of the snapshot. */
  release(): void {
    if (this.#phase === "released") return;
    this.#phase = "released";
    this.#units.close(() => undefined);
    for (const file of this.#pageFiles) this.#state.generation.unpin(file.number);
    for (const ref of this.#pinned) this.#state.source.unpin(ref);
    this.#state.generation.collect(this.#deps.disk);
  }

  #step(): void {
    switch (this.#phase) {
      case "plan":
        this.#planBodies();
        return;
      case "bodies":
      case "files":
        this.#readNext();
        return;
      case "map":
        if (this.#map.layOut(MAP_CHUNKS_PER_STEP)) this.#phase = "manifest";
        return;
      case "manifest":
        this.#makeManifest();
        return;
      case "verify":
        this.#verifyUnits();
        return;
      case "ready":
      case "released":
        return;
    }
  }

  #verifyUnits(): void {
    this.#busy = true;
    this.#units.next(SNAPSHOT_CHUNK_BYTES_MAX, (read) => {
      this.#busy = false;
      if (this.#phase === "released") return;
      if (!read.ok) {
        this.#fail(this.#pageFailure(read.failure));
        return;
      }
      for (const unit of read.value) this.#deps.pacer.spend(unit.record.length);
      if (read.value.length === 0) this.#finish();
      this.pump();
    });
  }

  #planBodies(): void {
    const { map } = this.#state;
    for (let step = 0; step < MAP_CHUNKS_PER_STEP; step++) {
      const number = this.#mapChunks.pop();
      if (number === undefined) {
        this.#queue = this.#bodyFiles();
        for (const { length } of this.#queue) this.#bytes += length;
        for (const { bytes } of this.#pageFiles) this.#bytes += bytes;
        this.#phase = "bodies";
        this.#earlier = undefined;
        return;
      }
      for (const { index, location: now, total } of map.bodyEntries(number)) {
        if (index > this.meta.index) break;
        const location = this.#earlier?.(index) ?? this.#previous.get(index) ?? now;
        this.#pin(location.segment);
        this.#bodies.add(index, location, total);
      }
    }
  }

  #takeOver(earlier: PreparedSnapshot | undefined): void {
    if (earlier === undefined) return;
    for (const ref of earlier.#pinned) this.#pinned.add(ref);
    earlier.#pinned.clear();
    earlier.release();
    const bodies = earlier.#bodies;
    const corrupt = new Set(bodies.corrupt);
    this.#earlier = (index) => (corrupt.has(index) ? undefined : bodies.locationOf(index));
  }

  #pin(segment: SegmentRef): void {
    if (this.#pinned.has(segment)) return;
    this.#state.source.pin(segment);
    this.#pinned.add(segment);
  }

  /** Reads the next chunk of the queued files and computes its digest. */
  #readNext(): void {
    const reading = this.#nextReading();
    if (reading === undefined) {
      const { corrupt } = this.#bodies;
      if (corrupt.length > 0) {
        // Keep the pins, which the next attempt takes over.
        this.#busy = true;
        this.#done({ corrupt });
      } else this.#phase = this.#phase === "bodies" ? "map" : "verify";
      return;
    }
    const { file, digests, position } = reading;
    const upTo = Math.min(file.length, position + SNAPSHOT_CHUNK_BYTES_MAX);
    this.#busy = true;
    this.#read(file, { from: position, upTo }, (read) => {
      this.#busy = false;
      if (this.#phase === "released") return;
      if (!read.ok) {
        this.#fail(read.failure);
        return;
      }
      this.#deps.pacer.spend(read.value.length);
      if (file.kind === "bodies") {
        const planned = plannedFile(this.#bodies, file.number);
        const range = { file: planned, from: position, chunk: read.value };
        this.#bodies.check(this.#deps.crc32, range, this.#crcs);
      }
      digests.set(this.#digest(read.value), (position / SNAPSHOT_CHUNK_BYTES_MAX) * DIGEST_BYTES);
      reading.position = upTo;
      this.pump();
    });
  }

  #nextReading(): Reading | undefined {
    const reading = this.#reading;
    if (reading !== undefined && reading.position < reading.file.length) return reading;
    const file = this.#queue.shift();
    if (file === undefined) {
      this.#reading = undefined;
      return undefined;
    }
    const digests = new Uint8Array(chunkCountOf(file.length) * DIGEST_BYTES);
    this.#digests.set(file, digests);
    this.#reading = { file, digests, position: 0 };
    return this.#reading;
  }

  #bodyFiles(): SnapshotFile[] {
    return this.#bodies.files.map(({ number, length }) => ({ kind: "bodies", number, length }));
  }

  /** Builds the receiver's manifest: the same units, and an entry map with the receiver's locations. */
  #makeManifest(): void {
    const { group, crc32 } = this.#deps;
    const map = { number: this.#mapFile, bytes: this.#map.length };
    const bodySegments = this.#bodies.files.map(({ number, length }) => ({
      number,
      bytes: length,
    }));
    const head = {
      sequence: 1,
      meta: this.meta,
      pageFiles: [...this.#pageFiles, map],
      bodySegments,
    };
    const units = [
      { table: this.#rows, delta: new UnitDelta() },
      { table: this.#map.table, delta: new UnitDelta() },
    ] as const;
    const slices = [...encodeManifest(group, { head, units }, crc32)];
    const length = slices.reduce((sum, slice) => sum + slice.length, 0);
    const manifest = new Uint8Array(length);
    let at = 0;
    for (const slice of slices) {
      manifest.set(slice, at);
      at += slice.length;
    }
    this.#manifest = manifest;
    const pages = [...this.#pageFiles, map].map(
      ({ number, bytes }): SnapshotFile => ({ kind: "pages", number, length: bytes }),
    );
    this.#queue = [{ kind: "manifest", number: 0, length }, ...pages];
    this.#phase = "files";
  }

  #finish(): void {
    const { group, crc32, digest } = this.#deps;
    // Chunks are numbered in this order: the manifest and page files first, then the bodies.
    const kinds = ["manifest", "pages", "bodies"];
    const files = [...this.#digests.keys()].sort(
      (a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind) || a.number - b.number,
    );
    let count = 0;
    for (const file of files) count += chunkCountOf(file.length);
    const digests = new Uint8Array(count * DIGEST_BYTES);
    let at = 0;
    for (const file of files) {
      const own = must(this.#digests.get(file), "digests of a file");
      digests.set(own, at);
      at += own.length;
    }
    const root = { meta: this.meta, files, digests };
    const bytes = encodeRoot(group, root, crc32);
    const id = new Uint8Array(digest(bytes).subarray(0, DIGEST_BYTES));
    this.#root = { bytes, id, list: new SnapshotChunkList(root) };
    this.#phase = "ready";
    this.#done("ready");
  }

  #read(
    file: SnapshotFile,
    range: { readonly from: number; readonly upTo: number },
    done: StoreDone<Uint8Array>,
  ): void {
    const { from, upTo } = range;
    const { crc32, group, disk } = this.#deps;
    const header = (kind: "pages" | "bodies"): Uint8Array =>
      encodeFileHeader({ kind, group, number: file.number }, crc32);
    if (file.kind === "manifest") {
      done({ ok: true, value: this.#manifest.subarray(from, upTo) });
    } else if (file.kind === "bodies") {
      const io = { source: { read: this.#readSegment }, crc32, header: header("bodies") };
      const planned = plannedFile(this.#bodies, file.number);
      this.#bodies.read(io, { file: planned, from, upTo }, done);
    } else if (file.number === this.#mapFile) {
      done({ ok: true, value: this.#map.read(header("pages"), { from, upTo }) });
    } else {
      const path = this.#state.generation.pagePath(file.number);
      readFileRange(disk, { path, position: from, length: upTo - from }, (read) =>
        done(read.ok ? read : { ok: false, failure: this.#pageFailure(read.failure) }),
      );
    }
  }

  /** Marks the checkpoint if a page file is corrupt, and returns the failure to report. */
  #pageFailure(failure: StoreFailure): StoreFailure {
    if (failure.code !== "damaged") return failure;
    // The files of a released snapshot may have been deleted.
    if (this.#phase === "released") return SNAPSHOT_RELEASED;
    this.#state.generation.markCorrupt(failure);
    return CHECKPOINT_CORRUPT;
  }

  /** Stops a multi-part read once the snapshot is released, because its segments may have been reclaimed. */
  readonly #readSegment: SegmentSource["read"] = (range, done) => {
    if (this.#phase === "released") done({ ok: false, failure: SNAPSHOT_RELEASED });
    else this.#state.source.read(range, done);
  };

  #digest(bytes: Uint8Array): Uint8Array {
    return this.#deps.digest(bytes).subarray(0, DIGEST_BYTES);
  }

  #fail(failure: StoreFailure): void {
    this.release();
    this.#done(failure);
  }
}

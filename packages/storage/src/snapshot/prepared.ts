/**
 * A snapshot being prepared, then served: the newest checkpoint's page files as they are, and the bodies
 * below it, laid out as the receiver will store them. Everything that it will send is read and checked,
 * in turns, so that damage is met here and every piece has a digest before the first one leaves. Units are
 * checked after the digests of their pages were taken: what was damaged before is met then, what is damaged later by
 * the digests. Damaged bodies are named to whoever wants the snapshot, to be mended before it is prepared again.
 */
import { assert, equalBytes, must } from "@kqueuey/base";
import type { EntryMap, EntryPlace } from "../bodies/entry-map.ts";
import type { SegmentRef } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import type { Generation } from "../checkpoint/generation.ts";
import { encodeManifest, type ManifestFile } from "../checkpoint/manifest.ts";
import { UnitStream } from "../checkpoint/unit-stream.ts";
import { UnitDelta, type UnitRows } from "../checkpoint/unit-table.ts";
import type { GroupPorts } from "../group/group-deps.ts";
import { encodeFileHeader } from "../io/file-header.ts";
import { readFileRange } from "../io/files.ts";
import { type CheckpointMeta, damage, type StoreDone, type StoreFailure } from "../store-types.ts";
import { BodyPlan, type DamagedEntries, plannedFile } from "./body-plan.ts";
import { MapPlan } from "./map-plan.ts";
import { DIGEST_BYTES, encodeRoot, PieceList, piecesOf, type SnapshotFile } from "./root.ts";
import { SNAPSHOT_CHUNK_BYTES_MAX } from "./types.ts";

/** Chunks of the entry map planned in one turn. */
const CHUNKS_A_TURN = 16;

/** The state that a snapshot is made of. */
export interface SnapshotState {
  readonly generation: Generation;
  readonly map: EntryMap;
  readonly source: SegmentSource;
}

/** How a preparation ended. */
export type Prepared = "ready" | { readonly damaged: readonly number[] } | StoreFailure;

type Phase = "plan" | "bodies" | "map" | "manifest" | "files" | "verify" | "ready" | "over";

/** A file being read piece by piece for its digests. */
interface Reading {
  readonly file: SnapshotFile;
  readonly digests: Uint8Array;
  position: number;
}

/** What is told to who asks a snapshot that is no longer kept. */
export const LET_GO: StoreFailure = { code: "closed", message: "the snapshot was let go" };

export class PreparedSnapshot {
  readonly meta: CheckpointMeta;
  readonly #ports: GroupPorts;
  readonly #state: SnapshotState;
  readonly #rows: UnitRows;
  readonly #pageFiles: readonly ManifestFile[];
  readonly #mapFile: number;
  readonly #bodies: BodyPlan;
  readonly #map: MapPlan;
  readonly #units: UnitStream;
  readonly #pinned = new Set<SegmentRef>();
  /** Where entries have bodies that died since the checkpoint was begun. */
  readonly #former: ReadonlyMap<number, EntryPlace>;
  /** Where the preparation before this one found entries whole, until this one is planned. */
  #earlier: ((index: number) => EntryPlace | undefined) | undefined;
  readonly #done: (prepared: Prepared) => void;
  #bytes = 0;
  #chunks: number[];
  #phase: Phase = "plan";
  #busy = false;
  #pumping = false;
  #manifest: Uint8Array = new Uint8Array(0);
  #queue: SnapshotFile[] = [];
  #reading: Reading | undefined;
  readonly #digests = new Map<SnapshotFile, Uint8Array>();
  readonly #crcs: { crc: number; blockCrc: number } = { crc: 0, blockCrc: 0 };
  #root:
    | { readonly bytes: Uint8Array; readonly id: Uint8Array; readonly list: PieceList }
    | undefined;

  /**
   * There must be a checkpoint. The sets are of entries that are damaged and cannot be mended now: see `BodyPlan`.
   * `earlier` found damage, and what it holds on the disk is held by this one from now on: entries may have been moved
   * since, without what died.
   */
  constructor(
    ports: GroupPorts,
    state: SnapshotState & DamagedEntries & { readonly earlier: PreparedSnapshot | undefined },
    done: (prepared: Prepared) => void,
  ) {
    const { generation, map } = state;
    const meta = must(generation.meta, "a snapshot is made of a checkpoint");
    this.meta = { ...meta, hardState: undefined };
    this.#ports = ports;
    this.#state = state;
    this.#done = done;
    this.#rows = generation.machineUnits.freeze();
    const used = new Set<number>();
    for (let row = 0; row < this.#rows.size; row++) used.add(this.#rows.fileAt(row));
    this.#pageFiles = generation.pageFiles().filter((file) => used.has(file.number));
    for (const file of this.#pageFiles) generation.pin(file.number);
    this.#mapFile = 1 + Math.max(0, ...used);
    this.#bodies = new BodyPlan(state);
    this.#map = new MapPlan(this.#bodies, this.#mapFile, ports.crc32);
    this.#chunks = map.chunkNumbers().reverse();
    this.#former = map.former.all();
    this.#takeOver(state.earlier);
    for (const { segment } of this.#former.values()) this.#pin(segment);
    const { disk, crc32, group } = ports;
    const pages = { disk, crc32, group, folder: generation.folder };
    this.#units = UnitStream.of(pages, [{ kind: "machine", table: this.#rows }]);
  }

  get ready(): boolean {
    return this.#phase === "ready";
  }

  /** About as many as will be sent, known once it was planned. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Entries may not be let go while it decides which it needs. */
  get planning(): boolean {
    return this.#phase === "plan";
  }

  get root(): { readonly bytes: Uint8Array; readonly id: Uint8Array; readonly list: PieceList } {
    return must(this.#root, "the snapshot is ready");
  }

  /** Goes on with the preparation while the shared pace allows it. */
  pump(): void {
    if (this.#pumping) return;
    this.#pumping = true;
    const { pacer } = this.#ports;
    while (!this.#busy && pacer.open && this.#phase !== "ready" && this.#phase !== "over") {
      const phase = this.#phase;
      this.#turn();
      // Nothing is read for these, so that nothing else would end the turn, however large the entry map is.
      if (this.#phase === phase && (phase === "plan" || phase === "map")) break;
    }
    this.#pumping = false;
  }

  /** Reads a piece and checks it once more. Bodies that changed meanwhile are no longer what was offered: `closed`. */
  readPiece(number: number, done: StoreDone<Uint8Array>): void {
    assert(this.ready, "pieces are read when the snapshot is ready");
    const { list } = this.root;
    const { file, position, length } = list.place(number);
    this.#read(file, { from: position, upTo: position + length }, (read) => {
      if (!read.ok) {
        done(read);
        return;
      }
      const message = `piece ${number} changed on the disk`;
      if (equalBytes(this.#digest(read.value), list.digest(number))) done(read);
      else if (file.kind === "bodies") done({ ok: false, failure: { code: "closed", message } });
      else done({ ok: false, failure: damage("snapshot", message) });
    });
  }

  /** Lets go of everything on the disk. */
  release(): void {
    if (this.#phase === "over") return;
    this.#phase = "over";
    this.#units.close(() => undefined);
    for (const file of this.#pageFiles) this.#state.generation.unpin(file.number);
    for (const ref of this.#pinned) this.#state.source.unpin(ref);
    this.#state.generation.collect(this.#ports.disk);
  }

  #turn(): void {
    switch (this.#phase) {
      case "plan":
        this.#planBodies();
        return;
      case "bodies":
      case "files":
        this.#readNext();
        return;
      case "map":
        if (this.#map.layOut(CHUNKS_A_TURN)) this.#phase = "manifest";
        return;
      case "manifest":
        this.#makeManifest();
        return;
      case "verify":
        this.#verifyUnits();
        return;
      case "ready":
      case "over":
        return;
    }
  }

  #verifyUnits(): void {
    this.#busy = true;
    this.#units.next(SNAPSHOT_CHUNK_BYTES_MAX, (read) => {
      this.#busy = false;
      if (this.#phase === "over") return;
      if (!read.ok) {
        this.#fail(read.failure);
        return;
      }
      for (const unit of read.value) this.#ports.pacer.spend(unit.record.length);
      if (read.value.length === 0) this.#finish();
      this.pump();
    });
  }

  #planBodies(): void {
    const { map } = this.#state;
    for (let turn = 0; turn < CHUNKS_A_TURN; turn++) {
      const number = this.#chunks.pop();
      if (number === undefined) {
        this.#queue = this.#bodyFiles();
        for (const { length } of this.#queue) this.#bytes += length;
        for (const { bytes } of this.#pageFiles) this.#bytes += bytes;
        this.#phase = "bodies";
        this.#earlier = undefined;
        return;
      }
      for (const { index, place: now, born } of map.bodyEntries(number)) {
        if (index > this.meta.index) break;
        const place = this.#earlier?.(index) ?? this.#former.get(index) ?? now;
        this.#pin(place.segment);
        this.#bodies.add(index, place, born);
      }
    }
  }

  #takeOver(earlier: PreparedSnapshot | undefined): void {
    if (earlier === undefined) return;
    for (const ref of earlier.#pinned) this.#pinned.add(ref);
    earlier.#pinned.clear();
    earlier.release();
    const bodies = earlier.#bodies;
    const damaged = new Set(bodies.damaged);
    this.#earlier = (index) => (damaged.has(index) ? undefined : bodies.placeOf(index));
  }

  #pin(segment: SegmentRef): void {
    if (this.#pinned.has(segment)) return;
    this.#state.source.pin(segment);
    this.#pinned.add(segment);
  }

  /** Reads the next piece of the files in the queue, for its digest. */
  #readNext(): void {
    const reading = this.#nextReading();
    if (reading === undefined) {
      const { damaged } = this.#bodies;
      if (damaged.length > 0) {
        // What it holds stays for the next preparation.
        this.#busy = true;
        this.#done({ damaged });
      } else this.#phase = this.#phase === "bodies" ? "map" : "verify";
      return;
    }
    const { file, digests, position } = reading;
    const upTo = Math.min(file.length, position + SNAPSHOT_CHUNK_BYTES_MAX);
    this.#busy = true;
    this.#read(file, { from: position, upTo }, (read) => {
      this.#busy = false;
      if (this.#phase === "over") return;
      if (!read.ok) {
        this.#fail(read.failure);
        return;
      }
      this.#ports.pacer.spend(read.value.length);
      if (file.kind === "bodies") {
        const planned = plannedFile(this.#bodies, file.number);
        const range = { file: planned, from: position, piece: read.value };
        this.#bodies.check(this.#ports.crc32, range, this.#crcs);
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
    const digests = new Uint8Array(piecesOf(file.length) * DIGEST_BYTES);
    this.#digests.set(file, digests);
    this.#reading = { file, digests, position: 0 };
    return this.#reading;
  }

  #bodyFiles(): SnapshotFile[] {
    return this.#bodies.files.map(({ number, length }) => ({ kind: "bodies", number, length }));
  }

  /** The receiver's manifest: the same units, the entries where the receiver will have them. */
  #makeManifest(): void {
    const { group, crc32 } = this.#ports;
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
    const { group, crc32, digest } = this.#ports;
    // Index first, bodies after it: the order in which the pieces are numbered.
    const kinds = ["manifest", "pages", "bodies"];
    const files = [...this.#digests.keys()].sort(
      (a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind) || a.number - b.number,
    );
    let count = 0;
    for (const file of files) count += piecesOf(file.length);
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
    this.#root = { bytes, id, list: new PieceList(root) };
    this.#phase = "ready";
    this.#done("ready");
  }

  #read(
    file: SnapshotFile,
    range: { readonly from: number; readonly upTo: number },
    done: StoreDone<Uint8Array>,
  ): void {
    const { from, upTo } = range;
    const { crc32, group, disk } = this.#ports;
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
      readFileRange(disk, { path, position: from, length: upTo - from }, done);
    }
  }

  /** What was let go may be gone: a read that takes several is over with the snapshot. */
  readonly #readSegment: SegmentSource["read"] = (range, done) => {
    if (this.#phase === "over") done({ ok: false, failure: LET_GO });
    else this.#state.source.read(range, done);
  };

  #digest(bytes: Uint8Array): Uint8Array {
    return this.#ports.digest(bytes).subarray(0, DIGEST_BYTES);
  }

  #fail(failure: StoreFailure): void {
    this.release();
    this.#done(failure);
  }
}

/**
 * Writes incremental checkpoints. The state machine supplies its state as units (keyed, separately checksummed pieces).
 * The changed units and the changed chunks of the entry map (the index of entry locations) are appended to page files.
 * Then the manifest, the file that lists the checkpoint's contents, is replaced.
 *
 * These must become durable in order:
 * 1. The units.
 * 2. The Raft log up to the checkpoint's index. A state ahead of the log could reference bodies that a crash loses.
 * 3. The manifest that references the units, under its final name.
 *
 * Only then are older files deleted, and the WAL is notified that the checkpoint covers the entries.
 *
 * A maintenance run writes only the entry map, at the index of the existing checkpoint. It frees space when bodies have
 * been moved but the state machine has not changed.
 *
 * A corrupt checkpoint is replaced by a full one, which takes every unit from memory and references no older page file.
 */
import { assert, type Crc32, type LogIndex, must } from "@kqueuey/base";
import type { CheckpointMeta, CheckpointSource } from "../api/store-types.ts";
import type { EntryMap } from "../bodies/entry-map.ts";
import type { Disk } from "../io/disk.ts";
import { FILE_HEADER_BYTES } from "../io/file-header.ts";
import {
  FileAppender,
  failureOf,
  renameDurably,
  runSteps,
  type SpaceReserve,
  type StepDone,
} from "../io/files.ts";
import type { StoreDone, StoreFailure } from "../io/store-result.ts";
import type { Generation } from "./generation.ts";
import { encodeManifest, type ManifestFile } from "./manifest.ts";
import { PageWriter } from "./page-writer.ts";
import { UnitStream } from "./unit-stream.ts";
import { UnitDelta } from "./unit-table.ts";

/** The number of dead entries that are marked as omitted, or released, in one step. */
const ENTRIES_PER_STEP = 2048;
/** Chunks of the entry map that are written in one step, up to 336 KiB. */
const CHUNKS_PER_STEP = 16;
/** Maximum bytes that one checkpoint copies out of sparse page files. */
const MERGE_BYTES_MAX = 64 * 1024 * 1024;
/** If there are more page files than this, the smallest are merged. */
const PAGE_FILES_MAX = 32;

/** Dependencies of `Checkpointer`. */
export interface CheckpointerDeps {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly reserve: SpaceReserve;
  readonly generation: Generation;
  readonly map: EntryMap;
  durableIndex(): LogIndex;
  /** The body segments with their durable lengths. */
  bodySegments(): readonly ManifestFile[];
  /** Called when a new manifest is durable. */
  published(meta: CheckpointMeta): void;
  /**
   * The sequence number of the latest body read, and whether dead entries may be released as far as the reads up to a
   * given number are concerned.
   */
  lastRead(): number;
  mayReleaseDead(number: number): boolean;
  /** Called on a fatal failure of the store. */
  failed(failure: StoreFailure): void;
}

type Phase = "units" | "omit" | "durable" | "map" | "merge" | "finish" | "manifest" | "release";

interface Run {
  readonly source: CheckpointSource | undefined;
  readonly meta: CheckpointMeta;
  readonly sequence: number;
  readonly writer: PageWriter;
  readonly machine: UnitDelta;
  readonly map: UnitDelta;
  /** The entry map chunks to write, once they are known, and how many have been written. */
  chunks: readonly number[] | undefined;
  chunksDone: number;
  done: StoreDone<CheckpointMeta> | undefined;
  phase: Phase;
  merge: { readonly stream: UnitStream } | undefined;
  manifest: ManifestRun | undefined;
  /** Body reads up to this sequence number may still need an entry that the manifest omitted. */
  lastRead: number;
}

interface ManifestRun {
  readonly slices: Generator<Uint8Array, void>;
  readonly files: readonly ManifestFile[];
  readonly appender: FileAppender;
}

/** Runs one checkpoint at a time, in small steps that the caller drives with `pump`. */
export class Checkpointer {
  readonly #deps: CheckpointerDeps;
  #run: Run | undefined;
  #busy = false;
  #stopped = false;
  #spent = 0;
  /**
   * The sequence number of the last manifest started. The number is never reused, even if that run fails, so an entry
   * that is moved later always waits for a newer manifest.
   */
  #begun = 0;

  constructor(deps: CheckpointerDeps) {
    this.#deps = deps;
  }

  get running(): boolean {
    return this.#run !== undefined;
  }

  /** The sequence number of the first manifest that is certain to reflect the current entry map. */
  get nextSequence(): number {
    return Math.max(this.#begun, this.#deps.generation.sequence) + 1;
  }

  /** Starts a checkpoint of the current state of `source`. No other run may be in progress. */
  begin(source: CheckpointSource, meta: CheckpointMeta, done: StoreDone<CheckpointMeta>): void {
    const { generation } = this.#deps;
    const mode = generation.meta === undefined || generation.isRewriteDue ? "full" : "changed";
    source.beginCheckpoint(mode);
    this.#deps.map.beginCheckpoint();
    if (mode === "full") this.#deps.map.markAllDirty();
    const run = this.#start(source, meta, done);
    if (mode === "changed") return;
    run.machine.removeAll(generation.machineUnits);
    run.map.removeAll(generation.mapUnits);
  }

  /** Starts a run that rewrites only the entry map of the durable checkpoint. No other run may be in progress. */
  beginMaintenance(done: StoreDone<CheckpointMeta>): void {
    this.#start(undefined, must(this.#deps.generation.meta, "there is a checkpoint"), done);
  }

  /** Returns the bytes of I/O since the previous call. */
  takeSpent(): number {
    const spent = this.#spent;
    this.#spent = 0;
    return spent;
  }

  /** Performs one step of about `bytesMax` bytes. Returns true if the next step can run immediately. */
  pump(bytesMax: number): boolean {
    const run = this.#run;
    if (run === undefined || this.#busy || this.#stopped) return false;
    switch (run.phase) {
      case "units":
        this.#copyUnits(run, bytesMax);
        break;
      case "omit":
        if (this.#deps.map.markOmitted(ENTRIES_PER_STEP)) run.phase = "durable";
        break;
      case "durable":
        // Entries have a disk location only once they are durable.
        if (this.#deps.durableIndex() < run.meta.index) return false;
        run.phase = "map";
        break;
      case "map":
        this.#copyMap(run);
        break;
      case "merge":
        this.#mergePageFiles(run, bytesMax);
        break;
      case "finish":
        this.#step(run, (next) => run.writer.finish(next), "manifest");
        break;
      case "manifest":
        if (run.manifest === undefined) this.#beginManifest(run);
        else this.#writeManifest(run);
        break;
      case "release":
        return this.#releaseDead(run);
    }
    return this.#run !== undefined && !this.#busy;
  }

  /** Abandons the current run without calling its callback, because the store was closed or replaced. */
  stop(): void {
    this.#stopped = true;
    const run = this.#run;
    // In the release phase, the manifest is durable and `endCheckpoint` was already called, so nothing needs cleaning
    // up.
    if (run !== undefined && run.phase !== "release") {
      run.source?.endCheckpoint(false);
      run.writer.stop();
      run.merge?.stream.close(() => undefined);
      run.manifest?.appender.close(() => undefined);
    }
    this.#run = undefined;
  }

  #start(
    source: CheckpointSource | undefined,
    meta: CheckpointMeta,
    done: StoreDone<CheckpointMeta>,
  ): Run {
    assert(this.#run === undefined, "one checkpoint at a time");
    const { disk, crc32, reserve, generation } = this.#deps;
    const { folder, group } = generation;
    const nextNumber = (): number => generation.takePageNumber();
    const sequence = this.nextSequence;
    this.#begun = sequence;
    this.#deps.map.previous.begin();
    this.#run = {
      source,
      meta,
      sequence,
      writer: new PageWriter({ disk, crc32, reserve, folder, group, nextNumber }),
      machine: new UnitDelta(),
      map: new UnitDelta(),
      chunks: undefined,
      chunksDone: 0,
      done,
      phase: source === undefined ? "map" : "units",
      merge: undefined,
      manifest: undefined,
      lastRead: 0,
    };
    return this.#run;
  }

  /** Runs one disk operation and moves to `phase` if it succeeds. */
  #step(run: Run, step: (next: StepDone) => void, phase: Phase): void {
    this.#busy = true;
    step((failure) => {
      this.#busy = false;
      if (this.#run !== run || this.#stopped) return;
      if (failure === undefined) run.phase = phase;
      else this.#abort(run, failure);
    });
  }

  #flush(run: Run, phase: Phase): void {
    this.#spent += run.writer.queuedBytes;
    this.#step(run, (next) => run.writer.flush(next), phase);
  }

  #copyUnits(run: Run, bytesMax: number): void {
    const source = must(run.source, "units come from a source");
    const { units, removed, done } = source.nextCheckpointUnits(bytesMax);
    for (const unit of units) run.machine.set(unit.key, run.writer.add("machine", unit));
    for (const key of removed) run.machine.remove(key);
    this.#flush(run, done ? "omit" : "units");
  }

  /** Writes the chunks that were dirty when this phase started. Later changes belong to the next run. */
  #copyMap(run: Run): void {
    const { map } = this.#deps;
    run.chunks ??= map.takeDirty();
    const range = { upTo: run.meta.index, keepOmitted: run.source === undefined };
    const end = Math.min(run.chunks.length, run.chunksDone + CHUNKS_PER_STEP);
    for (; run.chunksDone < end; run.chunksDone++) {
      const number = must(run.chunks[run.chunksDone], "a dirty chunk");
      const bytes = map.encodeChunk(number, range);
      if (bytes === undefined) run.map.remove(number);
      else run.map.set(number, run.writer.add("map", { key: number, bytes }));
    }
    const phase = end < run.chunks.length ? "map" : "merge";
    this.#flush(run, phase);
  }

  /** Copies the live units out of sparse page files, so that those files can be deleted. */
  #mergePageFiles(run: Run, bytesMax: number): void {
    if (run.merge === undefined) {
      const stream = this.#choosePageFilesToMerge(run);
      if (stream === undefined) run.phase = "finish";
      else run.merge = { stream };
      return;
    }
    const { stream } = run.merge;
    this.#busy = true;
    stream.next(bytesMax, (read) => {
      this.#busy = false;
      if (this.#run !== run || this.#stopped) return;
      if (!read.ok && read.failure.code === "damaged") {
        // The remaining units stay in their files until the next checkpoint replaces them all.
        this.#deps.generation.markCorrupt(read.failure);
        run.phase = "finish";
        return;
      }
      if (!read.ok) {
        this.#abort(run, read.failure);
        return;
      }
      for (const unit of read.value) {
        const delta = unit.kind === "machine" ? run.machine : run.map;
        if (!delta.hides(unit.key)) delta.set(unit.key, run.writer.copy(unit));
      }
      const phase = read.value.length === 0 ? "finish" : "merge";
      this.#flush(run, phase);
    });
  }

  #choosePageFilesToMerge(run: Run): UnitStream | undefined {
    const { disk, crc32, generation } = this.#deps;
    const files = [...generation.liveWith(run.machine, run.map)]
      .filter(([, file]) => file.live > 0)
      .sort(([, a], [, b]) => a.live - b.live);
    const chosen = new Set<number>();
    let copied = 0;
    for (const [number, file] of files) {
      const sparse = file.live * 2 < file.bytes - FILE_HEADER_BYTES;
      const isOverLimit = files.length - chosen.size > PAGE_FILES_MAX;
      if ((!sparse && !isOverLimit) || copied + file.live > MERGE_BYTES_MAX) continue;
      copied += file.live;
      chosen.add(number);
    }
    if (chosen.size === 0) return undefined;
    const { folder, group, machineUnits, mapUnits } = generation;
    return UnitStream.of(
      { disk, crc32, folder, group },
      [
        { kind: "machine", table: machineUnits },
        { kind: "map", table: mapUnits },
      ],
      (file) => chosen.has(file),
    );
  }

  #beginManifest(run: Run): void {
    const { disk, crc32, reserve, generation } = this.#deps;
    const files: ManifestFile[] = [];
    for (const [number, file] of generation.liveWith(run.machine, run.map)) {
      if (file.live > 0) files.push({ number, bytes: file.bytes });
    }
    files.push(...run.writer.files());
    const head = {
      sequence: run.sequence,
      meta: run.meta,
      pageFiles: files,
      bodySegments: this.#deps.bodySegments(),
    };
    const slices = encodeManifest(
      generation.group,
      {
        head,
        units: [
          { table: generation.machineUnits, delta: run.machine },
          { table: generation.mapUnits, delta: run.map },
        ],
      },
      crc32,
    );
    const temporary = `${generation.manifestPath}.tmp`;
    const appender = new FileAppender(disk, temporary, reserve);
    run.manifest = { slices, files, appender };
    this.#step(
      run,
      (next) =>
        runSteps(
          [
            (then) => disk.remove(temporary, (removed) => then(failureOf(removed, temporary))),
            (then) => appender.create(then),
          ],
          next,
        ),
      "manifest",
    );
  }

  #writeManifest(run: Run): void {
    const { slices, appender } = must(run.manifest, "a manifest is being written");
    const slice = slices.next();
    if (!slice.done) {
      this.#spent += slice.value.length;
      this.#step(run, (next) => appender.write([slice.value], next), "manifest");
      return;
    }
    const { disk, generation } = this.#deps;
    this.#busy = true;
    runSteps(
      [
        (next) => appender.sync(next),
        (next) => appender.close(next),
        (next) =>
          renameDurably(disk, { from: appender.path, to: generation.manifestPath }, (failure) =>
            next(asFatal(failure)),
          ),
      ],
      (failure) => {
        this.#busy = false;
        if (this.#run !== run || this.#stopped) return;
        if (failure === undefined) this.#publish(run);
        else this.#abort(run, failure);
      },
    );
  }

  #publish(run: Run): void {
    const { disk, generation } = this.#deps;
    const { files } = must(run.manifest, "a manifest was written");
    const { sequence, meta, machine, map } = run;
    generation.publish({ sequence, meta }, files, { machine, map });
    this.#deps.map.previous.published();
    run.phase = "release";
    run.lastRead = this.#deps.lastRead();
    run.source?.endCheckpoint(true);
    this.#deps.published(meta);
    generation.collect(disk);
    const done = run.done;
    run.done = undefined;
    done?.({ ok: true, value: meta });
  }

  /** Releases the entries that the new manifest omitted, once no read needs them. */
  #releaseDead(run: Run): boolean {
    if (run.source !== undefined) {
      if (!this.#deps.mayReleaseDead(run.lastRead)) return false;
      if (!this.#deps.map.releaseOmitted(ENTRIES_PER_STEP)) return true;
    }
    this.#run = undefined;
    return false;
  }

  /** Cleans up after a failed run. The store survives only if the cause was a full disk. */
  #abort(run: Run, failure: StoreFailure): void {
    for (const number of run.chunks ?? []) this.#deps.map.markDirty(number);
    if (failure.code !== "no-space") {
      this.#stopped = true;
      run.done?.({ ok: false, failure });
      this.#deps.failed(failure);
      return;
    }
    this.#busy = true;
    const finish = (): void => {
      this.#busy = false;
      if (this.#run !== run || this.#stopped) return;
      this.#run = undefined;
      run.source?.endCheckpoint(false);
      run.done?.({ ok: false, failure });
    };
    const discardPages = (): void => run.writer.discard(finish);
    const closeMerge = (): void => {
      if (run.merge === undefined) discardPages();
      else run.merge.stream.close(discardPages);
    };
    if (run.manifest === undefined) closeMerge();
    else run.manifest.appender.discard(closeMerge);
  }
}

/** Makes any failure fatal. A rename that reports an error may still have happened, so the store cannot continue. */
function asFatal(failure: StoreFailure | undefined): StoreFailure | undefined {
  return failure === undefined ? undefined : { code: "io", message: failure.message };
}

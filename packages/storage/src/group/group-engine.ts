/**
 * The implementation of `GroupStore`, the durable storage of one Raft group. It connects the components for the Raft
 * log, message body reads, repair, compaction, checkpoints and snapshots, and decides which disk space may be
 * reclaimed. See group-store.ts for the contract.
 */

import {
  assert,
  type GroupId,
  type LogIndex,
  logIndex,
  type MonotonicMs,
  must,
  type Term,
} from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { GroupDeps } from "../api/group-deps.ts";
import type { GroupStore, GroupStoreStats } from "../api/group-store.ts";
import type { SnapshotInstaller, SnapshotSender } from "../api/snapshot-transfer.ts";
import type {
  Appended,
  AppendRequest,
  BodyRef,
  CheckpointMeta,
  CheckpointSource,
  CheckpointUnit,
  GroupRecovered,
  LiveBodies,
  ScrubbedFile,
} from "../api/store-types.ts";
import type { Compactor } from "../bodies/compactor.ts";
import { EntryCache, followerCacheBytes } from "../bodies/entry-cache.ts";
import type { SliceMemory } from "../bodies/entry-slices.ts";
import { type SegmentRef, segmentNumber } from "../bodies/segment-ledger.ts";
import { type LoadedGeneration, loadUnits } from "../checkpoint/load-generation.ts";
import { needsRepairCheckpoint } from "../checkpoint/repair-detector.ts";
import { RestartCostDetector } from "../checkpoint/restart-cost-detector.ts";
import { SparseLogDetector } from "../checkpoint/sparse-log-detector.ts";
import type { Disk } from "../io/disk.ts";
import type { StoreDone, StoreFailure, StoreResult } from "../io/store-result.ts";
import type { ScrubTarget } from "../repair/group-scrub.ts";
import { SnapshotProvider } from "../snapshot/snapshot-provider.ts";
import { SnapshotReceiver } from "../snapshot/snapshot-receiver.ts";
import {
  type Components,
  createCompactor,
  createComponents,
  findIdleBodySegments,
  type IdleBodySegment,
} from "./components.ts";
import { writeCorruptionMarker } from "./corruption-reset.ts";
import type { ErasureTarget } from "./group-erasure.ts";
import type { OpenedGroup } from "./log-recovery.ts";

/** Checkpoint bytes that each `tick` writes, so that a checkpoint progresses even without calls to `pump`. */
const TICK_BYTES = 64 * 1024;
/** How long background work pauses after hitting a full disk. */
const NO_SPACE_PAUSE_MS = 1_000;
/**
 * How long to wait for the replica's next checkpoint after bodies were moved. After this time, the new locations are
 * persisted by writing the entry map on its own.
 */
const MAINTENANCE_MS = 5_000;
/**
 * A follower that catches up by snapshot may keep this multiple of the group's live bodies as log, or of
 * `retainedBytesMax` if that is more. A snapshot takes about a second per 20 MiB, so this suffices for a node that
 * writes 160 MiB/s in all its groups together.
 */
const CATCH_UP_FACTOR = 8;

/** One group's store, plus the methods through which the node's storage drives it and reclaims segments. */
export class GroupEngine implements GroupStore {
  readonly recovered: GroupRecovered;
  readonly #deps: GroupDeps;
  readonly #cache: EntryCache;
  readonly #sliceMemory: SliceMemory;
  readonly #snapshotProvider: SnapshotProvider;
  readonly #snapshotReceiver: SnapshotReceiver;
  readonly #sparseLog: SparseLogDetector;
  readonly #restartCost: RestartCostDetector;
  #components: Components;
  #compactor: Compactor | undefined;
  #live: LiveBodies | undefined;
  #neededFrom: number = Number.MAX_SAFE_INTEGER;
  #fullFollowerFrom: number = Number.MAX_SAFE_INTEGER;
  #catchUpFrom: number = Number.MAX_SAFE_INTEGER;
  readonly #fileLists: (() => readonly ScrubbedFile[])[] = [];
  #nowMs = 0;
  #pausedUntilMs = 0;
  #noSpace = false;
  #isSpaceLow = false;
  /** The time since which the new locations of moved bodies have been waiting to be persisted in a manifest. */
  #movedAtMs: number | undefined;
  #uncheckpointedBytes = 0;
  /** The part of the uncheckpointed bytes that the running checkpoint will cover. */
  #bytesToCover = 0;
  #isLeading = false;
  #stopped = false;
  /** True while no state machine is expected to report which bodies are live. */
  #isUnloaded = false;

  constructor(deps: GroupDeps, opened: OpenedGroup, sliceMemory: SliceMemory) {
    this.#deps = deps;
    this.#sliceMemory = sliceMemory;
    this.recovered = opened.recovered;
    this.#cache = new EntryCache(followerCacheBytes(deps.limits.cacheBytesMax), deps.buffers);
    this.#sparseLog = new SparseLogDetector(deps.wal, deps.group);
    this.#restartCost = new RestartCostDetector(deps.wal, deps.group);
    this.#components = this.#build(opened);
    this.#snapshotProvider = new SnapshotProvider(deps, (failure) => this.#fail(failure));
    this.#snapshotReceiver = new SnapshotReceiver(deps, {
      generationNumber: () => this.#components.generation.number,
      covered: () => this.#components.generation.meta?.index ?? 0,
      hasEntry: (point) => this.#components.tail.termAt(point.index) === point.term,
      bodyBytes: () => Math.max(this.liveBytes(), this.#components.source.bodyBytes),
      isLogIdle: () => this.#components.tail.waiting === 0,
      installed: (loaded) => this.#replace(loaded),
      failed: (failure) => this.#fail(failure),
    });
    const { last, checkpoint } = opened.recovered;
    this.#uncheckpointedBytes = this.#dataBytes(checkpoint?.index ?? 0, last.index);
    if (checkpoint !== undefined) deps.wal.cover(deps.group, checkpoint.index);
  }

  get group(): GroupId {
    return this.#deps.group;
  }

  get disk(): Disk {
    return this.#deps.disk;
  }

  append(request: AppendRequest, done: StoreDone<Appended>): void {
    for (const entry of request.entries) this.#uncheckpointedBytes += entry.data.length;
    this.#components.tail.append(request, done);
  }

  readEntries(
    range: { readonly from: LogIndex; readonly upTo: LogIndex; readonly bytesMax: number },
    done: StoreDone<readonly Entry[] | "compacted">,
  ): void {
    const components = this.#components;
    components.tail.readEntries(range, (result) => done(this.#checkRead(components, result)));
  }

  readBodies(refs: readonly BodyRef[], done: StoreDone<readonly Uint8Array[]>): void {
    const components = this.#components;
    // The records stay valid until their consumer ends the loan, or indefinitely if it does not.
    const retained = this.#cache.retain(refs);
    components.reader.read(refs, (result) => {
      if (result.ok) this.#deps.buffers?.lend(result.value, retained);
      done(this.#checkRead(components, result));
    });
  }

  setLeading(isLeading: boolean, term?: Term): void {
    const { cacheBytesMax } = this.#deps.limits;
    this.#cache.ownTerm = isLeading ? term : undefined;
    this.#cache.bound(isLeading ? cacheBytesMax : followerCacheBytes(cacheBytesMax));
    if (!isLeading) this.#components.slices.dropWindows();
    this.#isLeading = isLeading;
    this.#deps.leadingChanged?.();
  }

  setLive(entry: LogIndex, count: number): void {
    assert(this.#compactor === undefined, "live bodies are reported before finishRestore");
    if (count === 0 || this.#components.map.addLive(entry, count)) return;
    const { folder } = this.#components.generation;
    const message = `${folder}: the checkpoint references bodies of entry ${entry}, which is missing`;
    this.#failIfFatal({ code: "damaged", message });
  }

  finishRestore(live: LiveBodies): void {
    assert(this.#compactor === undefined, "finishRestore is called once");
    this.#components.map.markUnreportedDead();
    this.#isUnloaded = false;
    this.#live = live;
    this.#compactor = createCompactor(this.#deps, this.#components, live, (failure) =>
      this.#fail(failure),
    );
  }

  deferRestore(): void {
    this.#isUnloaded = true;
  }

  bodiesAdded(entry: LogIndex, count: number, areShared?: boolean): void {
    this.#components.map.addBodies(entry, count, areShared);
  }

  bodiesReleased(entry: LogIndex, count: number): void {
    this.#components.map.releaseBodies(entry, count);
  }

  checkpoint(
    source: CheckpointSource,
    meta: Pick<CheckpointMeta, "index" | "term" | "membership">,
    done: StoreDone<CheckpointMeta>,
  ): boolean {
    const { checkpointer, tail, generation } = this.#components;
    const isPaused = this.#nowMs < this.#pausedUntilMs;
    if (this.#stopped || isPaused || checkpointer.running || this.#compactor === undefined) {
      return false;
    }
    assert(
      meta.index >= (generation.meta?.index ?? 0),
      "a checkpoint must not be older than the previous one",
    );
    assert(
      tail.termAt(meta.index) === meta.term,
      "a checkpoint's index and term must be in the log",
    );
    // A restart would still replay the entries after `meta.index`.
    const behind = this.#dataBytes(meta.index, tail.last.index);
    this.#bytesToCover = Math.max(0, this.#uncheckpointedBytes - behind);
    const { index, term, membership } = meta;
    const hardState = tail.hardState;
    checkpointer.begin(source, { index, term, membership, hardState }, (result) => {
      this.#bytesToCover = 0;
      if (!result.ok) this.#makeSpaceAfter(result.failure);
      done(result);
    });
    return true;
  }

  isCheckpointWorthwhile(applied: LogIndex, isFollowerAway = false): boolean {
    const { map, generation } = this.#components;
    const covered = generation.meta?.index ?? 0;
    if (needsRepairCheckpoint(generation, this.#deps.wal, applied)) return true;
    if (applied > covered && this.#snapshotProvider.wantsCheckpoint(this.#components)) return true;
    const state = { covered, applied, nowMs: this.#nowMs, replayBytes: this.#uncheckpointedBytes };
    if (!isFollowerAway && this.#restartCost.isCheckpointWorthwhile(state)) return true;
    return this.#sparseLog.isCheckpointWorthwhile(map.ledger, state, this.#isSpaceLow);
  }

  addScrubbedFiles(list: () => readonly ScrubbedFile[]): void {
    this.#fileLists.push(list);
  }

  pump(bytesMax: number): boolean {
    const { pacer } = this.#deps;
    if (this.#stopped || !pacer.open) return false;
    const { checkpointer } = this.#components;
    if (!checkpointer.running) return false;
    const more = checkpointer.pump(bytesMax);
    pacer.spend(checkpointer.takeSpent());
    return more && pacer.open;
  }

  latestCheckpoint(): CheckpointMeta | undefined {
    return this.#components.generation.meta;
  }

  loadCheckpoint(visit: (unit: CheckpointUnit) => void, done: StoreDone<CheckpointMeta>): void {
    const { generation } = this.#components;
    const meta = must(generation.meta, "loadCheckpoint requires a checkpoint");
    const take = (unit: CheckpointUnit): undefined => {
      visit(unit);
      return undefined;
    };
    const from = { generation, kind: "machine", table: generation.machineUnits } as const;
    loadUnits(this.#deps, from, take, (failure) => {
      if (failure === undefined) {
        done({ ok: true, value: meta });
        return;
      }
      this.#failIfFatal(failure);
      done({ ok: false, failure });
    });
  }

  lostBodies(): readonly BodyRef[] {
    return this.#components.repairer.lost();
  }

  setNeededFrom(index: LogIndex, fullFollowerIndex?: LogIndex, catchUpIndex?: LogIndex): void {
    this.#catchUpFrom = catchUpIndex ?? Number.MAX_SAFE_INTEGER;
    this.#neededFrom = index;
    this.#fullFollowerFrom = fullFollowerIndex ?? Number.MAX_SAFE_INTEGER;
  }

  logHeadroomBytes(): number {
    return this.#deps.wal.headroomBytes();
  }

  liveBytes(): number {
    return this.#components.map.ledger.allLiveBytes;
  }

  /** Releases the files of a snapshot that is only kept for reuse. */
  dropUnusedSnapshot(): void {
    this.#snapshotProvider.dropUnused();
  }

  firstIndex(): LogIndex {
    return logIndex(this.#components.tail.base.index + 1);
  }

  createSnapshot(done: StoreDone<SnapshotSender>, from: LogIndex = logIndex(0)): void {
    const { generation, map, source, repairer, tail } = this.#components;
    const least = Math.max(from, tail.base.index);
    this.#snapshotProvider.create({ generation, map, source, repairer }, least, done);
    if (from === 0) this.#snapshotProvider.keepLog();
  }

  beginInstall(manifest: Uint8Array, done: StoreDone<SnapshotInstaller>): void {
    this.#snapshotReceiver.begin(manifest, done);
  }

  halt(): void {
    this.stop();
    this.#isUnloaded = true;
    this.#compactor = undefined;
    this.#live = undefined;
  }

  stats(): GroupStoreStats {
    const { tail, map, source, generation, checkpointer, reader } = this.#components;
    return {
      firstIndex: this.firstIndex(),
      lastIndex: tail.last.index,
      durableIndex: tail.durableIndex,
      checkpointIndex: generation.meta?.index ?? logIndex(0),
      uncheckpointedBytes: this.#uncheckpointedBytes,
      mapEntries: map.entries,
      mapBytes: map.backlogBytes,
      cacheBytes: this.#cache.bytes + reader.cacheBytes,
      liveBodies: map.liveBodies,
      bodySegments: source.bodyCount,
      bodySegmentBytes: source.bodyBytes,
      checkpointRunning: checkpointer.running,
      noSpace: this.#noSpace,
    };
  }

  // The following methods are called by the node's storage.

  tick(nowMs: MonotonicMs, isSpaceLow = false): void {
    this.#isSpaceLow = isSpaceLow;
    this.#nowMs = nowMs;
    if (this.#stopped) return;
    const { pacer } = this.#deps;
    this.#components.tail.flush();
    this.#components.repairer.tick(nowMs);
    this.#snapshotProvider.tick(nowMs);
    this.#snapshotReceiver.tick();
    this.pump(TICK_BYTES);
    if (!pacer.open || nowMs < this.#pausedUntilMs) return;
    // Compaction pauses while a snapshot selects its entries. Otherwise the snapshot would miss bodies that were
    // released since the checkpoint.
    if (!this.#snapshotProvider.planning) pacer.spend(this.#compactor?.pump() ?? 0);
    this.#persistMoves();
    this.#reclaimBodySegments();
  }

  /** Whether the entries up to `index` may leave the log, given that `bytesBehind` bytes of log would be retained. */
  mayRelease(index: LogIndex, bytesBehind: number): boolean {
    if (this.#compactor === undefined) return false;
    const covered = index <= (this.#components.generation.meta?.index ?? 0);
    if (this.#catchUpFrom <= index && bytesBehind <= this.#catchUpBytesMax) return false;
    const snapshotNeedsIt = this.#snapshotProvider.neededFrom <= index;
    const isShorter = this.#fullFollowerFrom <= index && bytesBehind <= this.liveBytes();
    const { wal, limits } = this.#deps;
    const wanted = snapshotNeedsIt || (isShorter && !wal.isFull) || this.#neededFrom <= index;
    const more = snapshotNeedsIt && !wal.isFull ? this.#snapshotProvider.logBytes : 0;
    return covered && (!wanted || bytesBehind > Math.max(limits.retainedBytesMax, more));
  }

  /** Space becomes low well before any send is refused, so a follower that catches up cannot fill the disk. */
  get #catchUpBytesMax(): number {
    const { wal, limits } = this.#deps;
    if (this.#isSpaceLow || wal.isFull) return 0;
    return CATCH_UP_FACTOR * Math.max(limits.retainedBytesMax, this.liveBytes());
  }

  /** Removes the entries up to `index` from the log. */
  release(index: LogIndex): void {
    if (index > this.#components.tail.base.index) this.#components.tail.advance(index);
  }

  /** Returns this group's usage of a segment, or undefined while the segment must not be reclaimed or compacted. */
  usesOf(
    ref: SegmentRef,
  ): { readonly bodyEntries: number; readonly liveBytes: number } | undefined {
    const isDeferred = this.#isUnloaded && !this.#snapshotReceiver.switching;
    if (!this.isLoaded && !isDeferred) return undefined;
    const { map, source, generation } = this.#components;
    const held = source.isHeld(ref, generation.sequence) || this.#compactor?.reading === ref;
    if (held || (this.#isUnloaded && map.ledger.bodyEntries(ref) > 0)) return undefined;
    return { bodyEntries: map.ledger.bodyEntries(ref), liveBytes: map.ledger.liveBytes(ref) };
  }

  /** Starts compacting the segment in the background. Returns false if compaction is busy or paused. */
  compact(ref: SegmentRef): boolean {
    const compactor = this.#compactor;
    const isPaused = this.#nowMs < this.#pausedUntilMs;
    if (compactor === undefined || compactor.running || isPaused || this.#stopped) return false;
    compactor.begin(ref, (failure) => {
      if (failure !== undefined) this.#makeSpaceAfter(failure);
    });
    return true;
  }

  /** Whether a compaction is running, or its source still waits for the manifest that releases it. */
  get isCompacting(): boolean {
    const { source, generation } = this.#components;
    if (this.#stopped) return false;
    return this.#compactor?.running === true || source.hasMovedSince(generation.sequence);
  }

  /** Lists the body segments that may be compacted or removed now. */
  idleBodySegments(): readonly IdleBodySegment[] {
    if (this.#compactor === undefined || this.#snapshotReceiver.switching) return [];
    return findIdleBodySegments(this.#components, this.#compactor);
  }

  /** Called when a WAL segment has been reclaimed. */
  forgetSegment(ref: SegmentRef): void {
    this.#components.source.forgetLogSegment(ref);
  }

  /** False while the scrub must wait, because the live bodies are unknown. It does not wait for a halted store. */
  get isLoaded(): boolean {
    if (this.#isUnloaded && this.#stopped) return true;
    return this.#compactor !== undefined && !this.#snapshotReceiver.switching;
  }

  scrubTarget(): ScrubTarget {
    const failed = (failure: StoreFailure): void => this.#failIfFatal(failure);
    const rewriteCurrent = (): void => this.#snapshotReceiver.rewriteCurrent();
    const fileLists = this.#fileLists;
    return { failed, rewriteCurrent, disk: this.disk, fileLists, ...this.#components };
  }

  erasureTarget(): ErasureTarget | undefined {
    const [compactor, live] = [this.#compactor, this.#live];
    if (compactor === undefined || live === undefined || this.#stopped) return undefined;
    const compact = (ref: SegmentRef): boolean => this.compact(ref);
    return { compactor, live, compact, disk: this.disk, ...this.#components };
  }

  get isLeading(): boolean {
    return this.#isLeading;
  }

  /** The memory that the cache of recent entries uses. */
  get entryCacheBytes(): number {
    return this.#cache.bytes;
  }

  /** Limits this leader's cache to its share of the node's. */
  shareCache(bytes: number): void {
    this.#cache.bound(bytes);
    this.#cache.evict(this.#components.tail.durableIndex);
  }

  /** Whether a checkpoint, a compaction or the preparation of a snapshot is in progress. */
  get hasBackgroundWork(): boolean {
    if (this.#components.checkpointer.running || this.#compactor?.running === true) return true;
    return this.#snapshotProvider.isPreparing;
  }

  /** Whether this group has any durable state. */
  get holdsSomething(): boolean {
    const { tail } = this.#components;
    return tail.hardState !== undefined || tail.durableIndex > 0;
  }

  /** Stops all work. Pending appends fail with `closed`. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#snapshotProvider.stop();
    this.#snapshotReceiver.stop();
    this.#components.checkpointer.stop();
    this.#compactor?.stop();
    this.#components.repairer.stop();
    this.#components.tail.close({ code: "closed", message: "the store was closed" });
    this.#components.source.close();
    this.#components.slices.close();
  }

  /**
   * Writes the entry map on its own if compaction or repair has moved bodies and no checkpoint has followed within
   * `MAINTENANCE_MS`. Until the map is written, a restart would look for the bodies at their old location, and repairs
   * would be lost.
   */
  #persistMoves(): void {
    const { checkpointer, generation, source } = this.#components;
    if (!source.hasMovedSince(generation.sequence)) {
      this.#movedAtMs = undefined;
      return;
    }
    this.#movedAtMs ??= this.#nowMs;
    if (checkpointer.running || generation.meta === undefined) return;
    const isUrgent = this.#isSpaceLow && this.#compactor?.running !== true;
    if (!isUrgent && this.#nowMs - this.#movedAtMs < MAINTENANCE_MS) return;
    this.#movedAtMs = undefined;
    checkpointer.beginMaintenance((result) => {
      if (!result.ok) this.#makeSpaceAfter(result.failure);
    });
  }

  /** Deletes unreferenced body segments. Unless the node plans compactions, it compacts those less than half live. */
  #reclaimBodySegments(): void {
    const { map, source } = this.#components;
    if (this.#isSpaceLow || source.retired.size > 0) this.#compactor?.closeTarget();
    for (const { ref, bytes } of this.idleBodySegments()) {
      if (map.ledger.bodyEntries(ref) === 0) source.removeBodySegment(ref);
      else if (source.retired.has(segmentNumber(ref))) this.compact(ref);
      else if (map.ledger.liveBytes(ref) * 2 < bytes && !this.#isSpaceLow) this.compact(ref);
    }
  }

  #build(opened: Omit<OpenedGroup, "recovered">): Components {
    return createComponents(this.#deps, opened, {
      cache: this.#cache,
      sliceMemory: this.#sliceMemory,
      live: () => this.#live,
      isPlanningSnapshot: () => this.#snapshotProvider.planning,
      checkpointCorrupt: () => this.#snapshotProvider.dropUnused(),
      published: (meta) => this.#published(meta),
      failed: (failure) => this.#fail(failure),
    });
  }

  #published(meta: CheckpointMeta): void {
    this.#noSpace = false;
    this.#deps.wal.cover(this.group, meta.index);
    this.#uncheckpointedBytes = Math.max(0, this.#uncheckpointedBytes - this.#bytesToCover);
    this.#bytesToCover = 0;
    // Restart the delay: a snapshot of this checkpoint may be requested, and it needs the old locations of moved
    // entries.
    if (!this.#deps.wal.isFull) this.#movedAtMs = undefined;
  }

  /** Switches to the state of an installed snapshot and cancels all work on the old state. */
  #replace(loaded: LoadedGeneration): void {
    const old = this.#components;
    assert(old.tail.waiting === 0, "no append is pending when a snapshot replaces the state");
    this.#snapshotProvider.stop();
    old.checkpointer.stop();
    this.#compactor?.stop();
    this.#compactor = undefined;
    old.repairer.stop();
    this.#live = undefined;
    old.tail.close({ code: "closed", message: "a snapshot replaced the log" });
    old.source.close();
    old.slices.close();
    this.#cache.clear();
    const { index, term } = must(loaded.generation.meta, "an installed snapshot has a checkpoint");
    const point = { index, term };
    loaded.map.advanceLog(index);
    const log = { base: point, last: point, termRuns: [], hardState: old.tail.hardState };
    this.#components = this.#build({ ...loaded, log });
    this.#neededFrom = Number.MAX_SAFE_INTEGER;
    this.#catchUpFrom = Number.MAX_SAFE_INTEGER;
    this.#uncheckpointedBytes = 0;
    this.#bytesToCover = 0;
    this.#movedAtMs = undefined;
    this.#deps.wal.cover(this.group, index);
    this.#deps.snapshotInstalled?.();
  }

  #dataBytes(after: number, upTo: number): number {
    let bytes = 0;
    for (let index = after + 1; index <= upTo; index++) {
      bytes += this.#components.map.locate(index)?.length ?? 0;
    }
    return bytes;
  }

  /** Only checkpoints and compactions free space, so one that did not fit gets a preallocated segment's. */
  #makeSpaceAfter(failure: StoreFailure): void {
    const { wal } = this.#deps;
    if (failure.code === "no-space" && wal.stats().aheadSegments > 1) wal.surrenderSegment();
    this.#pauseIfNoSpace(failure);
  }

  #pauseIfNoSpace(failure: StoreFailure): void {
    if (failure.code !== "no-space") return;
    this.#pausedUntilMs = this.#nowMs + NO_SPACE_PAUSE_MS;
    if (this.#noSpace) return;
    this.#noSpace = true;
    this.#deps.failed(failure);
  }

  /** Fails the store if a read failed, unless a snapshot has replaced the state that was being read. */
  #checkRead<T>(components: Components, result: StoreResult<T>): StoreResult<T> {
    if (result.ok) return result;
    if (components !== this.#components) {
      return { ok: false, failure: { code: "closed", message: "a snapshot replaced the state" } };
    }
    this.#failIfFatal(result.failure);
    return result;
  }

  /** Fails the store on corruption or an I/O error. After corruption the next start must not trust this state. */
  #failIfFatal(failure: StoreFailure): void {
    if (failure.code === "damaged" || failure.code === "io") this.#fail(failure);
  }

  #fail(failure: StoreFailure): void {
    if (this.#stopped) return;
    if (failure.code === "no-space") {
      this.#pauseIfNoSpace(failure);
      return;
    }
    this.stop();
    if (failure.code !== "damaged") {
      this.#deps.failed(failure);
      return;
    }
    const { disk, group, reserve } = this.#deps;
    writeCorruptionMarker(disk, { group, reason: failure, reserve }, () =>
      this.#deps.failed(failure),
    );
  }
}

/**
 * The writer of the write-ahead log (WAL), which does group commit: appends are queued, and each disk write (a write
 * group) takes as many appends as fit.
 *
 *     append -> queue -> write group in flight -> durable -> callbacks, in order
 *
 * A write group never spans segments. When the next record does not fit, the writer opens the next preallocated
 * segment, or waits until there is one. A segment's first write group, its head, repeats the state of every Raft group
 * and lists the needed segments, so that any older segment can be reclaimed.
 *
 * After a failed write or fsync the contents of the disk are unknown, so the WAL fails every pending append and stops.
 */
import {
  assert,
  type ByteWriter,
  type GroupId,
  type LogIndex,
  type MonotonicMs,
  monotonic,
  must,
  Ring,
} from "@kqueuey/base";
import type { DiskError, DiskResult } from "../io/disk.ts";
import { entryBytesMax } from "./config.ts";
import { BLOCK_BYTES } from "./format.ts";
import { type GroupLog, LOG_START } from "./group-log.ts";
import type { GroupLogs } from "./group-logs.ts";
import { PendingAppend } from "./pending-append.ts";
import { encodeDetached, encodeSealed } from "./records.ts";
import { expediteAppends, keptBytes, reservedBytes } from "./reserved-blocks.ts";
import { SegmentAllocator } from "./segment-allocator.ts";
import { rewrite, SegmentFiles } from "./segment-files.ts";
import { buildDetaches, buildReclaims } from "./segment-release.ts";
import { Segment, type SegmentTable, segmentPath } from "./segments.ts";
import type {
  LogPoint,
  RetirementCause,
  SegmentId,
  SegmentInfo,
  SegmentPosition,
  SegmentRange,
  Wal,
  WalAdmission,
  WalAppend,
  WalAppended,
  WalConfig,
  WalDeps,
  WalDone,
  WalFailure,
  WalResult,
  WalSpace,
  WalStats,
} from "./types.ts";
import { WriteGroupBuilder } from "./write-group-builder.ts";
import type { ActiveSegment, WalStart } from "./writer-state.ts";

type State =
  | { readonly kind: "open" }
  | { readonly kind: "closing"; readonly done: WalDone<undefined> }
  | { readonly kind: "failed"; readonly failure: WalFailure }
  | { readonly kind: "closed" };

/** The write group that is being written. */
interface InFlight {
  readonly completed: readonly PendingAppend[];
  readonly reclaimed: readonly Segment[];
  readonly bytes: number;
  readonly dataBytes: number;
  readonly records: number;
}

/** Maximum number of queued appends, however small they are. */
const QUEUE_MAX = 65_536;
/** The last ready segment is spare only while the active one can take the write in flight and a reclaim record. */
const LEFT_BYTES_MIN = 4 * BLOCK_BYTES;

const SHORT_READ: WalFailure = {
  code: "io",
  message: "a WAL segment is shorter than the data written to it",
};
const NO_SPACE: WalFailure = {
  code: "no-space",
  message: "not enough disk space for a WAL segment",
};

/** The implementation of `Wal`. */
export class WalWriter implements Wal {
  readonly #deps: WalDeps;
  readonly #config: WalConfig;
  readonly #logs: GroupLogs;
  readonly #segments: SegmentTable;
  readonly #allocator: SegmentAllocator;
  readonly #files: SegmentFiles;
  readonly #builder: WriteGroupBuilder;
  readonly #queue = new Ring<PendingAppend>(QUEUE_MAX);
  /** Each Raft group's last index once all accepted appends are written. */
  readonly #acceptedLast = new Map<GroupId, number>();
  readonly #covered = new Map<GroupId, LogIndex>();
  /** Reclaimed segments that have no readers and whose reclaim record is not written yet. */
  #reclaims: Segment[] = [];
  /** Sealed segments whose detach record waits for space in a write group. */
  readonly #detaches = new Set<Segment>();
  #state: State = { kind: "open" };
  /** A new write group starts only in the `idle` phase. */
  #phase: "idle" | "switching" | "writing" | "delivering" = "idle";
  #inFlight: InFlight | undefined;
  #active: ActiveSegment | undefined;
  #nextGroup: number;
  /** True if the last write group has records and no later write group proves to recovery that it was durable. */
  #unconfirmed = false;
  /**
   * If set, a write group is written even with an empty queue, to confirm that the earlier write groups are durable.
   */
  #confirmDue: (() => void) | undefined;
  #begun: WalDone<undefined> | undefined;
  #reads = 0;
  #queuedBytes = 0;
  #nowMs: MonotonicMs = monotonic(0);
  #durableAtMs: MonotonicMs = monotonic(0);
  /** True if an append has ended since the last `setTime`, so that `durableAtMs` may be the time of its start. */
  #hasWriteEnded = false;
  #writingSinceMs: MonotonicMs | undefined;
  #groupsWritten = 0;
  #dataBytesWritten = 0;
  #bytesWritten = 0;
  #bytesAtTick = 0;
  #syncs = 0;

  constructor(deps: WalDeps, config: WalConfig, start: WalStart) {
    this.#deps = deps;
    this.#config = config;
    this.#logs = start.logs;
    this.#segments = start.segments;
    this.#active = start.active;
    this.#nextGroup = start.nextGroup;
    for (const [group, log] of start.logs.entries()) this.#acceptedLast.set(group, log.last.index);
    this.#files = new SegmentFiles(deps.disk, config);
    this.#builder = new WriteGroupBuilder(deps.crc32);
    const events = {
      changed: () => this.#pump(),
      failed: (error: DiskError, what: string) => this.#fail(error, what),
      noSpace: () => this.#noSpace(),
    };
    this.#allocator = new SegmentAllocator({ ...deps, events }, config, start);
    for (const segment of start.reclaimed) this.#allocator.recycle(segment);
    this.#allocator.work();
  }

  /**
   * Writes an empty write group that confirms the recovered data, or creates the first segment, and completes when the
   * WAL is usable. A recovered WAL is usable even without space for the confirmation, because opening has made its data
   * durable.
   */
  begin(done: WalDone<undefined>): void {
    this.#begun = done;
    this.#confirmDue = () => this.#finishBeginning({ ok: true, value: undefined });
    this.#pump();
  }

  append(group: GroupId, request: WalAppend, done: WalDone<WalAppended>): WalAdmission {
    if (this.#state.kind !== "open") return "failed";
    if (this.#queuedBytes >= this.#config.queuedBytesMax || this.#queue.full) return "full";
    const pending = new PendingAppend(group, request, done);
    const last = this.#acceptedLast.get(group) ?? 0;
    this.#acceptedLast.set(group, pending.check(last, entryBytesMax(this.#config)));
    this.#queuedBytes += pending.bytes;
    this.#queue.push(pending);
    this.#pump();
    return "accepted";
  }

  expedite(group: GroupId, freedBytes: number): void {
    const freesSegment = this.#segments.isSealedAbove(group, this.#covered.get(group) ?? 0);
    if (!freesSegment && freedBytes < reservedBytes(this.#config.segmentBytes)) return;
    if (expediteAppends(this.#queue, group)) this.#pump();
  }

  get confirmDueMs(): number {
    const isDue = this.#unconfirmed && this.#phase === "idle";
    return isDue ? this.#durableAtMs + this.#config.idleMs : Infinity;
  }

  get bytesSinceTick(): number {
    return this.#bytesWritten - this.#bytesAtTick;
  }

  setTime(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    if (this.#hasWriteEnded) this.#durableAtMs = nowMs;
    this.#hasWriteEnded = false;
  }

  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.#bytesAtTick = this.#bytesWritten;
    if (this.#state.kind === "failed" || this.#state.kind === "closed") return;
    const idle = this.#phase === "idle" && this.#queue.size === 0;
    const isQuiet = idle && nowMs - this.#durableAtMs >= this.#config.idleMs;
    this.#allocator.tick(nowMs, { writtenBytes: this.#active?.position ?? 0, isQuiet });
    // Detaching only shortens the next start, so it gets no write of its own while the WAL is short of space.
    const isDetachDue = this.#detaches.size > 0 && this.#allocator.ready > 0 && !this.isFull;
    if (!isQuiet || !(this.#unconfirmed || isDetachDue || this.#isSealDue)) return;
    this.#confirmDue = () => undefined;
    this.#pump();
  }

  read(range: SegmentRange, done: WalDone<Uint8Array>): void {
    const segment = this.#segments.get(range.segment);
    assert(segment.state !== "reclaiming" || segment.pins > 0, "the segment was reclaimed");
    segment.pins += 1;
    this.#reads += 1;
    this.#files.read(range, (result) => {
      this.#reads -= 1;
      this.#release(segment);
      if (!result.ok) done({ ok: false, failure: ioFailure(result.error, "read") });
      else if (result.value.length < range.length) done({ ok: false, failure: SHORT_READ });
      else done({ ok: true, value: result.value });
      this.#pump();
    });
  }

  repair(location: SegmentPosition, bytes: Uint8Array, done: WalDone<undefined>): void {
    // The WAL may have been closed, or the segment reclaimed, while the bytes were being fetched from a peer.
    if (this.#state.kind === "closed" || !this.has(location.segment)) {
      done({ ok: true, value: undefined });
      return;
    }
    const path = segmentPath(this.#config.directory, location.segment);
    this.pin(location.segment);
    this.#reads += 1;
    rewrite(this.#deps.disk, { path, position: location.position, bytes }, (error) => {
      this.#reads -= 1;
      this.unpin(location.segment);
      if (error === undefined) done({ ok: true, value: undefined });
      else {
        this.#fail(error, path);
        done({ ok: false, failure: ioFailure(error, path) });
      }
    });
  }

  pin(id: SegmentId): void {
    const segment = this.#segments.get(id);
    assert(segment.state !== "reclaiming", "the segment was reclaimed");
    segment.pins += 1;
  }

  unpin(id: SegmentId): void {
    this.#release(this.#segments.get(id));
    this.#pump();
  }

  has(id: SegmentId): boolean {
    const segment = this.#segments.find(id);
    return segment !== undefined && segment.state !== "reclaiming";
  }

  segments(): readonly SegmentInfo[] {
    return Array.from(this.#segments.values(), (segment) => segment.info());
  }

  cover(group: GroupId, index: LogIndex): void {
    if (index > (this.#covered.get(group) ?? 0)) this.#covered.set(group, index);
  }

  coveredSegments(): readonly SegmentId[] {
    return this.#segments.coveredBy(this.#covered);
  }

  reclaim(id: SegmentId): void {
    const segment = this.#segments.get(id);
    assert(segment.state === "sealed", "only a sealed segment can be reclaimed");
    segment.state = "reclaiming";
    this.#detaches.delete(segment);
    if (segment.pins === 0) this.#reclaims.push(segment);
    this.#pump();
  }

  detach(id: SegmentId): void {
    const segment = this.#segments.get(id);
    assert(segment.state === "sealed", "only a sealed segment can be detached");
    if (!segment.isDetached) this.#detaches.add(segment);
  }

  retire(id: SegmentId, cause: RetirementCause): void {
    this.#segments.get(id).retire(cause);
  }

  setErasing(isErasing: boolean): number {
    return this.#allocator.setErasing(isErasing);
  }

  get #isSealDue(): boolean {
    return this.#active?.segment.isRetired === true && this.#allocator.ready > 0;
  }

  compacted(group: GroupId): LogPoint {
    return this.#logs.get(group)?.compacted ?? LOG_START;
  }

  get isFull(): boolean {
    return this.#allocator.full;
  }

  headroomBytes(): number {
    const { segmentBytes } = this.#config;
    const active = this.#active;
    const left = active === undefined ? 0 : active.segment.bytes - active.position;
    // A record that does not fit wastes the rest of a segment, so count only one segment.
    const hasNext = this.#allocator.ready > 0 || this.#phase === "switching";
    // Each queued append may become its own write group, padded to a whole block.
    const waiting = this.#queuedBytes + (this.#queue.size + 1) * BLOCK_BYTES;
    return (hasNext ? segmentBytes : left) - waiting - reservedBytes(segmentBytes);
  }

  space(): WalSpace {
    const { segmentBytes } = this.#config;
    const allocator = this.#allocator;
    const active = this.#active;
    // While the writer opens the next segment, the allocator no longer counts that segment.
    const isSwitching = this.#phase === "switching";
    const ahead = allocator.bytes + allocator.pendingBytes + (isSwitching ? segmentBytes : 0);
    const rest = active === undefined || isSwitching ? 0 : active.segment.bytes - active.position;
    const waiting = this.#queuedBytes + this.#queue.size * BLOCK_BYTES;
    const left = rest - waiting;
    return {
      segmentBytes,
      fileBytes: this.#segments.bytes + ahead,
      unwrittenBytes: Math.max(0, ahead + left),
      paddingBytes: Math.max(0, (active?.position ?? 0) - (active?.segment.dataBytes ?? 0)),
      spareBytes: Math.max(0, allocator.bytes - (left >= LEFT_BYTES_MIN ? 0 : segmentBytes)),
    };
  }

  surrenderSegment(): void {
    if (this.space().spareBytes > 0) this.#allocator.surrender();
  }

  stats(): WalStats {
    const { kind } = this.#state;
    return {
      state: kind === "closing" ? "open" : kind,
      space: this.isFull ? "full" : "ample",
      queuedBytes: this.#queuedBytes,
      groupsWritten: this.#groupsWritten,
      dataBytesWritten: this.#dataBytesWritten,
      bytesWritten: this.#bytesWritten,
      syncs: this.#syncs,
      segments: this.#segments.count,
      aheadSegments: this.#allocator.ready,
      diskBytes: this.#segments.bytes + this.#allocator.bytes,
      writingSinceMs: this.#writingSinceMs,
    };
  }

  close(done: WalDone<undefined>): void {
    assert(this.#state.kind !== "closing" && this.#state.kind !== "closed", "closed twice");
    if (this.#state.kind === "failed") {
      done({ ok: false, failure: this.#state.failure });
      return;
    }
    this.#state = { kind: "closing", done };
    this.#allocator.stop();
    this.#pump();
  }

  #finishBeginning(result: WalResult<undefined>): void {
    const begun = this.#begun;
    this.#begun = undefined;
    begun?.(result);
  }

  #noSpace(): void {
    if (this.#begun === undefined || this.#phase !== "idle") return;
    this.#confirmDue = undefined;
    // Confirm later, when there is space.
    this.#unconfirmed = true;
    if (this.#active !== undefined) this.#finishBeginning({ ok: true, value: undefined });
    else this.#finishBeginning({ ok: false, failure: NO_SPACE });
  }

  /** Writes the next write group if there is work and no write is in flight. */
  #pump(): void {
    if (this.#phase !== "idle") return;
    if (this.#state.kind === "failed" || this.#state.kind === "closed") return;
    const work = this.#queue.size + this.#reclaims.length > 0 || this.#confirmDue !== undefined;
    if (!work) {
      this.#maybeFinishClosing();
      return;
    }
    const active = this.#active;
    if (
      active === undefined ||
      this.#isSealDue ||
      active.position + BLOCK_BYTES > active.segment.bytes
    ) {
      this.#switchSegment();
      return;
    }
    const left = active.segment.bytes - active.position;
    this.#builder.begin(left);
    if (active.position === 0) this.#buildHead();
    const reclaimed = buildReclaims(this.#builder, this.#logs, this.#reclaims);
    // With no segment ready, keep the last blocks for the records that free space, or no segment could ever be freed.
    if (this.#allocator.ready === 0) this.#builder.bound(left - keptBytes(active, this.#queue));
    const filled = this.#buildAppends(active);
    const progress = reclaimed.length > 0 || filled.progress;
    // An empty write group that only confirms the previous write must not use those blocks either.
    const waits = this.#queue.size + this.#reclaims.length > 0 || !this.#builder.hasSpace(0);
    if (!progress && waits) {
      assert(active.position > 0, "a record fits an empty segment");
      this.#switchSegment();
      return;
    }
    buildDetaches(this.#builder, this.#logs, this.#detaches);
    this.#write(active, { completed: filled.completed, reclaimed });
  }

  #switchSegment(): void {
    const next = this.#allocator.take();
    if (next === undefined) {
      if (this.#allocator.working) return;
      if (this.#state.kind === "closing") {
        const isAllocating = this.#queue.size > 0 && this.#allocator.allocateAnother();
        if (!isAllocating) this.#abandonQueue();
      } else if (this.#queue.peek()?.failsWhenFull === true) {
        this.#dropQueue(NO_SPACE);
      }
      return;
    }
    this.#phase = "switching";
    const path = segmentPath(this.#config.directory, next.id);
    const dsync = this.#config.syncMode === "dsync";
    this.#deps.disk.open(path, { mode: "write", dsync, urgent: true }, (opened) => {
      if (this.#state.kind === "failed") return;
      if (!opened.ok) {
        this.#fail(opened.error, path);
        return;
      }
      this.#sealActive();
      const segment = new Segment(next.id, next.bytes);
      this.#segments.add(segment);
      const salt = { a: this.#deps.random.nextU32(), b: this.#deps.random.nextU32() };
      this.#active = { segment, file: opened.value, salt, position: 0 };
      this.#phase = "idle";
      this.#pump();
    });
  }

  #sealActive(): void {
    const sealed = this.#active;
    if (sealed === undefined) return;
    assert(sealed.segment.lastGroup > 0, "a segment is sealed only after it has a write group");
    sealed.segment.state = "sealed";
    // The segment is durable, so a failed close loses nothing.
    this.#deps.disk.close(sealed.file, () => undefined);
  }

  /** Adds the records of a segment head, which make the older segments' metadata redundant. */
  #buildHead(): void {
    for (const segment of this.#segments.values()) {
      if (segment.state === "active") continue;
      this.#record((into) => encodeSealed(into, segment.id, segment.lastGroup));
      if (segment.isDetached) this.#record((into) => encodeDetached(into, segment.id, segment));
    }
    const [oldest] = this.#segments.values();
    this.#logs.repeat(oldest?.id ?? 0, this.#record);
    assert(this.#builder.hasSpace(0), "the state of all groups fits a segment");
  }

  /** Moves as many queued appends as fit into the write group. */
  #buildAppends(active: ActiveSegment): {
    readonly completed: readonly PendingAppend[];
    readonly progress: boolean;
  } {
    const completed: PendingAppend[] = [];
    let progress = false;
    for (;;) {
      const pending = this.#queue.peek();
      if (pending === undefined) break;
      const log = this.#logs.getOrCreate(pending.group);
      if (!pending.prefaced) {
        if (!this.#builder.hasSpace(pending.prefaceBytes)) break;
        pending.preface({ log, segments: this.#segments }, this.#record);
        if (pending.drops) this.#drop(pending.group, active.segment);
        progress = true;
      }
      if (this.#buildEntries(pending, { log, segment: active.segment })) progress = true;
      if (pending.nextEntry !== undefined) break;
      this.#queue.shift();
      completed.push(pending);
    }
    return { completed, progress };
  }

  #buildEntries(
    pending: PendingAppend,
    into: { readonly log: GroupLog; readonly segment: Segment },
  ): boolean {
    let progress = false;
    for (;;) {
      const entry = pending.nextEntry;
      if (entry === undefined) break;
      if (!this.#builder.hasSpaceFor(entry, this.#config.groupBytesMax)) break;
      into.log.append(entry);
      into.segment.lastIndexes.set(pending.group, entry.index);
      into.segment.dataBytes += entry.data.length;
      this.#builder.entry(pending.group, entry, pending.placements, pending.checksumOf?.(entry));
      pending.advance();
      progress = true;
    }
    return progress;
  }

  #write(active: ActiveSegment, done: Pick<InFlight, "completed" | "reclaimed">): void {
    const { segment, position, salt } = active;
    const { chunks, bytes } = this.#builder.finish({
      segment: segment.id,
      segmentBytes: segment.bytes,
      position,
      salt,
      head: position === 0,
      number: this.#nextGroup,
    });
    const { records, dataBytes } = this.#builder;
    const { completed, reclaimed } = done;
    const inFlight: InFlight = { completed, reclaimed, bytes, dataBytes, records };
    this.#inFlight = inFlight;
    this.#phase = "writing";
    this.#writingSinceMs = this.#nowMs;
    const durable = (result: DiskResult<undefined>): void => {
      if (result.ok) this.#durable(active, inFlight);
      else this.#fail(result.error, segmentPath(this.#config.directory, segment.id));
    };
    this.#deps.disk.write(active.file, position, chunks, (written) => {
      if (this.#state.kind === "failed") return;
      const synced = !written.ok || this.#config.syncMode === "dsync";
      if (synced) durable(written);
      else this.#deps.disk.sync(active.file, durable);
    });
  }

  #durable(active: ActiveSegment, group: InFlight): void {
    if (this.#state.kind === "failed") return;
    active.position += group.bytes;
    active.segment.lastGroup = this.#nextGroup;
    this.#nextGroup += 1;
    this.#groupsWritten += 1;
    this.#syncs += 1;
    this.#bytesWritten += group.bytes;
    this.#dataBytesWritten += group.dataBytes;
    this.#unconfirmed = group.records > 0;
    this.#durableAtMs = this.#nowMs;
    this.#hasWriteEnded = group.completed.length > 0;
    this.#writingSinceMs = undefined;
    this.#inFlight = undefined;
    this.#phase = "delivering";
    for (const pending of group.completed) {
      this.#queuedBytes -= pending.bytes;
      pending.done({ ok: true, value: { placements: pending.placements } });
    }
    for (const segment of group.reclaimed) this.#free(segment);
    const confirmed = this.#confirmDue;
    this.#confirmDue = undefined;
    confirmed?.();
    this.#phase = "idle";
    this.#pump();
  }

  /** Frees a segment once its reclaim record is durable. */
  #free(segment: Segment): void {
    this.#files.forget(segment.id);
    this.#segments.remove(segment.id);
    this.#allocator.recycle({ id: segment.id, bytes: segment.bytes });
  }

  #release(segment: Segment): void {
    assert(segment.pins > 0, "unpinned more often than pinned");
    segment.pins -= 1;
    if (segment.pins === 0 && segment.state === "reclaiming") this.#reclaims.push(segment);
  }

  #drop(group: GroupId, active: Segment): void {
    this.#logs.drop(group, active.id, this.#record);
    this.#segments.reset(group);
    this.#covered.delete(group);
  }

  readonly #record = (encode: (into: ByteWriter) => void): void => this.#builder.record(encode);

  #fail(error: DiskError, what: string): void {
    if (this.#state.kind === "failed" || this.#state.kind === "closed") return;
    const failure = ioFailure(error, what);
    const closing = this.#state.kind === "closing" ? this.#state.done : undefined;
    this.#state = { kind: "failed", failure };
    this.#allocator.stop();
    const completed = this.#inFlight?.completed ?? [];
    this.#inFlight = undefined;
    for (const pending of completed) pending.done({ ok: false, failure });
    this.#dropQueue(failure);
    this.#finishBeginning({ ok: false, failure });
    this.#deps.failed?.(failure);
    closing?.({ ok: false, failure });
  }

  /** Fails the queued appends, because the WAL is closing and no segment can be allocated. */
  #abandonQueue(): void {
    this.#reclaims = [];
    this.#confirmDue = undefined;
    this.#phase = "delivering";
    this.#dropQueue({ code: "closed", message: "the WAL was closed while the disk was full" });
    this.#phase = "idle";
    this.#maybeFinishClosing();
  }

  #dropQueue(failure: WalFailure): void {
    for (;;) {
      const pending = this.#queue.shift();
      if (pending === undefined) break;
      this.#queuedBytes -= pending.bytes;
      pending.done({ ok: false, failure });
    }
  }

  #maybeFinishClosing(): void {
    if (this.#state.kind !== "closing" || this.#allocator.working || this.#reads > 0) return;
    const { done } = this.#state;
    this.#state = { kind: "closed" };
    this.#files.close();
    const { file } = must(this.#active, "an open WAL has an active segment");
    this.#deps.disk.close(file, (closed) => {
      if (closed.ok) done({ ok: true, value: undefined });
      else done({ ok: false, failure: ioFailure(closed.error, "close") });
    });
  }
}

function ioFailure(cause: DiskError, what: string): WalFailure {
  return { code: "io", message: `${what}: ${cause.message}`, cause };
}

/**
 * Measures the node's room (see disk-room.ts). The file system is asked only periodically. In between, the meter relies
 * on the sum of the free space and the WAL's files, which allocating or deleting a segment does not change.
 */
import type { Disk } from "../io/disk.ts";
import type { Wal } from "../wal/types.ts";
import { type DiskRoom, diskShareOf, WAL_SEGMENTS } from "./disk-room.ts";

/** The time between two measurements while space is low, and otherwise. */
const LOW_INTERVAL_MS = 100;
const AMPLE_INTERVAL_MS = 5_000;
/** Space is low while the share is less than this multiple of the stored bytes, so well before any send is refused. */
const LOW_FACTOR = 2;

/** The collaborators of {@link SpaceMeter}. */
export interface SpaceMeterDeps {
  readonly disk: Pick<Disk, "freeBytes">;
  readonly wal: Pick<Wal, "space" | "isFull">;
  readonly reserve: { readonly reserveDeficitBytes: number };
  readonly reserveBytes: number;
  /** Returns the size of the body segments of all groups. */
  bodySegmentBytes(): number;
}

/** The disk space of one node, as of its last tick. */
export class SpaceMeter {
  /** The room while space is low, and otherwise undefined. */
  room: DiskRoom | undefined;
  readonly #deps: SpaceMeterDeps;
  /** The free bytes plus the size of the WAL and the reserve file. It is undefined until the first measurement. */
  #capacityBytes: number | undefined;
  #bodySegmentBytes = 0;
  #measured = { atMs: Number.NEGATIVE_INFINITY, isFull: false, walBytes: 0 };
  #isMeasuring = false;

  constructor(deps: SpaceMeterDeps) {
    this.#deps = deps;
  }

  /** True if the disk is full, or will be when the WAL starts another segment. */
  get isExhausted(): boolean {
    const { room } = this;
    return room !== undefined && room.roomBytes < WAL_SEGMENTS * room.segmentBytes;
  }

  /** The bytes that a compaction can write now. It may use half of the reserve file. */
  get compactionBytes(): number {
    const { wal, reserveBytes } = this.#deps;
    return (this.#capacityBytes ?? 0) - wal.space().fileBytes - reserveBytes / 2;
  }

  /** The size of the bodies in a snapshot that is likely to fit. Compaction leaves half of the reserve for it. */
  get snapshotBytes(): number {
    return Math.max(this.compactionBytes, this.#deps.reserveBytes / 4);
  }

  /** Updates the room, and starts a measurement if one is due. */
  tick(nowMs: number): void {
    const { wal, reserve } = this.#deps;
    const { segmentBytes, fileBytes, unwrittenBytes, paddingBytes } = wal.space();
    // Growth counts from the smallest size, because another program may take the space that the WAL has returned.
    this.#measured.walBytes = Math.min(this.#measured.walBytes, fileBytes);
    const { atMs, isFull, walBytes } = this.#measured;
    const intervalMs = this.room === undefined ? AMPLE_INTERVAL_MS : LOW_INTERVAL_MS;
    const hasChanged = isFull !== wal.isFull || fileBytes - walBytes >= segmentBytes;
    if (!this.#isMeasuring && (hasChanged || nowMs - atMs >= intervalMs)) this.#measure(nowMs);
    if (this.#capacityBytes === undefined) return;
    // The allocator leaves this much of a released reserve free.
    const withheld = this.#reserveFileBytes + Math.min(reserve.reserveDeficitBytes, segmentBytes);
    const measured = Math.max(0, this.#capacityBytes - fileBytes - withheld);
    // A full WAL would have taken this much space, so the measurement is out of date or overlooks a quota.
    const freeBytes = wal.isFull && measured >= 2 * segmentBytes ? 0 : measured;
    // Free space that is too small for a segment helps compaction, but not a WAL that is about to run out.
    const isWalExhausted = wal.isFull && unwrittenBytes < segmentBytes / 2;
    // The padding returns only after further writes have sealed its segment, so it must not block them.
    const roomBytes = Math.min(
      Number.MAX_SAFE_INTEGER,
      unwrittenBytes + (isWalExhausted ? 0 : freeBytes + paddingBytes),
    );
    const room = { roomBytes, segmentBytes };
    const isLow = diskShareOf(room) < LOW_FACTOR * (fileBytes + this.#bodySegmentBytes);
    this.room = isLow || wal.isFull ? room : undefined;
  }

  get #reserveFileBytes(): number {
    return this.#deps.reserveBytes - this.#deps.reserve.reserveDeficitBytes;
  }

  #measure(atMs: number): void {
    const { disk, wal } = this.#deps;
    const ownBytes = (): number => wal.space().fileBytes + this.#reserveFileBytes;
    const before = ownBytes();
    this.#isMeasuring = true;
    this.#measured = { atMs, isFull: wal.isFull, walBytes: wal.space().fileBytes };
    this.#bodySegmentBytes = this.#deps.bodySegmentBytes();
    disk.freeBytes((free) => {
      this.#isMeasuring = false;
      if (free.ok) this.#capacityBytes = free.value + Math.min(before, ownBytes());
    });
  }
}

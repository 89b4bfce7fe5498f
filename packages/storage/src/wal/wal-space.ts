/** Derives the disk space of the WAL from the state of its writer and its allocator. */
import { BLOCK_BYTES } from "./format.ts";
import type { SegmentAllocator } from "./segment-allocator.ts";
import type { WalSpace } from "./types.ts";
import type { ActiveSegment } from "./writer-state.ts";

/** The last ready segment is spare only while the active one can take the write in flight and a reclaim record. */
const LEFT_BYTES_MIN = 4 * BLOCK_BYTES;

/** The state of the writer. */
interface WriterSpace {
  /** The size of the sealed segments and the active one. */
  readonly usedBytes: number;
  readonly active: ActiveSegment | undefined;
  /** True while the writer opens a segment that the allocator no longer counts. */
  readonly isSwitching: boolean;
  /** An estimate of the space that the queued appends need. */
  readonly waitingBytes: number;
}

/** Returns the WAL's current space. */
export function measureSpace(
  segmentBytes: number,
  allocator: Pick<SegmentAllocator, "bytes" | "pendingBytes">,
  { usedBytes, active, isSwitching, waitingBytes }: WriterSpace,
): WalSpace {
  const ahead = allocator.bytes + allocator.pendingBytes + (isSwitching ? segmentBytes : 0);
  const rest = active === undefined || isSwitching ? 0 : active.segment.bytes - active.position;
  const left = rest - waitingBytes;
  return {
    segmentBytes,
    fileBytes: usedBytes + ahead,
    unwrittenBytes: Math.max(0, ahead + left),
    paddingBytes: Math.max(0, (active?.position ?? 0) - (active?.segment.dataBytes ?? 0)),
    spareBytes: Math.max(0, allocator.bytes - (left >= LEFT_BYTES_MIN ? 0 : segmentBytes)),
  };
}

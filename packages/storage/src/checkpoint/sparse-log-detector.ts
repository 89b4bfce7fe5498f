/**
 * Detects when a checkpoint is needed to free WAL space. Checkpoints are normally triggered by the volume of writes.
 * This covers the case where the WAL is mostly dead but nothing is written: after a purge, or on a full disk.
 */
import type { GroupId } from "@kqueuey/base";
import type { SegmentLedger } from "../bodies/segment-ledger.ts";
import type { Wal } from "../wal/types.ts";

/** Delay before triggering. A busy WAL gets checkpoints anyway, and a draining queue should not cause two. */
const DELAY_MS = 5_000;

/** Watches one group's sealed WAL segments for sparse ones that no checkpoint covers yet. */
export class SparseLogDetector {
  readonly #wal: Pick<Wal, "segments" | "isFull">;
  readonly #group: GroupId;
  #sinceMs: number | undefined;

  constructor(wal: Pick<Wal, "segments" | "isFull">, group: GroupId) {
    this.#wal = wal;
    this.#group = group;
  }

  /**
   * Whether a checkpoint at `applied` would free a segment that the last checkpoint, at `covered`, does not. That
   * checkpoint covers all such segments, so the result does not stay true.
   */
  isCheckpointWorthwhile(
    ledger: Pick<SegmentLedger, "liveBytes">,
    state: { readonly covered: number; readonly applied: number; readonly nowMs: number },
  ): boolean {
    const { covered, applied, nowMs } = state;
    const hasSparseSegment = this.#wal.segments().some((segment) => {
      const last = segment.lastIndexes.get(this.#group) ?? 0;
      const becomesCovered = segment.state === "sealed" && last > covered && last <= applied;
      // Less than half is live, so compaction will move the live bodies out.
      return becomesCovered && ledger.liveBytes(segment.id) * 2 < segment.dataBytes;
    });
    if (!hasSparseSegment) {
      this.#sinceMs = undefined;
      return false;
    }
    this.#sinceMs ??= nowMs;
    return nowMs - this.#sinceMs >= DELAY_MS || this.#wal.isFull;
  }
}

/**
 * Detects when a checkpoint is needed to free WAL space. Checkpoints are normally triggered by the volume of writes.
 * This detector covers the case where most of the WAL is no longer needed but nothing is being written: after a queue
 * is purged, or while disk space is low.
 */
import type { GroupId } from "@kqueuey/base";
import type { SegmentLedger } from "../bodies/segment-ledger.ts";
import type { Wal } from "../wal/types.ts";

/**
 * Delay before triggering. A busy WAL gets checkpoints anyway, and a queue that is still being drained should not cause
 * two checkpoints.
 */
const DELAY_MS = 5_000;

/** Watches one group's sealed WAL segments for sparse ones that no checkpoint covers yet. */
export class SparseLogDetector {
  readonly #wal: Pick<Wal, "segments">;
  readonly #group: GroupId;
  #sinceMs: number | undefined;

  constructor(wal: Pick<Wal, "segments">, group: GroupId) {
    this.#wal = wal;
    this.#group = group;
  }

  /**
   * Whether a checkpoint at index `applied` would allow a mostly unused segment to be freed that the last checkpoint,
   * at index `covered`, does not. The new checkpoint covers all such segments, so the result becomes false afterwards.
   * If `isSpaceLow`, every sealed segment counts, because even a mostly live one may have to be compacted.
   */
  isCheckpointWorthwhile(
    ledger: Pick<SegmentLedger, "liveBytes">,
    state: { readonly covered: number; readonly applied: number; readonly nowMs: number },
    isSpaceLow = false,
  ): boolean {
    const { covered, applied, nowMs } = state;
    const hasSparseSegment = this.#wal.segments().some((segment) => {
      const last = segment.lastIndexes.get(this.#group) ?? 0;
      const becomesCovered = segment.state === "sealed" && last > covered && last <= applied;
      // Less than half is live, so compaction will move the live bodies out.
      return becomesCovered && (isSpaceLow || ledger.liveBytes(segment.id) * 2 < segment.bytes);
    });
    if (!hasSparseSegment) {
      this.#sinceMs = undefined;
      return false;
    }
    this.#sinceMs ??= nowMs;
    return nowMs - this.#sinceMs >= DELAY_MS || isSpaceLow;
  }
}

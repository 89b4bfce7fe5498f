/**
 * Builds the records with which a sealed WAL segment leaves the Raft logs. A *reclaimed* segment's file is then freed.
 * A *detached* segment's file stays, because it holds message bodies whose locations and checksums are in checkpoints.
 *
 * Recovery reads neither kind. The same write group therefore moves the start of each Raft log past the segment.
 */
import { must } from "@kqueuey/base";
import type { GroupLogs } from "./group-logs.ts";
import {
  DETACHED_RECORD_BYTES,
  EXTENT_RECORD_BYTES,
  encodeDetached,
  encodeExtent,
  encodeReclaimed,
  RECLAIMED_RECORD_BYTES,
} from "./records.ts";
import type { Segment } from "./segments.ts";
import type { WriteGroupBuilder } from "./write-group-builder.ts";

/** Adds the reclaim records that fit, and returns their segments after removing them from `pending`. */
export function buildReclaims(
  builder: WriteGroupBuilder,
  logs: GroupLogs,
  pending: Segment[],
): readonly Segment[] {
  let count = 0;
  for (const segment of pending) {
    if (!builder.hasSpace(RECLAIMED_RECORD_BYTES + extentBytes(segment))) break;
    compactLogs(builder, logs, segment);
    builder.record((into) => encodeReclaimed(into, segment.id));
    count += 1;
  }
  return pending.splice(0, count);
}

/** Adds the detach records that fit, and removes their segments from `pending`. The write group must be written. */
export function buildDetaches(
  builder: WriteGroupBuilder,
  logs: GroupLogs,
  pending: Set<Segment>,
): void {
  for (const segment of pending) {
    if (!builder.hasSpace(DETACHED_RECORD_BYTES + extentBytes(segment))) return;
    compactLogs(builder, logs, segment);
    builder.record((into) => encodeDetached(into, segment.id, segment));
    segment.isDetached = true;
    segment.lastIndexes.clear();
    pending.delete(segment);
  }
}

function extentBytes(segment: Segment): number {
  return segment.lastIndexes.size * EXTENT_RECORD_BYTES;
}

/** Moves the start of each Raft log to after its last entry in the segment. */
function compactLogs(builder: WriteGroupBuilder, logs: GroupLogs, segment: Segment): void {
  for (const [group, index] of segment.lastIndexes) {
    const log = must(logs.get(group), "a group with entries is known");
    if (index <= log.compacted.index) continue;
    log.compact(index);
    const { compacted, last } = log;
    builder.record((into) => encodeExtent(into, { group, compacted, last }));
  }
}

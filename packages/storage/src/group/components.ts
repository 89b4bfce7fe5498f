/** The components of a group's store, and the body segments that none of them is using. */
import type { BodyReader } from "../bodies/body-reader.ts";
import type { Compactor } from "../bodies/compactor.ts";
import type { EntryMap } from "../bodies/entry-map.ts";
import { bodySegmentRef, type SegmentRef } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import type { Checkpointer } from "../checkpoint/checkpointer.ts";
import type { Generation } from "../checkpoint/generation.ts";
import type { BodyRepairer } from "../repair/body-repair.ts";
import type { LogTail } from "./log-tail.ts";

/**
 * An entry without live bodies keeps an empty block until the next checkpoint. If those blocks and the file's header
 * counted as garbage, their segment would be compacted again and again.
 */
const EMPTY_BLOCK_BYTES_MAX = 40;

/** The components that are rebuilt when a snapshot replaces the group's state. */
export interface Components {
  readonly generation: Generation;
  readonly map: EntryMap;
  readonly source: SegmentSource;
  readonly reader: BodyReader;
  readonly tail: LogTail;
  readonly checkpointer: Checkpointer;
  readonly repairer: BodyRepairer;
}

/** A body segment that is not being read by a compaction, written, or held for a manifest. */
export interface IdleBodySegment {
  readonly ref: SegmentRef;
  readonly bytes: number;
  /** An estimate of what a compaction would write. */
  readonly liveBytes: number;
}

/** Lists a group's idle body segments. */
export function findIdleBodySegments(
  { map, source, generation, repairer }: Components,
  compactor: Compactor,
): readonly IdleBodySegment[] {
  const idle: IdleBodySegment[] = [];
  for (const { number, bytes } of source.bodySegments()) {
    const ref = bodySegmentRef(number);
    if (ref === compactor.writing || ref === compactor.reading) continue;
    if (ref === repairer.writing) continue;
    if (source.isHeld(ref, generation.sequence)) continue;
    const overhead = map.ledger.bodyEntries(ref) * EMPTY_BLOCK_BYTES_MAX;
    idle.push({ ref, bytes, liveBytes: map.ledger.liveBytes(ref) + overhead });
  }
  return idle;
}

/** The state that opening the WAL hands over to the writer. */
import type { FileHandle } from "../io/disk.ts";
import type { SegmentSalt } from "./format.ts";
import type { GroupLogs } from "./group-logs.ts";
import type { ReadySegment } from "./segment-allocator.ts";
import type { Segment, SegmentTable } from "./segments.ts";

/** The segment that is being written. */
export interface ActiveSegment {
  readonly segment: Segment;
  readonly file: FileHandle;
  readonly salt: SegmentSalt;
  /** The position of the next write group. */
  position: number;
}

/** The writer's initial state: the result of recovery, or empty for a new WAL. */
export interface WalStart {
  readonly logs: GroupLogs;
  readonly segments: SegmentTable;
  readonly active: ActiveSegment | undefined;
  readonly ready: readonly ReadySegment[];
  /** Segment files that the WAL no longer references. */
  readonly reclaimed: readonly ReadySegment[];
  /** The highest id of any segment file, or 0 if there is none. */
  readonly lastId: number;
  readonly nextGroup: number;
}

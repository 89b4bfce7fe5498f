/** What whoever opens the log hands to its writer. */
import type { GroupId } from "@kqueuey/base";
import type { FileHandle } from "../io/disk.ts";
import type { SegmentSalt } from "./format.ts";
import type { GroupLog } from "./group-log.ts";
import type { Segment, SegmentTable } from "./segments.ts";
import type { ReadySegment } from "./supply.ts";

/** The segment that is being written. */
export interface ActiveSegment {
  readonly segment: Segment;
  readonly file: FileHandle;
  readonly salt: SegmentSalt;
  /** Where the next group goes. */
  position: number;
}

/** Where a writer takes over: what recovery found, or nothing. */
export interface WalStart {
  readonly logs: Map<GroupId, GroupLog>;
  readonly segments: SegmentTable;
  readonly active: ActiveSegment | undefined;
  readonly ready: readonly ReadySegment[];
  /** Files that nothing in the log refers to. */
  readonly returned: readonly ReadySegment[];
  /** The highest id that any segment file has; 0: none. */
  readonly lastId: number;
  readonly nextGroup: number;
}

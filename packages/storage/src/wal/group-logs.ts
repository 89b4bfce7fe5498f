/**
 * The WAL's metadata about all Raft groups, including those that were dropped.
 *
 * The segment that holds a drop record may be reclaimed while an older segment, which another group still needs, holds
 * records of the dropped group. The head of each new segment therefore repeats the drop until no older segment is left.
 */
import type { ByteWriter, GroupId } from "@kqueuey/base";
import { GroupLog } from "./group-log.ts";
import { encodeDropped, encodeExtent, encodeHardState, encodeMarker } from "./records.ts";
import type { SegmentId } from "./types.ts";

/** Adds one record to the write group that is being built. */
type AddRecord = (encode: (into: ByteWriter) => void) => void;

/** The logs of all groups, as the writer maintains them. */
export class GroupLogs {
  readonly #logs: Map<GroupId, GroupLog>;
  /** For each dropped group, the segment to which its latest drop was written. */
  readonly #drops: Map<GroupId, SegmentId>;

  constructor(logs: Map<GroupId, GroupLog>, drops: Map<GroupId, SegmentId>) {
    this.#logs = logs;
    this.#drops = drops;
  }

  entries(): Iterable<readonly [GroupId, GroupLog]> {
    return this.#logs;
  }

  get(group: GroupId): GroupLog | undefined {
    return this.#logs.get(group);
  }

  /** Returns the group's log, which is empty if the group is new. */
  getOrCreate(group: GroupId): GroupLog {
    let log = this.#logs.get(group);
    if (log === undefined) {
      log = new GroupLog();
      this.#logs.set(group, log);
    }
    return log;
  }

  /** Forgets a group, and records that in `segment`, which is being written. */
  drop(group: GroupId, segment: SegmentId, record: AddRecord): void {
    this.#logs.delete(group);
    this.#drops.set(group, segment);
    record((into) => encodeDropped(into, { group, segment, repeated: false }));
  }

  /** Repeats the state of every group in a segment head. `oldest` is the oldest segment in use. */
  repeat(oldest: number, record: AddRecord): void {
    for (const [group, segment] of this.#drops) {
      if (segment <= oldest) this.#drops.delete(group);
      else record((into) => encodeDropped(into, { group, segment, repeated: true }));
    }
    for (const [group, log] of this.#logs) {
      const { hardState, marker, compacted, last } = log;
      if (hardState !== undefined) record((into) => encodeHardState(into, group, hardState));
      if (marker !== undefined) {
        record((into) => encodeMarker(into, { group, marker, repeated: true }));
      }
      record((into) => encodeExtent(into, { group, compacted, last }));
    }
  }
}

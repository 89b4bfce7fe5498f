/** Builds a segment's head: the records in its first write group that make the older segments' metadata redundant. */
import { assert, type ByteWriter } from "@kqueuey/base";
import type { GroupLogs } from "./group-logs.ts";
import { encodeDetached, encodeSealed } from "./records.ts";
import type { SegmentTable } from "./segments.ts";
import type { WriteGroupBuilder } from "./write-group-builder.ts";

/** Adds the list of the needed segments and the state of every Raft group to an empty write group. */
export function buildHead(
  builder: WriteGroupBuilder,
  logs: GroupLogs,
  segments: SegmentTable,
): void {
  const record = (encode: (into: ByteWriter) => void): void => builder.record(encode);
  for (const segment of segments.values()) {
    if (segment.state === "active") continue;
    record((into) => encodeSealed(into, segment.id, segment.lastGroup));
    if (segment.isDetached) record((into) => encodeDetached(into, segment.id, segment));
  }
  const [oldest] = segments.values();
  logs.repeat(oldest?.id ?? 0, record);
  assert(builder.hasSpace(0), "the state of all groups fits a segment");
}

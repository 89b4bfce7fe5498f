/**
 * The report of a node that is low on disk space, or whose leaders restrict queues. It ends the `features` frame.
 * The last three tables are omitted if all of them are empty.
 *
 *     report  u53 room · u32 segment size · table oversized on disk
 *             [ table overcharged on disk · table oversized in memory · table overcharged in memory ]
 *     table   u16 count · { u48 queue · u53 value }
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";

/** The queues that refuse sends for lack of one resource, by their ids. */
export interface Restrictions {
  /** The share in bytes that each oversized queue has exceeded. */
  readonly oversized: ReadonlyMap<number, number>;
  /** The oversized queue that each overcharged queue has been filling. */
  readonly overcharged: ReadonlyMap<number, number>;
}

/** A node's room (see disk-room.ts in the storage package), and the restricted queues that it leads. */
export interface SpaceReport {
  readonly roomBytes: number;
  readonly segmentBytes: number;
  readonly disk: Restrictions;
  readonly memory: Restrictions;
}

/** The tables of a resource that is not short. */
export const NO_RESTRICTIONS: Restrictions = { oversized: new Map(), overcharged: new Map() };

/** Encodes a report. */
export function writeSpaceReport(writer: ByteWriter, report: SpaceReport): void {
  const { disk, memory } = report;
  writer.u53(report.roomBytes);
  writer.u32(report.segmentBytes);
  writeTable(writer, disk.oversized);
  const optional = [disk.overcharged, memory.oversized, memory.overcharged];
  if (optional.some(({ size }) => size > 0))
    for (const table of optional) writeTable(writer, table);
}

/** Decodes a report. Returns undefined if it is absent or malformed. */
export function readSpaceReport(reader: ByteReader): SpaceReport | undefined {
  const roomBytes = reader.u53();
  const segmentBytes = reader.u32();
  const oversized = readTable(reader);
  const hasMore = reader.remaining > 0;
  const readOptional = (): ReadonlyMap<number, number> => (hasMore ? readTable(reader) : new Map());
  const disk = { oversized, overcharged: readOptional() };
  const memory = { oversized: readOptional(), overcharged: readOptional() };
  return reader.ok && segmentBytes > 0 ? { roomBytes, segmentBytes, disk, memory } : undefined;
}

function writeTable(writer: ByteWriter, table: ReadonlyMap<number, number>): void {
  writer.u16(table.size);
  for (const [queue, value] of table) {
    writer.u48(queue);
    writer.u53(value);
  }
}

function readTable(reader: ByteReader): ReadonlyMap<number, number> {
  const table = new Map<number, number>();
  for (let left = reader.u16(); left > 0 && reader.ok; left--)
    table.set(reader.u48(), reader.u53());
  return table;
}

/**
 * The report of a node whose disk space is low. It ends the `features` frame, where earlier releases ignore it.
 *
 *     report  u53 room · u32 segment size · u16 count · { u48 queue · u53 share }
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";

/** A node's room (see disk-room.ts in the storage package), and the oversized queues that it leads. */
export interface SpaceReport {
  readonly roomBytes: number;
  readonly segmentBytes: number;
  /** The share in bytes that each of those queues has exceeded, by its id. */
  readonly oversized: ReadonlyMap<number, number>;
}

/** Encodes a report. */
export function writeSpaceReport(writer: ByteWriter, report: SpaceReport): void {
  writer.u53(report.roomBytes);
  writer.u32(report.segmentBytes);
  writer.u16(report.oversized.size);
  for (const [queue, shareBytes] of report.oversized) {
    writer.u48(queue);
    writer.u53(shareBytes);
  }
}

/** Decodes a report. Returns undefined if it is absent or malformed. */
export function readSpaceReport(reader: ByteReader): SpaceReport | undefined {
  const roomBytes = reader.u53();
  const segmentBytes = reader.u32();
  const oversized = new Map<number, number>();
  for (let left = reader.u16(); left > 0 && reader.ok; left--)
    oversized.set(reader.u48(), reader.u53());
  return reader.ok && segmentBytes > 0 ? { roomBytes, segmentBytes, oversized } : undefined;
}

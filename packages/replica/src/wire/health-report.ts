/**
 * The report from which a node's peers judge whether it should lead, and its encoding.
 *
 *     report  u8 load · u16 count · { u16 node that the sender hears }
 */
import { type ByteReader, type ByteWriter, type NodeId, nodeId } from "@kqueuey/base";

/** How promptly a node's engine runs. See health/stall-detector.ts. */
export type NodeLoad = "steady" | "delayed" | "overloaded";

/** A node's load, and the peers from which it has recently received a frame. */
export interface HealthReport {
  readonly load: NodeLoad;
  readonly hears: readonly NodeId[];
}

const LOADS: readonly NodeLoad[] = ["steady", "delayed", "overloaded"];

/** Encodes a report. */
export function writeHealthReport(writer: ByteWriter, { load, hears }: HealthReport): void {
  writer.u8(LOADS.indexOf(load));
  writer.u16(hears.length);
  for (const peer of hears) writer.u16(peer);
}

/** Decodes a report that fills the rest of the reader. Returns undefined if it is malformed. */
export function readHealthReport(reader: ByteReader): HealthReport | undefined {
  const load = LOADS[reader.u8()];
  const count = reader.u16();
  if (!reader.ok || load === undefined || reader.remaining !== 2 * count) return undefined;
  const ids = Array.from({ length: count }, () => reader.u16());
  return ids.includes(0) ? undefined : { load, hears: ids.map(nodeId) };
}

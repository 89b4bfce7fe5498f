/**
 * The commands that copy the endings of children to their parents. The leader of the children's Raft group sends its
 * unreported blocks to the parents' group as a `reportChildren`. Once that is committed, it proposes a `clearReports`
 * with the same blocks in its own group. Both need feature level 10. They address no queue, and have no request id
 * because a repeat is harmless.
 *
 *     reportChildren, clearReports  for each of 1 to 1,000 reports: u16 group · u48 queue · u48 sequence · block
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";
import { decodeParentAddress, encodeParentAddress, type ParentAddress } from "./place.ts";
import { decodePlaceBlock, encodePlaceBlock, type PlaceBlock } from "./place-block.ts";

/** The endings of some children of one parent. At least one bit is set. */
export interface ChildReport extends PlaceBlock {
  readonly parent: ParentAddress;
}

/** Appends a `reportChildren`, which merges the reports into the blocks that their parents have received. */
export function encodeReportChildren(writer: ByteWriter, reports: readonly ChildReport[]): void {
  encode(writer, COMMAND.reportChildren, reports);
}

/** Appends a `clearReports`, which clears exactly the bits of these reports in the unreported blocks. */
export function encodeClearReports(writer: ByteWriter, reports: readonly ChildReport[]): void {
  encode(writer, COMMAND.clearReports, reports);
}

/** Reads the fields of a `reportChildren` or a `clearReports`. Invalid fields fail the reader. */
export function readChildReports(reader: ByteReader): ChildReport[] {
  const reports: ChildReport[] = [];
  do reports.push(decodeChildReport(reader));
  while (reader.ok && reader.remaining > 0 && reports.length < COMMAND_OPERATIONS_MAX);
  return reports;
}

/** Appends one report. */
export function encodeChildReport(writer: ByteWriter, report: ChildReport): void {
  encodeParentAddress(writer, report.parent);
  encodePlaceBlock(writer, report);
}

/** Reads one report, which shares no memory with the reader. */
export function decodeChildReport(reader: ByteReader): ChildReport {
  const parent = decodeParentAddress(reader);
  const { number, bits } = decodePlaceBlock(reader);
  return { parent, number, bits };
}

function encode(writer: ByteWriter, kind: number, reports: readonly ChildReport[]): void {
  const start = begin(writer, kind, NO_REQUEST_ID, 0);
  for (const report of reports) encodeChildReport(writer, report);
  end(writer, start);
}

/** The hand-written codec for WorkerReport, which is a part of ReceiveRequest. */
import type { WireReader } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** A decoded WorkerReport. See queue.proto for its fields. */
export interface HotWorkerReport {
  readonly host: string;
  readonly uptimeMs: number;
  readonly concurrency: number;
  readonly aborted: number;
}

/** Writes a report as a field of a request. */
export function encodeWorkerReport(
  writer: WireWriter,
  field: number,
  report: HotWorkerReport,
): void {
  const mark = writer.begin(field, report.host.length + 16);
  writer.textFieldUnlessEmpty(1, report.host);
  writer.uintFieldUnlessZero(2, report.uptimeMs);
  writer.uintFieldUnlessZero(3, report.concurrency);
  writer.uintFieldUnlessZero(4, report.aborted);
  writer.end(mark);
}

/** Reads a report, after the reader has consumed its tag. Throws MALFORMED_REQUEST. */
export function decodeWorkerReport(reader: WireReader): HotWorkerReport {
  const outer = reader.enter();
  const report = { host: "", uptimeMs: 0, concurrency: 0, aborted: 0 };
  while (reader.next()) {
    if (reader.field === 1) report.host = reader.text();
    else if (reader.field === 2) report.uptimeMs = reader.uint53();
    else if (reader.field === 3) report.concurrency = reader.uint32();
    else if (reader.field === 4) report.aborted = reader.uint32();
    else reader.skip();
  }
  reader.leave(outer);
  return report;
}

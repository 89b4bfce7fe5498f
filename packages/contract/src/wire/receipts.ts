/** Hand-written codecs for TombstoneRequest and for the response that tombstone, extend and release calls share. */
import { decodeErrorPayload, encodeErrorPayload } from "../error-detail.ts";
import type { KQueueyError } from "../errors.ts";
import { decodeReceiptRun, encodeReceiptRun, type HotReceiptRun } from "./packed.ts";
import { malformed, WireReader } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** A decoded TombstoneRequest. */
export interface HotTombstoneRequest {
  readonly queue: string;
  readonly receiptHandles: readonly string[];
  /** Receipts from packed responses. A request has either these or `receiptHandles`. */
  readonly runs: readonly HotReceiptRun[];
  readonly omitSuccesses: boolean;
  /** Empty if the request has no id. */
  readonly requestId: string;
}

/** The result for one receipt. */
export type HotReceiptResult =
  | { readonly ok: true; readonly effective: true; readonly isCancelled?: true }
  | { readonly ok: true; readonly effective: false; readonly reason: "gone" | "stale" }
  | { readonly ok: false; readonly error: KQueueyError };

/** A decoded result, with the index of the request entry that it belongs to. */
export type HotIndexedReceiptResult = HotReceiptResult & { readonly index: number };

/** Writes a TombstoneRequest. */
export function encodeTombstoneRequest(writer: WireWriter, request: HotTombstoneRequest): void {
  writer.textFieldUnlessEmpty(1, request.queue);
  for (const receiptHandle of request.receiptHandles) writer.textField(2, receiptHandle);
  for (const run of request.runs) encodeReceiptRun(writer, 4, run);
  writer.boolFieldUnlessFalse(3, request.omitSuccesses);
  writer.textFieldUnlessEmpty(15, request.requestId);
}

/** Reads a TombstoneRequest from `start` on. Throws MALFORMED_REQUEST. */
export function decodeTombstoneRequest(bytes: Uint8Array, start = 0): HotTombstoneRequest {
  const reader = WireReader.forRequest(bytes, start);
  const receiptHandles: string[] = [];
  const runs: HotReceiptRun[] = [];
  let queue = "";
  let omitSuccesses = false;
  let requestId = "";
  while (reader.next()) {
    if (reader.field === 1) queue = reader.text();
    else if (reader.field === 2) receiptHandles.push(reader.text());
    else if (reader.field === 3) omitSuccesses = reader.bool();
    else if (reader.field === 4) runs.push(decodeReceiptRun(reader));
    else if (reader.field === 15) requestId = reader.text();
    else reader.skip();
  }
  if (runs.length > 0 && receiptHandles.length > 0) {
    throw malformed("a tombstone request may have receipt_handles or runs, but not both");
  }
  return { queue, receiptHandles, runs, omitSuccesses, requestId };
}

/** Writes a TombstoneResponse, ExtendResponse or ReleaseResponse. `omitSuccesses` comes from the request. */
export function encodeReceiptResponse(
  writer: WireWriter,
  results: readonly HotReceiptResult[],
  omitSuccesses: boolean,
): void {
  for (let index = 0; index < results.length; index++) {
    const result = results[index];
    if (result === undefined) continue;
    const isEffective = result.ok && result.effective;
    if (omitSuccesses && isEffective && result.isCancelled !== true) continue;
    const mark = writer.begin(1, result.ok ? 16 : 200);
    writer.uintFieldUnlessZero(1, index);
    if (!result.ok) {
      writer.textField(2, "error");
      writer.bytesField(3, encodeErrorPayload(result.error));
    } else {
      writer.textField(2, result.effective ? "effective" : result.reason);
    }
    if (isEffective && result.isCancelled === true) writer.uintFieldUnlessZero(4, 1);
    writer.end(mark);
  }
}

/** Reads a TombstoneResponse, ExtendResponse or ReleaseResponse from `start` on. Throws MALFORMED_REQUEST. */
export function decodeReceiptResponse(bytes: Uint8Array, start = 0): HotIndexedReceiptResult[] {
  const reader = new WireReader(bytes, start);
  const results: HotIndexedReceiptResult[] = [];
  while (reader.next()) {
    if (reader.field === 1) results.push(decodeReceiptResult(reader));
    else reader.skip();
  }
  return results;
}

function decodeReceiptResult(reader: WireReader): HotIndexedReceiptResult {
  const outer = reader.enter();
  let index = 0;
  let outcome = "";
  let isCancelled = false;
  let error: KQueueyError | undefined;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        index = reader.uint32();
        break;
      case 2:
        outcome = reader.text();
        break;
      case 3:
        error = decodeErrorPayload(reader.data());
        break;
      case 4:
        isCancelled = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  reader.leave(outer);
  if (error !== undefined) return { ok: false, index, error };
  if (outcome === "effective")
    return { ok: true, index, effective: true, ...(isCancelled && { isCancelled }) };
  if (outcome === "gone" || outcome === "stale") {
    return { ok: true, index, effective: false, reason: outcome };
  }
  throw malformed("a receipt result has an unknown outcome");
}

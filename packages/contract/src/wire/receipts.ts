/** Hand-written codecs for the requests that act on receipts (Tombstone, Extend, Release) and their shared response. */
import type { KQueueyError } from "../errors.ts";
import {
  decodeErrorDetail,
  type ErrorDetailDraft,
  encodeErrorDetail,
  errorFromDraft,
  newErrorDetailDraft,
} from "./error-detail.ts";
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

/** A decoded ExtendRequest. */
export interface HotExtendRequest {
  readonly queue: string;
  readonly entries: readonly {
    readonly receiptHandle: string;
    /** Undefined if the caller omitted it. That is an error, because defaulting to 0 would release the message. */
    readonly visibilityTimeoutMs: number | undefined;
  }[];
  readonly omitSuccesses: boolean;
  readonly requestId: string;
}

/** A decoded ReleaseEntry. */
export interface HotReleaseEntry {
  readonly receiptHandle: string;
  readonly delayMs: number;
  /** Why processing failed, if the worker gave a reason. */
  readonly failure?: string;
  /** Moves the message to the dead-letter queue immediately. */
  readonly isFinal?: true;
}

/** A decoded ReleaseRequest. */
export interface HotReleaseRequest {
  readonly queue: string;
  readonly entries: readonly HotReleaseEntry[];
  readonly omitSuccesses: boolean;
  /** The messages were never processed, so these deliveries do not count towards their receive counts. */
  readonly notBegun: boolean;
  readonly requestId: string;
}

/** The result for one receipt. */
export type HotReceiptResult =
  | { readonly ok: true; readonly effective: true }
  | { readonly ok: true; readonly effective: false; readonly reason: "gone" | "stale" }
  | { readonly ok: false; readonly error: KQueueyError };

/** A decoded result, with the index of the request entry that it belongs to. */
export type HotIndexedReceiptResult = HotReceiptResult & { readonly index: number };

/** Writes a TombstoneRequest. */
export function encodeTombstoneRequest(writer: WireWriter, request: HotTombstoneRequest): void {
  writer.textFieldUnlessEmpty(1, request.queue);
  for (const receiptHandle of request.receiptHandles) writer.textField(2, receiptHandle);
  for (const run of request.runs) encodeReceiptRun(writer, 4, run);
  encodeTail(writer, request);
}

/** Reads a TombstoneRequest from `start` on. Throws MALFORMED_REQUEST. */
export function decodeTombstoneRequest(bytes: Uint8Array, start = 0): HotTombstoneRequest {
  const receiptHandles: string[] = [];
  const runs: HotReceiptRun[] = [];
  const head = decodeRequest(bytes, start, (reader) => {
    if (reader.field === 2) receiptHandles.push(reader.text());
    else if (reader.field === 4) runs.push(decodeReceiptRun(reader));
    else reader.skip();
  });
  if (runs.length > 0 && receiptHandles.length > 0) {
    throw malformed("a tombstone request may have receipt_handles or runs, but not both");
  }
  return { receiptHandles, runs, ...head };
}

/** Writes an ExtendRequest. */
export function encodeExtendRequest(writer: WireWriter, request: HotExtendRequest): void {
  writer.textFieldUnlessEmpty(1, request.queue);
  for (const { receiptHandle, visibilityTimeoutMs } of request.entries) {
    const mark = writer.begin(2, receiptHandle.length + 8);
    writer.textFieldUnlessEmpty(1, receiptHandle);
    if (visibilityTimeoutMs !== undefined) writer.uintField(2, visibilityTimeoutMs);
    writer.end(mark);
  }
  encodeTail(writer, request);
}

/** Reads an ExtendRequest from `start` on. Throws MALFORMED_REQUEST. */
export function decodeExtendRequest(bytes: Uint8Array, start = 0): HotExtendRequest {
  const entries: { receiptHandle: string; visibilityTimeoutMs: number | undefined }[] = [];
  const head = decodeRequest(bytes, start, (reader) => {
    if (reader.field !== 2) return reader.skip();
    const { receiptHandle, number } = decodeEntry(reader);
    entries.push({ receiptHandle, visibilityTimeoutMs: number });
  });
  return { entries, ...head };
}

/** Writes a ReleaseRequest. */
export function encodeReleaseRequest(writer: WireWriter, request: HotReleaseRequest): void {
  writer.textFieldUnlessEmpty(1, request.queue);
  for (const { receiptHandle, delayMs, failure = "", isFinal = false } of request.entries) {
    const mark = writer.begin(2, receiptHandle.length + failure.length + 12);
    writer.textFieldUnlessEmpty(1, receiptHandle);
    writer.uintFieldUnlessZero(2, delayMs);
    writer.textFieldUnlessEmpty(3, failure);
    writer.boolFieldUnlessFalse(4, isFinal);
    writer.end(mark);
  }
  writer.boolFieldUnlessFalse(4, request.notBegun);
  encodeTail(writer, request);
}

/** Reads a ReleaseRequest from `start` on. Throws MALFORMED_REQUEST. */
export function decodeReleaseRequest(bytes: Uint8Array, start = 0): HotReleaseRequest {
  const entries: HotReleaseEntry[] = [];
  let notBegun = false;
  const head = decodeRequest(bytes, start, (reader) => {
    if (reader.field === 2) {
      entries.push(decodeReleaseEntry(reader));
    } else if (reader.field === 4) notBegun = reader.bool();
    else reader.skip();
  });
  return { entries, notBegun, ...head };
}

/** Writes a TombstoneResponse, ExtendResponse or ReleaseResponse. `omitSuccesses` comes from the request. */
export function encodeReceiptResponse(
  writer: WireWriter,
  results: readonly HotReceiptResult[],
  omitSuccesses: boolean,
): void {
  for (let index = 0; index < results.length; index++) {
    const result = results[index];
    if (result === undefined || (omitSuccesses && result.ok && result.effective)) continue;
    const mark = writer.begin(1, result.ok ? 16 : 200);
    writer.uintFieldUnlessZero(1, index);
    if (!result.ok) {
      writer.textField(2, "error");
      const error = writer.begin(3, 200);
      encodeErrorDetail(writer, result.error);
      writer.end(error);
    } else {
      writer.textField(2, result.effective ? "effective" : result.reason);
    }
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

interface CommonFields {
  readonly queue: string;
  readonly omitSuccesses: boolean;
  readonly requestId: string;
}

function encodeTail(writer: WireWriter, request: CommonFields): void {
  writer.boolFieldUnlessFalse(3, request.omitSuccesses);
  writer.textFieldUnlessEmpty(15, request.requestId);
}

/** Decodes the fields common to the three requests. `onOther` must read or skip every other field. */
function decodeRequest(
  bytes: Uint8Array,
  start: number,
  onOther: (reader: WireReader) => void,
): CommonFields {
  const reader = new WireReader(bytes, start);
  let queue = "";
  let omitSuccesses = false;
  let requestId = "";
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        queue = reader.text();
        break;
      case 3:
        omitSuccesses = reader.bool();
        break;
      case 15:
        requestId = reader.text();
        break;
      default:
        onOther(reader);
    }
  }
  return { queue, omitSuccesses, requestId };
}

function decodeEntry(reader: WireReader): {
  readonly receiptHandle: string;
  readonly number: number | undefined;
} {
  const outer = reader.enter();
  let receiptHandle = "";
  let number: number | undefined;
  while (reader.next()) {
    if (reader.field === 1) receiptHandle = reader.text();
    else if (reader.field === 2) number = reader.uint32();
    else reader.skip();
  }
  reader.leave(outer);
  return { receiptHandle, number };
}

function decodeReleaseEntry(reader: WireReader): HotReleaseEntry {
  const outer = reader.enter();
  let receiptHandle = "";
  let delayMs = 0;
  let failure = "";
  let isFinal = false;
  while (reader.next()) {
    if (reader.field === 1) receiptHandle = reader.text();
    else if (reader.field === 2) delayMs = reader.uint32();
    else if (reader.field === 3) failure = reader.text();
    else if (reader.field === 4) isFinal = reader.bool();
    else reader.skip();
  }
  reader.leave(outer);
  const failureField = failure === "" ? {} : { failure };
  return { receiptHandle, delayMs, ...failureField, ...(isFinal && { isFinal }) };
}

function decodeReceiptResult(reader: WireReader): HotIndexedReceiptResult {
  const outer = reader.enter();
  let index = 0;
  let outcome = "";
  let draft: ErrorDetailDraft | undefined;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        index = reader.uint32();
        break;
      case 2:
        outcome = reader.text();
        break;
      case 3: {
        const rest = reader.enter();
        draft ??= newErrorDetailDraft();
        decodeErrorDetail(reader, draft);
        reader.leave(rest);
        break;
      }
      default:
        reader.skip();
    }
  }
  reader.leave(outer);
  if (draft !== undefined) return { ok: false, index, error: errorFromDraft(draft) };
  if (outcome === "effective") return { ok: true, index, effective: true };
  if (outcome === "gone" || outcome === "stale") {
    return { ok: true, index, effective: false, reason: outcome };
  }
  throw malformed("a receipt result has an unknown outcome");
}

/** Hand-written codecs for ReleaseRequest. Every failed job is an entry in one. */
import { WireReader } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** A decoded ReleaseRequest. */
export interface HotReleaseRequest {
  readonly queue: string;
  readonly entries: readonly Readonly<HotReleaseEntry>[];
  readonly omitSuccesses: boolean;
  readonly notBegun: boolean;
  /** Empty if the request has no id. */
  readonly requestId: string;
}

interface HotReleaseEntry {
  receiptHandle: string;
  delayMs: number;
  failure: string;
  final: boolean;
  useRetryPolicy: boolean;
  holdGroupMs: number;
  postpone: boolean;
  batchCap: number;
  crashed?: boolean;
  interrupted?: boolean;
  stack: string;
}

/** Writes a ReleaseRequest. */
export function encodeReleaseRequest(writer: WireWriter, request: HotReleaseRequest): void {
  writer.textFieldUnlessEmpty(1, request.queue);
  for (const entry of request.entries) {
    const { receiptHandle, failure, stack } = entry;
    const mark = writer.begin(2, receiptHandle.length + failure.length + stack.length);
    writer.textFieldUnlessEmpty(1, receiptHandle);
    writer.uintFieldUnlessZero(2, entry.delayMs);
    writer.textFieldUnlessEmpty(3, failure);
    writer.boolFieldUnlessFalse(4, entry.final);
    writer.boolFieldUnlessFalse(5, entry.useRetryPolicy);
    writer.uintFieldUnlessZero(6, entry.holdGroupMs);
    writer.boolFieldUnlessFalse(7, entry.postpone);
    writer.uintFieldUnlessZero(8, entry.batchCap);
    writer.boolFieldUnlessFalse(9, entry.crashed === true);
    writer.boolFieldUnlessFalse(10, entry.interrupted === true);
    writer.textFieldUnlessEmpty(14, stack);
    writer.end(mark);
  }
  writer.boolFieldUnlessFalse(3, request.omitSuccesses);
  writer.boolFieldUnlessFalse(4, request.notBegun);
  writer.textFieldUnlessEmpty(15, request.requestId);
}

/** Reads a ReleaseRequest from `start` on. Throws MALFORMED_REQUEST. */
export function decodeReleaseRequest(bytes: Uint8Array, start = 0): HotReleaseRequest {
  const reader = WireReader.forRequest(bytes, start);
  const entries: HotReleaseEntry[] = [];
  const request = { queue: "", entries, omitSuccesses: false, notBegun: false, requestId: "" };
  while (reader.next()) {
    if (reader.field === 1) request.queue = reader.text();
    else if (reader.field === 2) entries.push(decodeEntry(reader));
    else if (reader.field === 3) request.omitSuccesses = reader.bool();
    else if (reader.field === 4) request.notBegun = reader.bool();
    else if (reader.field === 15) request.requestId = reader.text();
    else reader.skip();
  }
  return request;
}

function decodeEntry(reader: WireReader): HotReleaseEntry {
  const outer = reader.enter();
  const entry = {
    receiptHandle: "",
    delayMs: 0,
    failure: "",
    final: false,
    useRetryPolicy: false,
    holdGroupMs: 0,
    postpone: false,
    batchCap: 0,
    crashed: false,
    interrupted: false,
    stack: "",
  };
  while (reader.next()) {
    if (reader.field === 1) entry.receiptHandle = reader.text();
    else if (reader.field === 2) entry.delayMs = reader.uint32();
    else if (reader.field === 3) entry.failure = reader.text();
    else if (reader.field === 4) entry.final = reader.bool();
    else if (reader.field === 5) entry.useRetryPolicy = reader.bool();
    else if (reader.field === 6) entry.holdGroupMs = reader.uint32();
    else if (reader.field === 7) entry.postpone = reader.bool();
    else if (reader.field === 8) entry.batchCap = reader.uint32();
    else if (reader.field === 9) entry.crashed = reader.bool();
    else if (reader.field === 10) entry.interrupted = reader.bool();
    else if (reader.field === 14) entry.stack = reader.text();
    else reader.skip();
  }
  reader.leave(outer);
  return entry;
}

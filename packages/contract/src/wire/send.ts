/** Hand-written codecs for SendRequest and SendResponse. */

import { decodeErrorPayload, encodeErrorPayload } from "../error-detail.ts";
import type { KQueueyError } from "../errors.ts";
import { LONG_MS, RELAXED_LIMITS } from "../limits.ts";
import {
  decodeAttribute,
  encodeAttribute,
  type HotAttribute,
  NO_ATTRIBUTES,
} from "./attributes.ts";
import { decodeJobOptions, encodeJobOptions, type HotJobOptions } from "./job-options.ts";
import { encodeMetadataItems, type MetadataInput, type PackedColumn } from "./metadata.ts";
import { checkPackedBodies, MESSAGE_ID_BYTES, type PackedBodies, uuidText } from "./packed.ts";
import { malformed, requestTooComplex, WireReader } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** A message to send. Decoded values share the frame's memory, so copy anything that outlives the frame. */
export interface HotNewMessage {
  readonly body: Uint8Array;
  /** 0 … 2^32 - 1. Defaults to the queue's delay. */
  readonly delayMs?: number;
  readonly attributes: readonly HotAttribute[];
  readonly traceHeader?: string;
  readonly groupId?: string;
  readonly deduplicationId?: string;
  /** Absent if no job option is set. */
  readonly job?: HotJobOptions | undefined;
}

/** A message to encode: a text body is written as UTF-8. */
export interface HotNewMessageInput extends MetadataInput {
  readonly body: Uint8Array | string;
  readonly delayMs?: number | undefined;
  readonly groupId?: string | undefined;
  readonly deduplicationId?: string | undefined;
  readonly job?: HotJobOptions | undefined;
}

/** A decoded SendRequest. */
export interface HotSendRequest {
  readonly queue: string;
  readonly messages: readonly HotNewMessage[];
  /** The messages in columnar form. A request has either these or `messages`. */
  readonly packed: PackedBodies | undefined;
  readonly omitSuccesses: boolean;
  /** Empty if the request has no id. */
  readonly requestId: string;
}

/** The result for one sent message. */
export type HotSendResult =
  | {
      readonly ok: true;
      readonly messageId: string;
      readonly sequence: number;
      readonly duplicate?: true;
      readonly replaced?: true;
      readonly matched?: number | undefined;
      readonly unrepaired?: readonly number[];
      readonly warning?: string;
    }
  | { readonly ok: false; readonly error: KQueueyError };

/** A decoded result, with the index of the message that it belongs to. */
export type HotIndexedSendResult = HotSendResult & { readonly index: number };

/** The fields of a SendResponse that describe the whole request. */
export interface SendSummary {
  /** Absent if there were none. */
  readonly duplicates?: number;
  readonly replaced?: number;
  readonly unmatched?: number;
  readonly warning?: string;
}

/** A decoded SendResponse. */
export interface HotSendResponse extends SendSummary {
  readonly results: HotIndexedSendResult[];
}

/** Writes one element of `SendRequest.messages`, so that a client can build a batch incrementally. */
export function encodeNewMessage(writer: WireWriter, message: HotNewMessageInput): void {
  const { body, delayMs, attributes, traceHeader, groupId, deduplicationId, job } = message;
  const mark = writer.begin(2, body.length + 8);
  if (typeof body === "string") writer.textField(2, body);
  else writer.bytesField(2, body);
  if (delayMs !== undefined) writer.uintField(3, Math.min(delayMs, LONG_MS));
  if (attributes !== undefined) {
    for (const attribute of attributes) encodeAttribute(writer, 4, attribute);
  }
  if (traceHeader !== undefined) writer.textField(5, traceHeader);
  if (groupId !== undefined) writer.textField(6, groupId);
  if (deduplicationId !== undefined) writer.textField(7, deduplicationId);
  if (job !== undefined) encodeJobOptions(writer, 8, job);
  if (delayMs !== undefined && delayMs > LONG_MS) writer.uintField(9, delayMs);
  writer.end(mark);
}

/** Writes a SendRequest. */
export function encodeSendRequest(
  writer: WireWriter,
  request: {
    readonly queue: string;
    readonly messages: readonly HotNewMessageInput[];
    readonly omitSuccesses: boolean;
    readonly requestId: string;
  },
): void {
  writer.textFieldUnlessEmpty(1, request.queue);
  for (const message of request.messages) encodeNewMessage(writer, message);
  writer.boolFieldUnlessFalse(3, request.omitSuccesses);
  writer.textFieldUnlessEmpty(15, request.requestId);
}

/** Writes a SendRequest in columnar form. `bodyBytes` holds the encoded length of each body. */
export function encodePackedSendRequest(
  writer: WireWriter,
  request: {
    readonly queue: string;
    readonly bodies: readonly (Uint8Array | string)[];
    readonly bodyBytes: Uint32Array;
    /** One element per body. */
    readonly metadata?: readonly MetadataInput[] | undefined;
    readonly omitSuccesses: boolean;
    readonly requestId: string;
  },
): void {
  const { bodies, bodyBytes } = request;
  writer.textFieldUnlessEmpty(1, request.queue);
  writer.boolFieldUnlessFalse(3, request.omitSuccesses);
  let bytes = 0;
  for (const length of bodyBytes) bytes += length;
  writer.lengthField(4, bytes);
  for (const body of bodies) {
    if (typeof body === "string") writer.text(body);
    else writer.raw(body);
  }
  writer.uint32sField(5, bodyBytes);
  if (request.metadata !== undefined) encodeMetadataColumn(writer, request.metadata);
  writer.textFieldUnlessEmpty(15, request.requestId);
}

function encodeMetadataColumn(writer: WireWriter, messages: readonly MetadataInput[]): void {
  const mark = writer.begin(6, messages.length * 96);
  const lengths = encodeMetadataItems(writer, messages);
  writer.end(mark);
  writer.uint32sField(7, lengths);
}

/** Reads a SendRequest from `start` on. Throws MALFORMED_REQUEST. */
export function decodeSendRequest(bytes: Uint8Array, start = 0): HotSendRequest {
  const reader = WireReader.forRequest(bytes, start);
  const messages: HotNewMessage[] = [];
  let queue = "";
  let omitSuccesses = false;
  let requestId = "";
  const bodies = { bytes: EMPTY, lengths: NO_LENGTHS };
  const metadata = { bytes: EMPTY, lengths: NO_LENGTHS };
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        queue = reader.text();
        break;
      case 2:
        messages.push(decodeNewMessage(reader));
        break;
      case 3:
        omitSuccesses = reader.bool();
        break;
      case 4:
        bodies.bytes = reader.data();
        break;
      case 5:
        bodies.lengths = reader.uint32s(bodies.lengths);
        break;
      case 6:
        metadata.bytes = reader.data();
        break;
      case 7:
        metadata.lengths = reader.uint32s(metadata.lengths);
        break;
      case 15:
        requestId = reader.text();
        break;
      default:
        reader.skip();
    }
  }
  const packed = packedOf(bodies, metadata);
  if (packed !== undefined && messages.length > 0) {
    throw malformed("a send request may have messages or bodies, but not both");
  }
  return { queue, messages, packed, omitSuccesses, requestId };
}

/** Returns the packed bodies, or undefined if there are none. Throws MALFORMED_REQUEST if the lengths do not add up. */
export function packedOf(bodies: PackedColumn, metadata: PackedColumn): PackedBodies | undefined {
  const packed = checkPackedBodies(bodies, metadata);
  // The limit on a request's fields does not count the attributes in the column, so this check bounds them.
  const { max } = RELAXED_LIMITS.batchEntries;
  if (metadata.lengths.length > max) throw requestTooComplex(`${max} messages`);
  return packed.lengths.length === 0 ? undefined : packed;
}

/**
 * Writes the SendResponse for packed bodies that were all stored. With `omitSuccesses`, the caller writes nothing
 * instead.
 */
export function encodePackedSendResponse(
  writer: WireWriter,
  sent: { readonly firstSequence: number; readonly messageIds: Uint8Array },
): void {
  writer.uintField(2, sent.firstSequence);
  writer.bytesField(3, sent.messageIds);
}

/** Counts the duplicates, slot replacements and unmatched publishes among the results, and picks the first warning. */
export function summarizeSend(results: readonly HotSendResult[]): SendSummary {
  let duplicates = 0;
  let replaced = 0;
  let unmatched = 0;
  let warning: string | undefined;
  for (const result of results) {
    if (!result.ok) continue;
    if (result.duplicate === true) duplicates += 1;
    if (result.replaced === true) replaced += 1;
    if (result.matched === 0) unmatched += 1;
    warning ??= result.warning;
  }
  return summaryOf(duplicates, replaced, unmatched, warning);
}

function summaryOf(
  duplicates: number,
  replaced: number,
  unmatched: number,
  warning: string | undefined,
): SendSummary {
  return {
    ...(duplicates === 0 ? {} : { duplicates }),
    ...(replaced === 0 ? {} : { replaced }),
    ...(unmatched === 0 ? {} : { unmatched }),
    ...(warning === undefined ? {} : { warning }),
  };
}

/** Whether a request with `omitSuccesses` gets no result for this message. */
export function isPlainSuccess(result: HotSendResult): boolean {
  return result.ok && result.unrepaired === undefined;
}

/** Writes a SendResponse. `omitSuccesses` comes from the request. */
export function encodeSendResponse(
  writer: WireWriter,
  results: readonly HotSendResult[],
  omitSuccesses: boolean,
): void {
  for (let index = 0; index < results.length; index++) {
    const result = results[index];
    if (result === undefined || (omitSuccesses && isPlainSuccess(result))) continue;
    const mark = writer.begin(1, result.ok ? 48 : 200);
    writer.uintFieldUnlessZero(1, index);
    if (result.ok) {
      writer.textField(2, result.messageId);
      writer.uintField(3, result.sequence);
      writer.boolFieldUnlessFalse(5, result.duplicate === true);
      writer.boolFieldUnlessFalse(6, result.replaced === true);
      if (result.matched !== undefined) writer.uintField(7, result.matched);
      if (result.unrepaired !== undefined) encodeUnrepaired(writer, result.unrepaired);
    } else {
      writer.bytesField(4, encodeErrorPayload(result.error));
    }
    writer.end(mark);
  }
  const { duplicates = 0, replaced = 0, unmatched = 0, warning } = summarizeSend(results);
  writer.uintFieldUnlessZero(4, duplicates);
  if (warning !== undefined) writer.textField(5, warning);
  writer.uintFieldUnlessZero(6, replaced);
  writer.uintFieldUnlessZero(7, unmatched);
}

/** Reads the results of a SendResponse from `start` on. Throws MALFORMED_REQUEST. */
export function decodeSendResponse(bytes: Uint8Array, start = 0): HotIndexedSendResult[] {
  return decodeFullSendResponse(bytes, start).results;
}

/** Reads a SendResponse from `start` on, including its summary. Throws MALFORMED_REQUEST. */
export function decodeFullSendResponse(bytes: Uint8Array, start = 0): HotSendResponse {
  const reader = new WireReader(bytes, start);
  const results: HotIndexedSendResult[] = [];
  let firstSequence: number | undefined;
  let messageIds = EMPTY;
  let duplicates = 0;
  let replaced = 0;
  let unmatched = 0;
  let warning: string | undefined;
  while (reader.next()) {
    if (reader.field === 1) results.push(decodeSendResult(reader));
    else if (reader.field === 2) firstSequence = reader.uint53();
    else if (reader.field === 3) messageIds = reader.data();
    else if (reader.field === 4) duplicates = reader.uint32();
    else if (reader.field === 5) warning = reader.text();
    else if (reader.field === 6) replaced = reader.uint32();
    else if (reader.field === 7) unmatched = reader.uint32();
    else reader.skip();
  }
  const response = { results, ...summaryOf(duplicates, replaced, unmatched, warning) };
  if (firstSequence === undefined) return response;
  for (let index = 0; index * MESSAGE_ID_BYTES < messageIds.length; index++) {
    const messageId = uuidText(messageIds, index * MESSAGE_ID_BYTES);
    results.push({ ok: true, index, messageId, sequence: firstSequence + index });
  }
  return response;
}

function decodeNewMessage(reader: WireReader): HotNewMessage {
  const outer = reader.enter();
  let body = EMPTY;
  let delayMs: number | undefined;
  let longDelayMs: number | undefined;
  let attributes: HotAttribute[] | undefined;
  let traceHeader: string | undefined;
  let groupId: string | undefined;
  let deduplicationId: string | undefined;
  let job: HotJobOptions | undefined;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        body = reader.textAsData();
        break;
      case 2:
        body = reader.data();
        break;
      case 3:
        delayMs = reader.uint32();
        break;
      case 4:
        attributes ??= [];
        attributes.push(decodeAttribute(reader));
        break;
      case 5:
        traceHeader = reader.text();
        break;
      case 6:
        groupId = reader.text();
        break;
      case 7:
        deduplicationId = reader.text();
        break;
      case 8:
        job = decodeJobOptions(reader, job);
        break;
      case 9:
        longDelayMs = reader.uint53();
        break;
      default:
        reader.skip();
    }
  }
  reader.leave(outer);
  delayMs = longDelayMs ?? delayMs;
  const message =
    job === undefined
      ? { body, attributes: attributes ?? NO_ATTRIBUTES }
      : { body, attributes: attributes ?? NO_ATTRIBUTES, job };
  // Fast path: most messages have no optional fields. Only the others pay for a second object.
  const isGrouped = groupId !== undefined || deduplicationId !== undefined;
  if (delayMs === undefined && traceHeader === undefined && !isGrouped) return message;
  // An object that starts with a spread gets a hidden class of its own, which slows every later access to it.
  return {
    body,
    attributes: message.attributes,
    ...(job === undefined ? {} : { job }),
    ...(groupId === undefined ? {} : { groupId }),
    ...(deduplicationId === undefined ? {} : { deduplicationId }),
    ...(delayMs === undefined ? {} : { delayMs }),
    ...(traceHeader === undefined ? {} : { traceHeader }),
  };
}

function encodeUnrepaired(writer: WireWriter, indexes: readonly number[]): void {
  const mark = writer.begin(8, 3 * indexes.length + 4);
  writer.uint32sField(1, Uint32Array.from(indexes));
  writer.end(mark);
}

function decodeUnrepaired(reader: WireReader, earlier: Uint32Array): Uint32Array {
  const outer = reader.enter();
  let indexes = earlier;
  while (reader.next()) {
    if (reader.field === 1) indexes = reader.uint32s(indexes);
    else reader.skip();
  }
  reader.leave(outer);
  return indexes;
}

function decodeSendResult(reader: WireReader): HotIndexedSendResult {
  const outer = reader.enter();
  let index = 0;
  let messageId: string | undefined;
  let sequence: number | undefined;
  let error: KQueueyError | undefined;
  let duplicate = false;
  let replaced = false;
  let matched: number | undefined;
  let unrepaired = NO_LENGTHS;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        index = reader.uint32();
        break;
      case 2:
        messageId = reader.text();
        break;
      case 3:
        sequence = reader.uint53();
        break;
      case 4:
        error = decodeErrorPayload(reader.data());
        break;
      case 5:
        duplicate = reader.bool();
        break;
      case 6:
        replaced = reader.bool();
        break;
      case 7:
        matched = reader.uint32();
        break;
      case 8:
        unrepaired = decodeUnrepaired(reader, unrepaired);
        break;
      default:
        reader.skip();
    }
  }
  reader.leave(outer);
  if (error !== undefined) return { ok: false, index, error };
  if (messageId === undefined || sequence === undefined) {
    throw malformed("a send result has neither an id and a sequence nor an error");
  }
  if (unrepaired.length > 0) {
    const flags = { ...(duplicate && { duplicate }), ...(replaced && { replaced }) };
    return { ok: true, index, messageId, sequence, unrepaired: [...unrepaired], ...flags };
  }
  if (matched !== undefined)
    return { ok: true, index, messageId, sequence, matched, ...(duplicate && { duplicate }) };
  if (duplicate) return { ok: true, index, messageId, sequence, duplicate };
  if (replaced) return { ok: true, index, messageId, sequence, replaced };
  return { ok: true, index, messageId, sequence };
}

const EMPTY: Uint8Array = new Uint8Array(0);
const NO_LENGTHS: Uint32Array = new Uint32Array(0);

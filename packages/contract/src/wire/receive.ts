/** Hand-written codecs for ReceiveRequest and ReceiveResponse. */
import {
  decodeAttribute,
  encodeAttribute,
  type HotAttribute,
  NO_ATTRIBUTES,
} from "./attributes.ts";
import { decodeChildCounts, encodeChildCounts, type HotChildCounts } from "./child-counts.ts";
import { decodePackedMessages, type HotPackedMessages } from "./packed.ts";
import { WireReader } from "./reader.ts";
import { decodeWorkerReport, encodeWorkerReport, type HotWorkerReport } from "./worker-report.ts";
import type { WireWriter } from "./writer.ts";

/** A decoded ReceiveRequest. */
export interface HotReceiveRequest {
  readonly queue: string;
  /** As on the wire, 0 means 1. */
  readonly maxMessages: number;
  /** Defaults to the queue's visibility timeout. */
  readonly visibilityTimeoutMs?: number | undefined;
  /** Defaults to the queue's receive wait time. */
  readonly waitMs?: number | undefined;
  /** Defaults to the server's limit. */
  readonly maxBytes?: number | undefined;
  readonly bodiesAsData: boolean;
  /** Allows the server to respond in the packed form. */
  readonly packed: boolean;
  /** Allows a packed response to have a metadata column and several senders. */
  readonly packedMetadata?: boolean | undefined;
  /** FIFO queues only: identifies a receive across its retries. */
  readonly attemptId?: string | undefined;
  /** True if no earlier request had this request id. */
  readonly firstAttempt?: boolean | undefined;
  /** True if the caller is a worker that claims each last attempt before it starts it. */
  readonly claimsLastAttempts?: boolean | undefined;
  /** "primary", "spare" or "replay", as queue.proto describes them. Other values are ignored. */
  readonly pollRole?: string | undefined;
  readonly report?: HotWorkerReport | undefined;
  /** The name that the worker gives itself. */
  readonly worker?: string | undefined;
  /** Empty if the request has no id. */
  readonly requestId: string;
}

/** A delivered message. Decoded values share the frame's memory, so copy anything that outlives the frame. */
export interface HotReceivedMessage {
  readonly messageId: string;
  readonly receiptHandle: string;
  readonly body: Uint8Array;
  readonly attributes: readonly HotAttribute[];
  readonly traceHeader: string | undefined;
  readonly sender: string;
  /** Wall-clock time. */
  readonly sentAtMs: number;
  readonly firstReceivedAtMs: number;
  readonly receiveCount: number;
  readonly fencingToken: number;
  readonly leaseRemainingMs: number;
  readonly deadLetterSource: string | undefined;
  readonly groupId?: string | undefined;
  readonly sequenceNumber?: string | undefined;
  readonly deduplicationId?: string | undefined;
  /** The failure reason reported by the last worker that processed the message. */
  readonly lastFailure?: string | undefined;
  /** True if the sender asked for the result to be kept. */
  readonly keepsResult?: boolean | undefined;
  /** Set with `keepsResult` if only a later duplicate of this unique job may want the result. */
  readonly isResultOptional?: boolean | undefined;
  /** The size of the largest batch that the message may join, if an earlier batch with it has failed. */
  readonly batchCap?: number | undefined;
  /** Set for a parent. */
  readonly children?: HotChildCounts | undefined;
  /** True if the message holds a place in a parent. */
  readonly hasParent?: boolean | undefined;
}

/** Writes a ReceiveRequest. */
export function encodeReceiveRequest(writer: WireWriter, request: HotReceiveRequest): void {
  writer.textFieldUnlessEmpty(1, request.queue);
  writer.uintFieldUnlessZero(2, request.maxMessages);
  if (request.visibilityTimeoutMs !== undefined) writer.uintField(3, request.visibilityTimeoutMs);
  if (request.waitMs !== undefined) writer.uintField(4, request.waitMs);
  if (request.maxBytes !== undefined) writer.uintField(5, request.maxBytes);
  writer.boolFieldUnlessFalse(6, request.bodiesAsData);
  writer.boolFieldUnlessFalse(7, request.packed);
  if (request.attemptId !== undefined) writer.textField(8, request.attemptId);
  writer.boolFieldUnlessFalse(9, request.firstAttempt === true);
  writer.boolFieldUnlessFalse(10, request.packedMetadata === true);
  writer.boolFieldUnlessFalse(11, request.claimsLastAttempts === true);
  writer.textFieldUnlessEmpty(12, request.pollRole ?? "");
  if (request.report !== undefined) encodeWorkerReport(writer, 13, request.report);
  writer.textFieldUnlessEmpty(14, request.worker ?? "");
  writer.textFieldUnlessEmpty(15, request.requestId);
}

/** Reads a ReceiveRequest from `start` on. Throws MALFORMED_REQUEST. */
export function decodeReceiveRequest(bytes: Uint8Array, start = 0): HotReceiveRequest {
  const reader = WireReader.forRequest(bytes, start);
  const request: Mutable<HotReceiveRequest> = {
    queue: "",
    maxMessages: 0,
    visibilityTimeoutMs: undefined,
    waitMs: undefined,
    maxBytes: undefined,
    bodiesAsData: false,
    packed: false,
    packedMetadata: undefined,
    firstAttempt: false,
    claimsLastAttempts: undefined,
    pollRole: undefined,
    report: undefined,
    worker: undefined,
    requestId: "",
  };
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        request.queue = reader.text();
        break;
      case 2:
        request.maxMessages = reader.uint32();
        break;
      case 3:
        request.visibilityTimeoutMs = reader.uint32();
        break;
      case 4:
        request.waitMs = reader.uint32();
        break;
      case 5:
        request.maxBytes = reader.uint32();
        break;
      case 6:
        request.bodiesAsData = reader.bool();
        break;
      case 7:
        request.packed = reader.bool();
        break;
      case 8:
        request.attemptId = reader.text();
        break;
      case 9:
        request.firstAttempt = reader.bool();
        break;
      case 10:
        request.packedMetadata = reader.bool() || undefined;
        break;
      case 11:
        request.claimsLastAttempts = reader.bool() || undefined;
        break;
      case 12:
        request.pollRole = reader.text() || undefined;
        break;
      case 13:
        request.report = decodeWorkerReport(reader);
        break;
      case 14:
        request.worker = reader.text() || undefined;
        break;
      case 15:
        request.requestId = reader.text();
        break;
      default:
        reader.skip();
    }
  }
  return request;
}

/** Writes a ReceiveResponse. Bodies always use the `data` field, which is what stream clients request. */
export function encodeReceiveResponse(
  writer: WireWriter,
  messages: readonly HotReceivedMessage[],
): void {
  for (const message of messages) {
    const mark = writer.begin(1, message.body.length + message.receiptHandle.length + 96);
    writer.textFieldUnlessEmpty(1, message.messageId);
    writer.textFieldUnlessEmpty(2, message.receiptHandle);
    writer.bytesField(4, message.body);
    for (const attribute of message.attributes) encodeAttribute(writer, 5, attribute);
    if (message.traceHeader !== undefined) writer.textField(6, message.traceHeader);
    writer.textFieldUnlessEmpty(7, message.sender);
    writer.uintFieldUnlessZero(8, message.sentAtMs);
    writer.uintFieldUnlessZero(9, message.firstReceivedAtMs);
    writer.uintFieldUnlessZero(10, message.receiveCount);
    writer.uintFieldUnlessZero(11, message.fencingToken);
    writer.uintFieldUnlessZero(12, message.leaseRemainingMs);
    if (message.deadLetterSource !== undefined) writer.textField(13, message.deadLetterSource);
    if (message.groupId !== undefined) writer.textField(14, message.groupId);
    if (message.sequenceNumber !== undefined) writer.textField(15, message.sequenceNumber);
    if (message.deduplicationId !== undefined) writer.textField(16, message.deduplicationId);
    if (message.lastFailure !== undefined) writer.textField(17, message.lastFailure);
    if (message.keepsResult !== undefined) writer.wideUintField(18, Number(message.keepsResult));
    if (message.batchCap !== undefined) writer.wideUintField(19, message.batchCap);
    if (message.isResultOptional !== undefined)
      writer.wideUintField(20, Number(message.isResultOptional));
    if (message.children !== undefined) encodeChildCounts(writer, 21, message.children);
    if (message.hasParent !== undefined) writer.wideUintField(22, Number(message.hasParent));
    writer.end(mark);
  }
}

/** Appends the fields that follow the messages of a ReceiveResponse in either form. */
export function encodePacing(
  writer: WireWriter,
  fields: Omit<HotReceiveResponse, "messages" | "packed">,
): void {
  const { pacing, lastAttempts, suspects, crashedTwice } = fields;
  if (pacing !== undefined) writer.textField(3, pacing);
  if (lastAttempts !== undefined) writer.uint32sField(4, lastAttempts);
  writer.boolFieldUnlessFalse(5, fields.discardsStacks === true);
  writer.boolFieldUnlessFalse(6, fields.requiresClaims === true);
  if (suspects !== undefined) writer.uint32sField(7, suspects);
  if (crashedTwice !== undefined) writer.uint32sField(8, crashedTwice);
  writer.boolFieldUnlessFalse(9, fields.hasShortLeases === true);
  writer.boolFieldUnlessFalse(10, fields.isEndAwaited === true);
}

/** A decoded ReceiveResponse, which has either individual or packed messages. */
export interface HotReceiveResponse {
  readonly messages: readonly HotReceivedMessage[];
  readonly packed: HotPackedMessages | undefined;
  /** `limited` or `prioritized` if the worker should restrict its prefetching. */
  readonly pacing?: string | undefined;
  /** The indexes of the messages that have their last attempt. */
  readonly lastAttempts?: Uint32Array | undefined;
  /** True if the queue does not store the stack traces of failures. */
  readonly discardsStacks?: boolean | undefined;
  /** True if the worker must claim each of `lastAttempts` before it starts it. */
  readonly requiresClaims?: boolean | undefined;
  /** Those of `lastAttempts` whose previous two attempts ended in a crash. */
  readonly suspects?: Uint32Array | undefined;
  /** The indexes of all messages whose previous two attempts ended in a crash. */
  readonly crashedTwice?: Uint32Array | undefined;
  /** True if the queue's visibility timeout is below `SPREAD_LEASE_MS_MIN`. */
  readonly hasShortLeases?: boolean | undefined;
  /** True if a message has a slot, or the queue has a limit or a maximum length. */
  readonly isEndAwaited?: boolean | undefined;
}

/** Reads a ReceiveResponse from `start` on. Throws MALFORMED_REQUEST. */
export function decodeReceiveResponse(bytes: Uint8Array, start = 0): HotReceiveResponse {
  const reader = new WireReader(bytes, start);
  const messages: HotReceivedMessage[] = [];
  let packed: HotPackedMessages | undefined;
  let pacing: string | undefined;
  let lastAttempts: Uint32Array | undefined;
  let discardsStacks: boolean | undefined;
  let requiresClaims: boolean | undefined;
  let suspects: Uint32Array | undefined;
  let crashedTwice: Uint32Array | undefined;
  let hasShortLeases: boolean | undefined;
  let isEndAwaited: boolean | undefined;
  while (reader.next()) {
    if (reader.field === 1) messages.push(decodeReceivedMessage(reader));
    else if (reader.field === 2) packed = decodePackedMessages(reader);
    else if (reader.field === 3) pacing = reader.text();
    else if (reader.field === 4) lastAttempts = reader.uint32s(lastAttempts ?? new Uint32Array(0));
    else if (reader.field === 5) discardsStacks = reader.bool();
    else if (reader.field === 6) requiresClaims = reader.bool();
    else if (reader.field === 7) suspects = reader.uint32s(suspects ?? new Uint32Array(0));
    else if (reader.field === 8) crashedTwice = reader.uint32s(crashedTwice ?? new Uint32Array(0));
    else if (reader.field === 9) hasShortLeases = reader.bool();
    else if (reader.field === 10) isEndAwaited = reader.bool();
    else reader.skip();
  }
  return {
    messages,
    packed,
    pacing,
    lastAttempts,
    discardsStacks,
    requiresClaims,
    suspects,
    crashedTwice,
    hasShortLeases,
    isEndAwaited,
  };
}

function decodeReceivedMessage(reader: WireReader): HotReceivedMessage {
  const outer = reader.enter();
  const message = newReceivedMessage();
  let attributes: HotAttribute[] | undefined;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        message.messageId = reader.text();
        break;
      case 2:
        message.receiptHandle = reader.text();
        break;
      case 3:
        message.body = reader.textAsData();
        break;
      case 4:
        message.body = reader.data();
        break;
      case 5:
        attributes ??= [];
        attributes.push(decodeAttribute(reader));
        break;
      case 6:
        message.traceHeader = reader.text();
        break;
      case 7:
        message.sender = reader.text();
        break;
      case 8:
        message.sentAtMs = reader.uint53();
        break;
      case 9:
        message.firstReceivedAtMs = reader.uint53();
        break;
      case 10:
        message.receiveCount = reader.uint32();
        break;
      case 11:
        message.fencingToken = reader.uint53();
        break;
      case 12:
        message.leaseRemainingMs = reader.uint32();
        break;
      default:
        decodeOptionalField(reader, message);
    }
  }
  reader.leave(outer);
  if (attributes !== undefined) message.attributes = attributes;
  return message;
}

/** Reads a field that most messages lack, or skips an unknown one. */
function decodeOptionalField(
  reader: WireReader,
  message: ReturnType<typeof newReceivedMessage>,
): void {
  switch (reader.field) {
    case 13:
      message.deadLetterSource = reader.text();
      break;
    case 14:
      message.groupId = reader.text();
      break;
    case 15:
      message.sequenceNumber = reader.text();
      break;
    case 16:
      message.deduplicationId = reader.text();
      break;
    case 17:
      message.lastFailure = reader.text();
      break;
    case 18:
      message.keepsResult = reader.bool();
      break;
    case 19:
      message.batchCap = reader.uint32();
      break;
    case 20:
      message.isResultOptional = reader.bool();
      break;
    case 21:
      message.children = decodeChildCounts(reader);
      break;
    case 22:
      message.hasParent = reader.bool();
      break;
    default:
      reader.skip();
  }
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

function newReceivedMessage(): Mutable<HotReceivedMessage> {
  return {
    messageId: "",
    receiptHandle: "",
    body: EMPTY,
    attributes: NO_ATTRIBUTES,
    traceHeader: undefined,
    sender: "",
    sentAtMs: 0,
    firstReceivedAtMs: 0,
    receiveCount: 0,
    fencingToken: 0,
    leaseRemainingMs: 0,
    deadLetterSource: undefined,
    groupId: undefined,
    sequenceNumber: undefined,
    deduplicationId: undefined,
    lastFailure: undefined,
    keepsResult: undefined,
    batchCap: undefined,
    isResultOptional: undefined,
  };
}

const EMPTY: Uint8Array = new Uint8Array(0);

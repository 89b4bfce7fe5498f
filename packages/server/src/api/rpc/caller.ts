/** The caller of a native call, and the checks of names, request ids and ranges that all methods share. */
import type { Range } from "@kqueuey/contract";
import {
  describeOutOfRange,
  KQueueyError,
  parseQueueName,
  parseTopicName,
  QUEUE_NAME_LENGTH_MAX,
  REQUEST_ID_BYTES,
} from "@kqueuey/contract";
import type { CallContext } from "../../broker/broker.ts";
import type { CallSignal } from "../../broker/call-signal.ts";

/** The caller of one call. The transport creates one per call. */
export interface Caller {
  readonly principal: string;
  readonly currentPrincipal?: CallContext["currentPrincipal"];
  /** The caller's remote address, if known. */
  readonly from?: string | undefined;
  /** Whether the call arrived over TLS, if known. */
  readonly isEncrypted?: boolean | undefined;
  readonly signal: CallSignal;
}

/** Throws INVALID_QUEUE_NAME unless `queue` is a valid queue name. */
export function checkQueueName(queue: string): void {
  // Fast path for the common case. Only other names go through the parser.
  if (queue.length <= QUEUE_NAME_LENGTH_MAX && /^[A-Za-z0-9_-]+$/.test(queue)) return;
  const parsed = parseQueueName(queue);
  if (!parsed.ok) throw new KQueueyError("INVALID_QUEUE_NAME", parsed.reason);
}

/** Validates the queue name and the request id, and builds the call's context. */
export function contextFor(caller: Caller, queue: string, requestId: string): CallContext {
  checkQueueName(queue);
  return withRequestId(caller, requestId);
}

/** Throws INVALID_ARGUMENT unless `topic` is a valid topic name. */
export function checkTopicName(topic: string): void {
  const parsed = parseTopicName(topic);
  if (!parsed.ok) throw new KQueueyError("INVALID_ARGUMENT", parsed.reason);
}

/** Like `contextFor`, for a call about a topic. */
export function topicContextFor(caller: Caller, topic: string, requestId: string): CallContext {
  checkTopicName(topic);
  return withRequestId(caller, requestId);
}

function withRequestId(caller: Caller, requestId: string): CallContext {
  const { principal, currentPrincipal, from, isEncrypted, signal } = caller;
  if (requestId === "") return { principal, currentPrincipal, from, isEncrypted, signal };
  // The UTF-8 length is at most three times the UTF-16 length, so short ids need no counting.
  if (requestId.length * 3 > REQUEST_ID_BYTES.max && utf8Length(requestId) > REQUEST_ID_BYTES.max) {
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      `request_id has ${utf8Length(requestId)} bytes; it must have ${REQUEST_ID_BYTES.min} to ${REQUEST_ID_BYTES.max}`,
    );
  }
  return { principal, currentPrincipal, from, isEncrypted, signal, requestId };
}

function utf8Length(text: string): number {
  let bytes = 0;
  for (const character of text) {
    const code = character.codePointAt(0) ?? 0;
    bytes += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x1_0000 ? 3 : 4;
  }
  return bytes;
}

/** Throws INVALID_ARGUMENT unless `value` is in `range`. */
export function checkRange(name: string, value: number, range: Range): void {
  const problem = describeOutOfRange(name, value, range);
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
}

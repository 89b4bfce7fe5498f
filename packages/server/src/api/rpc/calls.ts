/**
 * Transport-independent implementation of the native API's calls: each validates its input against the limits and then
 * calls the broker. An error in the call as a whole is thrown. An error in one batch entry becomes that entry's result,
 * and the other entries proceed. Send, receive and tombstone requests have the shape of the contract's hand-written
 * codecs, which the broker also uses, so the hot path copies nothing.
 */

import type {
  ExtendRequest,
  HotReceiveRequest,
  HotSendRequest,
  HotTombstoneRequest,
  Limits,
  Range,
  ReleaseRequest,
} from "@kqueuey/contract";
import {
  BASIC_SCALARS,
  describeOutOfRange,
  excludedBy,
  failWholeBatch,
  isBatchKey,
  isFifoQueueName,
  JOB_LIMITS,
  KQueueyError,
  PARTITIONS_ATTRIBUTE,
  parseQueueName,
  parseTopicName,
  protoNameOf,
  QUEUE_NAME_LENGTH_MAX,
  RECEIPT_PART_BYTES,
  RELAXED_LIMITS,
  REQUEST_ID_BYTES,
  withScopeAdvice,
} from "@kqueuey/contract";
import type {
  Broker,
  CallContext,
  Delivery,
  LeaseExtension,
  NewMessage,
  PackedBodies,
  PackedSent,
  QueueAttributeChanges,
  QueueDescription,
  ReceiptResult,
  ReceiveOptions,
  SendResult,
} from "../../broker/broker.ts";
import { unpackBodies } from "../../broker/broker.ts";
import type { CallSignal } from "../../broker/call-signal.ts";
import { validateId, validateMessage, withOptionalKey } from "./message-validation.ts";
import { isValidMetadata } from "./metadata-validation.ts";
import { checkTags } from "./tag-validation.ts";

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

const LIMITS: Limits = RELAXED_LIMITS;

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

function checkBatchCount(count: number): void {
  if (count === 0) {
    throw new KQueueyError(
      "BATCH_EMPTY",
      `the batch is empty; it must have ${LIMITS.batchEntries.min} to ${LIMITS.batchEntries.max} entries`,
    );
  }
  if (count > LIMITS.batchEntries.max) {
    throw new KQueueyError(
      "BATCH_TOO_LARGE",
      `the batch has ${count} entries; at most ${LIMITS.batchEntries.max} are allowed. Split it into smaller batches`,
      { details: { entries: count, entriesMax: LIMITS.batchEntries.max } },
    );
  }
}

/** The total size of the messages' bodies and attributes. */
function totalBytes(messages: readonly NewMessage[]): number {
  let bytes = 0;
  for (const message of messages) {
    bytes += message.body.length;
    for (const { name, type, value } of message.attributes) {
      bytes += name.length + type.length + value.length;
    }
  }
  return bytes;
}

/** Sends a batch of messages and returns one result per message, in order. */
export async function send(
  broker: Broker,
  caller: Caller,
  request: Pick<HotSendRequest, "queue" | "messages" | "requestId">,
): Promise<readonly SendResult[]> {
  const { queue, messages } = request;
  const context = contextFor(caller, queue, request.requestId);
  return storeValidMessages(queue, request.requestId, messages, (valid) =>
    broker.send(context, queue, valid),
  );
}

/** Publishes a batch of messages. The request was decoded as a send, so its `queue` is the name of the topic. */
export async function publish(
  broker: Broker,
  caller: Caller,
  { queue: topic, messages, packed, requestId }: HotSendRequest,
): Promise<readonly SendResult[]> {
  const context = topicContextFor(caller, topic, requestId);
  if (packed !== undefined) checkBatchCount(packed.lengths.length);
  const all = packed === undefined ? messages : unpackBodies(packed);
  return storeValidMessages(topic, requestId, all, (valid) =>
    broker.publish(context, topic, valid),
  );
}

/** Validates a batch for the queue or topic `name`, and passes its valid messages to `store`. */
function storeValidMessages(
  name: string,
  requestId: string,
  messages: readonly NewMessage[],
  store: (valid: readonly NewMessage[]) => Promise<readonly SendResult[]>,
): Promise<readonly SendResult[]> {
  checkBatchCount(messages.length);
  const bytes = totalBytes(messages);
  if (bytes > LIMITS.batchBytes.max) {
    throw new KQueueyError(
      "BATCH_TOO_LARGE",
      `the messages total ${bytes} bytes; at most ${LIMITS.batchBytes.max} are allowed. Split them into smaller batches`,
      { details: { bytes, bytesMax: LIMITS.batchBytes.max } },
    );
  }
  if (isBatchKey(requestId)) {
    const errors = messages.map((message) => validateMessage(message, LIMITS));
    if (errors.some(Boolean)) return Promise.resolve(failWholeBatch(errors));
  }
  return executeValidEntries(
    messages,
    (message) => validateMessage(message, LIMITS),
    (valid) => store(isFifoQueueName(name) ? valid.map(withOptionalKey) : valid),
  );
}

/**
 * Sends a packed batch, whose bodies share one buffer. If a message is invalid or the batch may be too large, it falls
 * back to `send`, which reports the error.
 */
export async function sendPacked(
  broker: Broker,
  caller: Caller,
  request: { readonly queue: string; readonly packed: PackedBodies; readonly requestId: string },
): Promise<PackedSent | readonly SendResult[]> {
  const { queue, packed, requestId } = request;
  const { bytes, lengths, metadata } = packed;
  if (
    lengths.includes(0) ||
    bytes.length + (metadata?.bytes.length ?? 0) > LIMITS.batchBytes.max ||
    (metadata !== undefined && !isValidMetadata(metadata, LIMITS))
  ) {
    return send(broker, caller, { queue, messages: unpackBodies(packed), requestId });
  }
  const context = contextFor(caller, queue, requestId);
  checkBatchCount(packed.lengths.length);
  return broker.sendPacked(context, queue, packed);
}

/** Leases messages. The caller must report to the `Delivery` whether the response was written. */
export function receive(
  broker: Broker,
  caller: Caller,
  request: HotReceiveRequest,
  responseBytesMax?: number,
): Promise<Delivery> {
  const { queue, visibilityTimeoutMs, waitMs, attemptId } = request;
  const context = contextFor(caller, queue, request.requestId);
  const problem = validateId("attempt_id", attemptId);
  if (problem !== undefined) throw problem;
  const maxMessages = request.maxMessages === 0 ? 1 : request.maxMessages;
  const maxBytes = request.maxBytes ?? LIMITS.receiveBytes.max;
  checkRange("max_messages", maxMessages, LIMITS.receiveMessages);
  checkRange("max_bytes", maxBytes, LIMITS.receiveBytes);
  if (visibilityTimeoutMs !== undefined) {
    checkRange("visibility_timeout_ms", visibilityTimeoutMs, LIMITS.visibilityTimeoutMs);
  }
  if (waitMs !== undefined) checkRange("wait_ms", waitMs, LIMITS.receiveWaitMs);
  const options: ReceiveOptions = {
    maxMessages,
    maxBytes,
    ...(responseBytesMax === undefined ? {} : { responseBytesMax }),
    ...(visibilityTimeoutMs === undefined ? {} : { visibilityTimeoutMs }),
    ...(waitMs === undefined ? {} : { waitMs }),
    ...(attemptId === undefined ? {} : { attemptId }),
    ...(request.worker ? { worker: request.worker } : {}),
  };
  const isFirstReceive = request.firstAttempt === true;
  return broker.receive({ isFirstReceive, ...context }, queue, options);
}

/** Deletes received messages and returns one result per receipt handle, in order. */
export async function tombstone(
  broker: Broker,
  caller: Caller,
  request: HotTombstoneRequest,
): Promise<readonly ReceiptResult[]> {
  const { queue, receiptHandles, runs } = request;
  const context = contextFor(caller, queue, request.requestId);
  if (runs.length === 0) {
    checkBatchCount(receiptHandles.length);
    return broker.tombstone(context, queue, receiptHandles);
  }
  let count = 0;
  for (const { parts } of runs) count += parts.length / RECEIPT_PART_BYTES;
  checkBatchCount(count);
  return broker.tombstoneRuns(context, queue, runs);
}

/** Changes lease deadlines and returns one result per entry, in order. */
export async function extend(
  broker: Broker,
  caller: Caller,
  request: ExtendRequest,
): Promise<readonly ReceiptResult[]> {
  const { queue } = request;
  const context = contextFor(caller, queue, request.requestId);
  checkBatchCount(request.entries.length);
  const entries = request.entries.map(
    ({ receiptHandle, visibilityTimeoutMs, progress, keepDeadline }) => ({
      receiptHandle,
      visibilityTimeoutMs: visibilityTimeoutMs ?? Number.NaN,
      ...(keepDeadline && { keepsDeadline: keepDeadline }),
      ...(progress !== undefined && { progress }),
    }),
  );
  return executeValidEntries(entries, validateExtension, (valid) =>
    broker.extend(context, queue, valid),
  );
}

function validateExtension({
  visibilityTimeoutMs,
  keepsDeadline,
}: LeaseExtension): KQueueyError | undefined {
  const isMissing = Number.isNaN(visibilityTimeoutMs);
  if (keepsDeadline) {
    const text = "keep_deadline and visibility_timeout_ms are alternatives: set only one";
    return isMissing ? undefined : new KQueueyError("INVALID_ARGUMENT", text);
  }
  return isMissing
    ? new KQueueyError("INVALID_ARGUMENT", "visibility_timeout_ms is missing")
    : outOfRange("visibility_timeout_ms", visibilityTimeoutMs, LIMITS.visibilityTimeoutMs);
}

/** Releases leases and returns one result per entry, in order. */
export async function release(
  broker: Broker,
  caller: Caller,
  request: ReleaseRequest,
): Promise<readonly ReceiptResult[]> {
  const { queue } = request;
  const context = contextFor(caller, queue, request.requestId);
  checkBatchCount(request.entries.length);
  const entries = request.entries.map((entry) => ({
    receiptHandle: entry.receiptHandle,
    delayMs: entry.delayMs,
    ...(entry.failure !== "" && { failure: entry.failure }),
    ...(entry.stack !== "" && { stack: entry.stack }),
    ...(entry.final && { isFinal: true }),
    ...(entry.postpone && { isPostponed: true }),
    ...(entry.useRetryPolicy && { useRetryPolicy: true }),
    ...(entry.holdGroupMs > 0 && { holdGroupMs: entry.holdGroupMs }),
  }));
  return executeValidEntries(
    entries,
    ({ delayMs, holdGroupMs = 0 }) =>
      outOfRange("delay_ms", delayMs, JOB_LIMITS.retryDelayMs) ??
      outOfRange("hold_group_ms", holdGroupMs, JOB_LIMITS.holdGroupMs),
    (valid) => broker.release(context, queue, valid, { notBegun: request.notBegun }),
  );
}

function outOfRange(name: string, value: number, range: Range): KQueueyError | undefined {
  const problem = describeOutOfRange(name, value, range);
  return problem === undefined ? undefined : new KQueueyError("INVALID_ARGUMENT", problem);
}

/**
 * Calls `execute` with the valid entries, then merges the errors of the invalid entries into the results at their
 * original positions. If all entries are valid, which is the common case, the list is passed on without a copy.
 */
async function executeValidEntries<E, R>(
  entries: readonly E[],
  validate: (entry: E) => KQueueyError | undefined,
  execute: (valid: readonly E[]) => Promise<readonly R[]>,
): Promise<readonly (R | { readonly ok: false; readonly error: KQueueyError })[]> {
  let errors: Map<number, KQueueyError> | undefined;
  for (let index = 0; index < entries.length; index++) {
    const entry = entries[index];
    const error = entry === undefined ? undefined : validate(entry);
    if (error === undefined) continue;
    errors ??= new Map();
    errors.set(index, error);
  }
  if (errors === undefined) return execute(entries);
  const failed = errors;
  const valid = entries.filter((_, index) => !failed.has(index));
  const responses = valid.length === 0 ? [] : await execute(valid);
  const results: (R | { readonly ok: false; readonly error: KQueueyError })[] = [];
  let next = 0;
  for (let index = 0; index < entries.length; index++) {
    const error = failed.get(index);
    if (error !== undefined) {
      results.push({ ok: false, error });
      continue;
    }
    const response = responses[next++];
    if (response !== undefined) results.push(response);
  }
  return results;
}

/** A page of queue names. */
export interface QueuePage {
  readonly queues: readonly string[];
  /** The cursor for the next page, or undefined on the last page. */
  readonly nextAfter: string | undefined;
}

/**
 * Lists the queue names after `after`. It fetches one name beyond the limit to find out whether there is a next page.
 */
export async function listQueues(
  broker: Broker,
  caller: Caller,
  request: { readonly prefix: string; readonly after: string; readonly limit: number },
): Promise<QueuePage> {
  const { prefix, after } = request;
  const limit = request.limit === 0 ? LIMITS.listLimit.max : request.limit;
  checkRange("limit", limit, LIMITS.listLimit);
  // A prefix may end in the middle of ".dead" or ".fifo".
  if (prefix !== "") checkQueueName(prefix.replace(/(?<=.)\.(?:d|de|dea|f|fi|fif)?$/, ""));
  if (after !== "") checkQueueName(after);
  const names = await broker.listQueues(caller, { prefix, after, limit: limit + 1 });
  const queues = names.slice(0, limit);
  return { queues, nextAfter: names.length > limit ? queues.at(-1) : undefined };
}

/** Creates a queue. */
export function createQueue(
  broker: Broker,
  caller: Caller,
  request: {
    readonly queue: string;
    readonly attributes: QueueAttributeChanges;
    readonly tags: Readonly<Record<string, string>>;
    readonly requestId: string;
  },
): Promise<{ readonly created: boolean }> {
  const context = contextFor(caller, request.queue, request.requestId);
  const { attributes, tags } = request;
  checkAttributes(request.queue, attributes);
  checkTags(tags);
  return broker
    .createQueue(context, request.queue, { attributes, extra: {}, tags })
    .catch(adviseOnScope(request.queue));
}

/** Changes attributes of a queue. */
export async function setQueueAttributes(
  broker: Broker,
  caller: Caller,
  request: {
    readonly queue: string;
    readonly attributes: QueueAttributeChanges;
    readonly requestId: string;
  },
): Promise<void> {
  const context = contextFor(caller, request.queue, request.requestId);
  checkAttributes(request.queue, request.attributes);
  if (request.attributes.fifo !== undefined && !isFifoQueueName(request.queue)) {
    const text = "fifo applies only to queues whose names end in .fifo: omit it";
    throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "fifo" } });
  }
  await broker
    .setQueueAttributes(context, request.queue, { attributes: request.attributes, extra: {} })
    .catch(adviseOnScope(request.queue));
}

function adviseOnScope(queue: string): (error: unknown) => never {
  return (error) => {
    const advice = 'set attributes.fifo.deduplication_scope to "messageGroup" in the same call';
    throw withScopeAdvice(error, queue, advice);
  };
}

/** Starts a task that moves a queue's messages to another queue. */
export function startMoveTask(
  broker: Broker,
  caller: Caller,
  request: {
    readonly queue: string;
    readonly destination?: string | undefined;
    readonly source?: string | undefined;
    readonly messagesPerSecond?: number | undefined;
    readonly requestId: string;
  },
): Promise<{ readonly taskId: string }> {
  const { queue, source, destination, messagesPerSecond } = request;
  const context = contextFor(caller, queue, request.requestId);
  if (source !== undefined) checkQueueName(source);
  if (destination !== undefined) checkQueueName(destination);
  if (destination === queue) {
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      "destination must be different from the source queue",
    );
  }
  const problem = destination === undefined ? undefined : describeTypeMismatch(queue, destination);
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
  if (messagesPerSecond !== undefined) {
    checkRange("messages_per_second", messagesPerSecond, LIMITS.moveMessagesPerSecond);
  }
  return broker.startMoveTask(context, queue, {
    ...(destination === undefined ? {} : { destination }),
    ...(messagesPerSecond === undefined ? {} : { messagesPerSecond }),
    ...(source === undefined ? {} : { source }),
  });
}

/** Describes a queue. */
export function describeQueue(
  broker: Broker,
  caller: Caller,
  { queue, omitCounts }: { readonly queue: string; readonly omitCounts: boolean },
): Promise<QueueDescription> {
  return broker.describeQueue(contextFor(caller, queue, ""), queue, { omitCounts });
}

function checkFairness(queue: string, { fairness, fifo }: QueueAttributeChanges): void {
  if (fairness === undefined) return;
  const { inFlightMin, inFlightPercent } = fairness;
  const kind = { isFifo: fifo !== undefined || isFifoQueueName(queue), isPartitioned: false };
  const problem =
    describeOutOfRange("fairness.in_flight_min", inFlightMin, LIMITS.fairInFlightMin) ??
    describeOutOfRange("fairness.in_flight_percent", inFlightPercent, LIMITS.fairPercent) ??
    (excludedBy("fairness", kind) === undefined
      ? undefined
      : "fairness applies only to standard queues: omit either fifo or fairness");
  if (problem !== undefined) {
    throw new KQueueyError("INVALID_ATTRIBUTE", problem, { details: { attribute: "fairness" } });
  }
}

/** Returns an error text if exactly one of `queue` and `target` is a FIFO queue, and undefined otherwise. */
function describeTypeMismatch(queue: string, target: string, advice = ""): string | undefined {
  if (isFifoQueueName(queue) === isFifoQueueName(target)) return undefined;
  return `cannot move messages from ${queue} to ${target}: both must be FIFO queues or both must be standard queues${advice}`;
}

function checkAttributes(queue: string, attributes: QueueAttributeChanges): void {
  for (const { name: key, range } of [...BASIC_SCALARS, PARTITIONS_ATTRIBUTE]) {
    const name = protoNameOf(key);
    const value = attributes[key];
    const problem = value === undefined ? undefined : describeOutOfRange(name, value, range);
    if (problem !== undefined) {
      throw new KQueueyError("INVALID_ATTRIBUTE", problem, { details: { attribute: name } });
    }
  }
  checkFairness(queue, attributes);
  const { deadLetter } = attributes;
  if (deadLetter === undefined) return;
  const parsed = parseQueueName(deadLetter.queue);
  const advice = "; or set attempts instead, and the cluster creates the dead-letter queue";
  const problem = parsed.ok
    ? (describeTypeMismatch(queue, deadLetter.queue, advice) ??
      describeOutOfRange(
        "dead_letter.maximum_receives",
        deadLetter.maximumReceives,
        LIMITS.maximumReceives,
      ))
    : `dead_letter.queue: ${parsed.reason}`;
  if (problem !== undefined) {
    throw new KQueueyError("INVALID_ATTRIBUTE", problem, { details: { attribute: "dead_letter" } });
  }
}

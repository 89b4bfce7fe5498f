/** Validates the messages that users send and converts them to the form that the codec encodes. */

import { Buffer, isUtf8 } from "node:buffer";
import {
  type HotAttributeInput,
  type HotJobOptions,
  isBinaryType,
  isRecord,
  KQueueyError,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type {
  AttributeValue,
  BodyMessage,
  DataMessage,
  FanInOptions,
  GivenOptions,
  JobOptions,
  MessageOptions,
  NewMessage,
} from "../api/new-message.ts";
import type { Timers } from "../api/transport.ts";
import { isBytes } from "../async/is-bytes.ts";
import { isPromiseLike } from "../async/promise-like.ts";
import {
  checkedLater,
  checkValues,
  integerInRange,
  invalidValue,
  isId,
  isTraceHeader,
  isWellFormed,
  normalise,
  type RulesOf,
  rejectMisplacedOptions,
  roundUp,
} from "../validation/arguments.ts";
import { InvalidMessage } from "../validation/data-schema.ts";
import { jsonOf } from "../validation/lossless-json.ts";
import {
  rejectOpaqueObject,
  rejectUnknownOptions,
  rejectUnstoredProperties,
} from "../validation/unknown-options.ts";
import { epochMsOf, isTime, wallMsOf } from "./due-time.ts";
import {
  type Destination,
  FAN_IN_OPTIONS,
  hasFanInOptions,
  withFanInOptions,
} from "./fan-in-options.ts";
import { forwardedMessage, isReceived } from "./forwarded-message.ts";
import { JOB_OPTIONS, jobOptionsOf } from "./job-options.ts";

/** A message ready for encoding, with its size as the size limits count it. */
export interface OutgoingMessage {
  readonly body: Uint8Array | string;
  readonly delayMs: number | undefined;
  readonly attributes: readonly HotAttributeInput[] | undefined;
  readonly traceHeader: string | undefined;
  readonly groupId?: string | undefined;
  readonly deduplicationId?: string | undefined;
  readonly job?: HotJobOptions | undefined;
  readonly bodyBytes: number;
  readonly bytes: number;
}

const MESSAGE_BYTES_MAX = RELAXED_LIMITS.maximumMessageBytes.max;

/** The properties of a queue or topic that affect message validation. */
export interface QueueTraits extends Destination {
  readonly name: string;
  /** The clock against which `at` is measured. */
  readonly timers: Timers;
}

const OPTIONS: RulesOf<Omit<MessageOptions, keyof JobOptions | keyof FanInOptions>> = {
  delayMs: integerInRange(RELAXED_LIMITS.messageDelayMs),
  at: isTime,
  traceHeader: isTraceHeader,
  groupId: isId,
  key: isId,
  attributes: checkedLater,
};
const COMMON_OPTIONS = { ...OPTIONS, ...JOB_OPTIONS };
const ALL_OPTIONS = { ...COMMON_OPTIONS, ...FAN_IN_OPTIONS };
const MESSAGE: RulesOf<BodyMessage> = {
  data: checkedLater,
  body: checkedLater,
  ...ALL_OPTIONS,
};
const OPTION_NAMES = Object.keys(ALL_OPTIONS);
const TYPED_ATTRIBUTE = { type: checkedLater, value: checkedLater };

/** Validates and converts a message. Throws INVALID_MESSAGE, INVALID_ARGUMENT or MESSAGE_TOO_LARGE. */
export function toOutgoingMessage(
  input: NewMessage | InvalidMessage,
  queue: QueueTraits,
): OutgoingMessage {
  if (typeof input === "string" || isBytes(input)) {
    if (queue.isFifo) throw missingGroupError(queue);
    const bytes = checkSize(sizeOfBody(input));
    return {
      body: input,
      delayMs: undefined,
      attributes: undefined,
      traceHeader: undefined,
      bodyBytes: bytes,
      bytes,
    };
  }
  checkIsObject(input);
  if (input instanceof InvalidMessage) throw input.error;
  const content = isReceived(input) ? forwardedMessage(input) : input;
  const body = bodyOf(content);
  const options = hasOnlyContent(content) ? content : optionsOf(content);
  checkMessageOptions(options);
  const { traceHeader, groupId, key: deduplicationId } = options;
  const delayMs = delayOf(options, queue.timers);
  if (queue.isFifo) checkFifo({ groupId, delayMs }, queue);
  const attributes =
    options.attributes === undefined ? undefined : attributesOf(options.attributes);
  const bodyBytes = sizeOfBody(body);
  const bytes = checkSize(attributes?.reduce(addAttributeSize, bodyBytes) ?? bodyBytes);
  const message = { body, delayMs, attributes, traceHeader, bodyBytes, bytes };
  let job = jobOptionsOf(options, queue.isFifo);
  if (hasFanInOptions(options)) job = withFanInOptions(job, options, delayMs, queue);
  if (groupId === undefined && deduplicationId === undefined && job === undefined) return message;
  return { groupId, deduplicationId, job, ...message };
}

/** Recognises the most common messages several times as fast as a lookup of each property in the table of rules. */
function hasOnlyContent(message: GivenOptions): boolean {
  if (message.attributes === null || message.traceHeader === null) return false;
  for (const name in message) {
    if (name !== "body" && name !== "data" && name !== "attributes" && name !== "traceHeader")
      return false;
  }
  return true;
}

/** Returns the options of a message, with `null` and numbers as text converted. Throws for an unknown property. */
export function optionsOf(message: GivenOptions): GivenOptions {
  rejectUnstoredProperties("a message", message, MESSAGE);
  const rules = hasFanInOptions(message) ? ALL_OPTIONS : COMMON_OPTIONS;
  return isRecord(message) ? normalise(message, rules) : message;
}

/** Throws INVALID_ARGUMENT if an option of a message is invalid or contradicts another. */
export function checkMessageOptions(options: GivenOptions): void {
  const { delayMs, at, traceHeader, groupId, key } = options;
  // Most messages have at most a trace header, and need no pass over the table of rules.
  const hasIds = groupId !== undefined || key !== undefined;
  const isTraceValid = traceHeader === undefined || isTraceHeader(traceHeader) === undefined;
  if (delayMs === undefined && at === undefined && !hasIds && isTraceValid) return;
  checkValues({ delayMs: roundUp(delayMs), at, traceHeader, groupId, key }, OPTIONS);
  if (at !== undefined && delayMs !== undefined) {
    throw new KQueueyError("INVALID_ARGUMENT", "set either at or delayMs on a message, not both");
  }
}

/** Throws if `options`, which are not a message, have an option that belongs in the message. */
export function rejectMessageOptions(options: unknown): void {
  if (!isRecord(options)) return;
  rejectMisplacedOptions(
    options,
    OPTION_NAMES,
    "it in the message, such as { data: …, delayMs: 5000 }",
  );
}

/** Returns the delay that `delayMs` or `at` asks for. Throws INVALID_ARGUMENT if `at` is too far away. */
export function delayOf({ delayMs, at }: GivenOptions, timers: Timers): number | undefined {
  if (at === undefined) return delayMs === undefined ? undefined : roundUp(delayMs);
  const untilMs = Math.max(0, Math.ceil(epochMsOf(at) - wallMsOf(timers)));
  if (untilMs <= RELAXED_LIMITS.messageDelayMs.max) return untilMs;
  const text = `at is ${new Date(at).toISOString()}; it must be within 366 days from now`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

function bodyOf(message: BodyMessage | DataMessage<unknown>): string | Uint8Array {
  const { body, data } = message;
  if (body === undefined) {
    if (data !== undefined) return jsonOf(data);
    const text =
      "a message needs data (JSON) or a body (string or Uint8Array), such as { data: { id: 7 } }";
    throw new KQueueyError("INVALID_MESSAGE", text);
  }
  if (data !== undefined && data !== null) throw bodyAndDataError();
  if (typeof body === "string" || isBytes(body)) return body;
  const expected = "a string or a Uint8Array; use data to send JSON";
  throw invalidValue("a message's body", body, expected, "INVALID_MESSAGE");
}

/** Creates the error for a message that has both, of which only one could be stored. */
export function bodyAndDataError(): KQueueyError {
  const text = "a message has either data or a body: to store both, send { data: { body, data } }";
  return new KQueueyError("INVALID_MESSAGE", text);
}

/**
 * Throws unless the input is an object that can be a new message. JavaScript callers can pass values that the types
 * forbid.
 */
function checkIsObject(input: unknown): void {
  if (isRecord(input) && !isPromiseLike(input)) return;
  const expected = "a string, a Uint8Array or an object such as { data: { id: 7 } }";
  throw invalidValue("a message", input, expected, "INVALID_MESSAGE");
}

/**
 * Checks the rules of FIFO queues. The client does so because the server would reject the whole batch for one invalid
 * message.
 */
function checkFifo({ groupId, delayMs = 0 }: MessageOptions, queue: QueueTraits): void {
  if (groupId === undefined) throw missingGroupError(queue);
  if (delayMs === 0) return;
  const text = `a message to the FIFO ${queue.kind ?? "queue"} ${queue.name} cannot have its own delay, because it would hold up its whole group: set the queue's delayMs, or use a standard queue`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

function missingGroupError({ name, kind = "queue" }: QueueTraits): KQueueyError {
  const text =
    `a message to the FIFO ${kind} ${name} needs a groupId, such as { data: …, groupId: "customer-7" }: ` +
    "messages of one group are received in order";
  return new KQueueyError("INVALID_ARGUMENT", text);
}

function sizeOfBody(body: Uint8Array | string): number {
  const bytes = sizeOf(body);
  if (bytes === 0) throw new KQueueyError("INVALID_MESSAGE", "a message's body must not be empty");
  return bytes;
}

/** A valid name is ASCII, so its length is its size. */
function addAttributeSize(sum: number, { name, type, value }: HotAttributeInput): number {
  return sum + name.length + type.length + sizeOf(value);
}

function sizeOf(value: Uint8Array | string): number {
  if (typeof value !== "string") return value.length;
  const bytes = Buffer.byteLength(value);
  if (bytes === value.length || isWellFormed(value)) return bytes;
  const text =
    "a message's body or attribute has an unpaired surrogate, which UTF-8 cannot represent: use a Uint8Array for " +
    "binary data, or toWellFormed() for truncated text";
  throw new KQueueyError("INVALID_MESSAGE", text);
}

function checkSize(bytes: number): number {
  if (bytes <= MESSAGE_BYTES_MAX) return bytes;
  throw new KQueueyError(
    "MESSAGE_TOO_LARGE",
    `the message has ${bytes} bytes including its attributes; the limit is ${MESSAGE_BYTES_MAX}`,
  );
}

function attributesOf(record: Readonly<Record<string, AttributeValue>>): HotAttributeInput[] {
  if (!isRecord(record))
    throw invalidValue("attributes", record, 'an object, such as { kind: "new" }');
  rejectOpaqueObject("attributes", record, "INVALID_MESSAGE");
  return Object.keys(record).map((name) => {
    const value = record[name];
    if (typeof value === "string") return { name, type: "String", value };
    if (isBytes(value)) return { name, type: "Binary", value };
    if (
      isRecord(value) &&
      typeof value.type === "string" &&
      (typeof value.value === "string" || isBytes(value.value))
    ) {
      rejectUnknownOptions(`attributes.${name}`, value, TYPED_ATTRIBUTE, "INVALID_MESSAGE");
      if (typeof value.value === "string" || isBinaryType(value.type) || isUtf8(value.value))
        return { name, type: value.type, value: value.value };
      const text = `attributes.${name} has a text type, but its bytes are not UTF-8: use the type Binary`;
      throw new KQueueyError("INVALID_MESSAGE", text);
    }
    const expected = 'a string, a Uint8Array or an object such as { type: "Number", value: "7" }';
    throw invalidValue(`attributes.${name}`, value, expected, "INVALID_MESSAGE");
  });
}

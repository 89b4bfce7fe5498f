/**
 * Validates arguments before anything is sent. JavaScript callers can pass values that the types forbid, and any caller
 * can pass a number that is out of range. Each error names the argument, shows its value and says what is expected.
 */

import {
  type ErrorCode,
  isRecord,
  isTextId,
  JOB_LIMITS,
  KQueueyError,
  parseQueueName,
  parseTopicName,
  RELAXED_LIMITS,
  TEXT_ID_FORM,
} from "@kqueuey/contract";
import type { CallOptions, ExtendOptions, ReleaseOptions } from "../api/types.ts";
import { isBytes } from "../async/is-bytes.ts";
import { isPromiseLike } from "../async/promise-like.ts";
import { rejectUnknownOptions, rejectUnstoredProperties } from "./unknown-options.ts";

/** Returns undefined if `value` is valid, and otherwise a description of what is expected. */
export type Rule = (value: unknown) => string | undefined;
/** Rules by option name. An omitted or undefined option is valid. */
export type Rules = Readonly<Record<string, Rule>>;
/**
 * The rules for all options of a type. The type forces a rule for every option, so any option without a rule is
 * unknown.
 */
export type RulesOf<Options> = { readonly [Name in keyof Required<Options>]: Rule };
/** The rule for an option that is validated where it is used. */
export const checkedLater: Rule = () => undefined;

/** The calls with options of their own whose only required argument can come from `Array.prototype.map`. */
const MAPPED_CALLS = new Set(["queue", "createQueue", "sendBatch"]);
/** The calls whose options are where other job libraries expect the job's data. */
const SENDING_CALLS = new Set(["send", "publish", "call"]);
const SHOWN_LENGTH_MAX = 60;
const TRACE_HEADER_LENGTH_MAX = 1_024;
const UNPAIRED_SURROGATE = /\p{Surrogate}/u;

/** Formats a value briefly for an error message. */
export function describeValue(value: unknown): string {
  if (typeof value === "string") {
    const isLong = value.length > SHOWN_LENGTH_MAX;
    return JSON.stringify(isLong ? `${value.slice(0, SHOWN_LENGTH_MAX)}…` : value);
  }
  if (Array.isArray(value)) return "an array";
  if (isPromiseLike(value)) return "a promise (await it)";
  if (typeof value === "function") return "a function";
  if (typeof value === "symbol") return "a symbol";
  if (typeof value !== "object" || value === null) return String(value);
  return "an object";
}

/** Creates the error "NAME is VALUE; it must be EXPECTED". */
export function invalidValue(
  name: string,
  value: unknown,
  expected: string,
  code: ErrorCode = "INVALID_ARGUMENT",
): KQueueyError {
  return new KQueueyError(code, `${name} is ${describeValue(value)}; it must be ${expected}`);
}

/**
 * Throws if a value breaks its rule, or if `required` is set and a value is missing. `prefix` is prepended to option
 * names in errors.
 */
export function checkValues(
  values: Readonly<Record<string, unknown>>,
  rules: Rules,
  options: {
    readonly prefix?: string;
    readonly code?: ErrorCode;
    readonly required?: boolean;
  } = {},
): void {
  const { prefix = "", code, required = false } = options;
  for (const name in rules) {
    const value = values[name];
    const expected = value === undefined && !required ? undefined : rules[name]?.(value);
    if (expected !== undefined) throw invalidValue(`${prefix}${name}`, value, expected, code);
  }
}

/** Throws unless `options` is an object whose properties all have and satisfy a rule. Returns the options to use. */
export function checkOptions<Options extends object>(
  call: string,
  options: Options,
  rules: Rules,
): Partial<Options> {
  const isSending = SENDING_CALLS.has(call);
  if (isSending && typeof options === "number") {
    const text = `the number in the second argument of ${call} would not be stored: to store a value, put it into the message's data, as in { data: 7 }`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  // `names.map(client.deleteQueue.bind(client))` passes an index in place of the options.
  if (typeof options === "number" && (rules === CALL_RULES || MAPPED_CALLS.has(call))) return {};
  if (!isRecord(options)) {
    throw invalidValue(`the last argument of ${call}`, options, "an options object, or omitted");
  }
  if (isSending) rejectUnstoredProperties(`the second argument of ${call}`, options, rules);
  else rejectUnknownOptions(call, options, rules);
  const normalised = normalise(options, rules);
  checkValues(normalised, rules);
  return normalised;
}

/**
 * Converts the values that JavaScript programs commonly pass: `null` for an omitted
 * value, and a numeric string, as from an environment variable. It also rounds up a duration that must be a whole
 * number. Returns `values` itself if nothing needs converting.
 */
export function normalise<Values extends Readonly<Record<string, unknown>>>(
  values: Values,
  rules: Rules,
): Values {
  let changes: Record<string, unknown> | undefined;
  for (const name in rules) {
    const value = values[name];
    if (value === undefined) continue;
    const rule = rules[name];
    const number = isNumericString(value) ? Number(value) : value;
    const converted =
      name.endsWith("Ms") && rule?.(number) !== undefined ? roundUp(number) : number;
    const needsNumber =
      converted !== value && rule?.(value) !== undefined && rule(converted) === undefined;
    if (value !== null && !needsNumber) continue;
    // Read every known name, because spreading skips inherited properties.
    changes ??= Object.fromEntries(Object.keys(rules).map((known) => [known, values[known]]));
    changes[name] = value === null ? undefined : converted;
  }
  return changes === undefined ? values : { ...values, ...changes };
}

/** Rounds up a fractional duration, as from jitter. Any other value stays as it is. */
export function roundUp<Value>(ms: Value): Value | number {
  return typeof ms === "number" && ms > 0 ? Math.ceil(ms) : ms;
}

function isNumericString(value: unknown): value is string {
  return typeof value === "string" && value.trim() !== "" && !Number.isNaN(Number(value));
}

/**
 * Throws if `options` has an option that belongs in another argument, such as `delayMs` in the call options of `send`.
 * Its advice is more specific than that for an unknown option.
 */
export function rejectMisplacedOptions(
  options: object,
  names: readonly string[],
  advice: string,
): void {
  const misplaced = names.find(
    (name) => name in options && Reflect.get(options, name) !== undefined,
  );
  if (misplaced === undefined) return;
  throw new KQueueyError("INVALID_ARGUMENT", `${misplaced} has no effect here: write ${advice}`);
}

/**
 * Accepts a number in a range. Fractions are allowed, because durations are often differences between clock readings.
 */
export function numberInRange(min: number, max: number): Rule {
  return (value) =>
    typeof value === "number" && value >= min && value <= max
      ? undefined
      : `a number from ${min} to ${max}`;
}

/** Accepts an integer in a range. */
export function integerInRange({ min, max }: { readonly min: number; readonly max: number }): Rule {
  return (value) =>
    Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max
      ? undefined
      : `a whole number from ${min} to ${max}`;
}

/** Accepts one of the given values. */
export function oneOf(...values: readonly (string | boolean)[]): Rule {
  const list = values.map((value) => JSON.stringify(value)).join(" or ");
  return (value) => (values.some((one) => one === value) ? undefined : list);
}

/** Accepts a string. */
export const isString: Rule = (value) => (typeof value === "string" ? undefined : "a string");
/** Accepts a function. */
export const isFunction: Rule = (value) => (typeof value === "function" ? undefined : "a function");

/** Accepts a message group id, a deduplication id or a receive attempt id. */
export const isId: Rule = (value) =>
  typeof value === "string" && isTextId(value) ? undefined : `a string of ${TEXT_ID_FORM}`;

/** Whether UTF-8 can represent a string, which it cannot if the string has half of a surrogate pair. */
export function isWellFormed(text: string): boolean {
  return !UNPAIRED_SURROGATE.test(text);
}

/** Accepts a trace header. */
export const isTraceHeader: Rule = (value) =>
  typeof value === "string" && value.length <= TRACE_HEADER_LENGTH_MAX && isWellFormed(value)
    ? undefined
    : `a well-formed string of at most ${TRACE_HEADER_LENGTH_MAX} characters`;

const isSignal: Rule = (value) =>
  value instanceof AbortSignal || (isRecord(value) && "aborted" in value && "reason" in value)
    ? undefined
    : "an AbortSignal, such as the signal of an AbortController";

const isTimeout: Rule = (value) =>
  typeof value === "number" && value > 0 ? undefined : "a number above 0";

/** The rules for the options that every call accepts. */
export const CALL_RULES: RulesOf<CallOptions> = {
  signal: isSignal,
  timeoutMs: isTimeout,
};

const { visibilityTimeoutMs, receiveWaitMs } = RELAXED_LIMITS;
/** Accepts a visibility timeout. */
export const isLease: Rule = numberInRange(visibilityTimeoutMs.min, visibilityTimeoutMs.max);
/** Accepts the wait time of a long poll. */
export const isWait: Rule = numberInRange(receiveWaitMs.min, receiveWaitMs.max);
/** The rules for the options of `release`. */
export const RELEASE_RULES: RulesOf<ReleaseOptions> = {
  ...CALL_RULES,
  delayMs: numberInRange(0, JOB_LIMITS.retryDelayMs.max),
  holdGroupMs: numberInRange(0, JOB_LIMITS.holdGroupMs.max),
  useRetryPolicy: oneOf(true, false),
  postpone: oneOf(true, false),
  error: checkedLater,
};
/** The rules for the options of `extend`. */
export const EXTEND_RULES: RulesOf<ExtendOptions> = { ...CALL_RULES, progress: checkedLater };

/**
 * Validates the argument of `sendBatch`. A string or byte array is iterable, but it is rejected because the caller must
 * have meant a single message.
 */
export function checkMessageCollection(messages: unknown, verb = "send"): void {
  const isIterable =
    isRecord(messages) && (Symbol.iterator in messages || Symbol.asyncIterator in messages);
  if (Array.isArray(messages) || (isIterable && !isBytes(messages))) return;
  const expected = `an array or iterable of messages; use ${verb} for a single message`;
  throw invalidValue(`the argument of ${verb}Batch`, messages, expected);
}

/** Validates and returns the new visibility timeout of `extend`. */
export function checkLease(given: unknown): number {
  const expected = isLease(isNumericString(given) ? Number(given) : given);
  if (expected !== undefined) throw invalidValue("visibilityTimeoutMs", given, expected);
  return Number(given);
}

/** Returns a message id after checking that it is a string. */
export function checkMessageId(messageId: unknown): string {
  if (typeof messageId === "string") return messageId;
  throw invalidValue("messageId", messageId, "a string: the id of a sent message");
}

/** Validates and returns a queue name. Throws INVALID_QUEUE_NAME. */
export function checkQueueName(name: unknown): string {
  if (typeof name !== "string") {
    throw invalidValue("the queue name", name, 'a string, such as "orders"', "INVALID_QUEUE_NAME");
  }
  const parsed = parseQueueName(name);
  if (parsed.ok) return parsed.value;
  throw new KQueueyError("INVALID_QUEUE_NAME", parsed.reason, { details: { queue: name } });
}

/** Validates and returns a topic name. Throws INVALID_ARGUMENT. */
export function checkTopicName(name: unknown): string {
  if (typeof name !== "string")
    throw invalidValue("the topic name", name, 'a string, such as "orders"');
  const parsed = parseTopicName(name);
  if (parsed.ok) return parsed.value;
  throw new KQueueyError("INVALID_ARGUMENT", parsed.reason, { details: { topic: name } });
}

/** Validates and returns a numeric option. Throws INVALID_ARGUMENT with the option's name. */
export function checkRange(name: string, value: unknown, min: number, max: number): number {
  const number = isNumericString(value) ? Number(value) : value;
  if (typeof number === "number" && number >= min && number <= max) return number;
  throw invalidValue(name, value, `${min} to ${max}`);
}

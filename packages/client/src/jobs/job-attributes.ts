/** Validates the job control attributes of a queue and converts them between the public types and protobuf. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type JobAttributes as AttributesMessage,
  isRecord,
  JOB_LIMITS,
  JobAttributesSchema,
  type Limit as LimitMessage,
  type LimitSchema,
} from "@kqueuey/contract";
import type {
  JobAttributeChanges,
  JobAttributes,
  Limit,
  Rate,
  RetryPolicy,
} from "../api/job-types.ts";
import {
  checkedLater,
  checkValues,
  integerInRange,
  invalidValue,
  isId,
  normalise,
  numberInRange,
  oneOf,
  type Rule,
  type Rules,
  type RulesOf,
} from "../validation/arguments.ts";
import { warnOnce } from "../validation/unknown-options.ts";

const CODE = "INVALID_ATTRIBUTE";
const RETRY_MAX_DEFAULT_MS = 3_600_000;

const isObjectLike =
  (example: string): Rule =>
  (value) =>
    isRecord(value) ? undefined : `an object, such as ${example}`;
const isLimit = isObjectLike("{ inFlight: 5, rate: { count: 10, perMs: 1000 } }");
const isRetryDelay = integerInRange({ min: 1, max: JOB_LIMITS.retryDelayMs.max });

/** The rules for the job attributes themselves. The properties of those that are objects are checked separately. */
export const JOB_ATTRIBUTES: RulesOf<JobAttributes> = {
  retry: isObjectLike("{ initialMs: 1000, maxMs: 3600000 }"),
  limit: isLimit,
  groupLimit: isLimit,
  groupOverrides: isObjectLike('{ "customer-7": { inFlight: 20 } }'),
  maxMessages: integerInRange(JOB_LIMITS.maxMessages),
  deadLetterExpired: oneOf(true, false),
  strictPriority: oneOf(true, false),
};
const RETRY: RulesOf<RetryPolicy> = {
  initialMs: isRetryDelay,
  maxMs: isRetryDelay,
  factor: numberInRange(JOB_LIMITS.retryFactor.min, JOB_LIMITS.retryFactor.max),
  jitterPercent: integerInRange(JOB_LIMITS.retryJitterPercent),
};
const LIMIT: RulesOf<Limit> = { inFlight: integerInRange(JOB_LIMITS.inFlight), rate: checkedLater };
const RATE: RulesOf<Rate> = {
  count: integerInRange(JOB_LIMITS.rateCount),
  perMs: integerInRange(JOB_LIMITS.ratePerMs),
  burst: integerInRange(JOB_LIMITS.rateBurst),
};

/** Returns the job attributes of `given`, with numeric strings converted. Throws INVALID_ATTRIBUTE. */
export function checkJobAttributes(
  given: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  const values = normalise(given, JOB_ATTRIBUTES);
  const checked: Record<string, unknown> = {};
  for (const [name, rule] of Object.entries(JOB_ATTRIBUTES)) {
    const value = values[name];
    const expected = value === undefined ? undefined : rule(value);
    if (given[name] === null) checked[name] = null;
    else if (expected === undefined) checked[name] = checkAttribute(name, value);
    else if (name === "maxMessages" && typeof value === "number")
      throw invalidValue(name, value, expected, CODE);
    else {
      // Releases before 0.5.0 ignored these names, so a value of another type is the program's own property.
      warnOnce(`the queue attribute ${name} is ignored`, () => `it must be ${expected}`);
      checked[name] = undefined;
    }
  }
  return checked;
}

function checkAttribute(name: string, value: unknown): unknown {
  if (!isRecord(value)) return value;
  if (name === "retry") return checkProperties(name, value, RETRY, "initialMs");
  if (name !== "groupOverrides") return checkLimit(name, value);
  const entries = Object.entries(value);
  const { max } = JOB_LIMITS.groupOverrides;
  if (entries.length > max) {
    throw invalidValue("the number of groupOverrides", entries.length, `at most ${max}`, CODE);
  }
  return Object.fromEntries(
    entries.map(([group, limit]) => {
      const expected = isId(group);
      if (expected !== undefined) throw invalidValue(`a group in ${name}`, group, expected, CODE);
      return [group, checkLimit(`${name}.${group}`, limit)];
    }),
  );
}

function checkLimit(name: string, given: unknown): object {
  const limit = checkProperties(name, given, LIMIT);
  if (limit["rate"] === undefined) return limit;
  return { ...limit, rate: checkProperties(`${name}.rate`, limit["rate"], RATE, "count") };
}

/** An unknown property is an error, because a misspelled limit would otherwise limit nothing. */
function checkProperties(
  name: string,
  given: unknown,
  rules: Rules,
  required?: string,
): Readonly<Record<string, unknown>> {
  const known = Object.keys(rules).join(", ");
  if (!isRecord(given)) throw invalidValue(name, given, `an object with ${known}`, CODE);
  const unknown = Object.keys(given).find((property) => !Object.hasOwn(rules, property));
  if (unknown !== undefined) {
    throw invalidValue(`a property of ${name}`, unknown, `one of ${known}`, CODE);
  }
  const value = normalise(given, rules);
  checkValues(value, rules, { prefix: `${name}.`, code: CODE });
  if (required === undefined || value[required] !== undefined) return value;
  throw invalidValue(`${name}.${required}`, undefined, "set", CODE);
}

/** Converts changed attributes to their protobuf message. Returns undefined if no job attribute is set. */
export function jobAttributesMessage(changes: JobAttributeChanges): AttributesMessage | undefined {
  const { retry, limit, groupLimit, groupOverrides } = changes;
  const { maxMessages, deadLetterExpired, strictPriority } = changes;
  const init = {
    ...(retry === undefined ? {} : { retry: retry === null ? {} : retryWithDefaults(retry) }),
    ...(limit === undefined ? {} : { limit: limitInit(limit) }),
    ...(groupLimit === undefined ? {} : { groupLimit: limitInit(groupLimit) }),
    ...(groupOverrides === undefined
      ? {}
      : { groupOverrides: { groups: mapValues(groupOverrides ?? {}, limitInit) } }),
    ...(maxMessages === undefined ? {} : { maxMessages: maxMessages ?? 0 }),
    ...(deadLetterExpired === undefined ? {} : { deadLetterExpired: deadLetterExpired ?? false }),
    ...(strictPriority === undefined ? {} : { strictPriority: strictPriority ?? false }),
  };
  return Object.keys(init).length === 0 ? undefined : create(JobAttributesSchema, init);
}

function retryWithDefaults(retry: RetryPolicy): Record<keyof RetryPolicy, number> {
  const { initialMs, factor = 2, jitterPercent = 20 } = retry;
  const maxMs = retry.maxMs ?? Math.max(initialMs, RETRY_MAX_DEFAULT_MS);
  return { initialMs, maxMs, factor, jitterPercent };
}

function limitInit(limit: Limit | null): MessageInitShape<typeof LimitSchema> {
  const { inFlight = 0, rate } = limit ?? {};
  if (rate === undefined) return { inFlight };
  return { inFlight, rate: { count: rate.count, perMs: rate.perMs ?? 0, burst: rate.burst ?? 0 } };
}

/** Converts a protobuf message to the public attributes. Features that are off are left out. */
export function jobAttributesOf(message: AttributesMessage | undefined): JobAttributes {
  if (message === undefined) return {};
  const { retry, limit, groupLimit, maxMessages = 0 } = message;
  const groups = message.groupOverrides?.groups ?? {};
  return {
    ...(retry === undefined || retry.initialMs === 0 ? {} : { retry: retryWithDefaults(retry) }),
    ...(limitsAnything(limit) ? { limit: limitOf(limit) } : {}),
    ...(limitsAnything(groupLimit) ? { groupLimit: limitOf(groupLimit) } : {}),
    ...(Object.keys(groups).length === 0 ? {} : { groupOverrides: mapValues(groups, limitOf) }),
    ...(maxMessages === 0 ? {} : { maxMessages }),
    ...(message.deadLetterExpired === true ? { deadLetterExpired: true } : {}),
    ...(message.strictPriority === true ? { strictPriority: true } : {}),
  };
}

function limitsAnything(limit: LimitMessage | undefined): limit is LimitMessage {
  return limit !== undefined && (limit.inFlight > 0 || limit.rate !== undefined);
}

function limitOf({ inFlight, rate }: LimitMessage): Limit {
  const limit = inFlight === 0 ? {} : { inFlight };
  if (rate === undefined) return limit;
  const perMs = rate.perMs || 1_000;
  const burst = rate.burst || Math.max(1, Math.floor((rate.count * 1_000) / perMs));
  return { ...limit, rate: { count: rate.count, perMs, burst } };
}

function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  convert: (value: From) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, convert(value)]));
}

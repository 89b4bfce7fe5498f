/** Validates the job control attributes of a queue and converts them to their protobuf message. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type JobAttributes as AttributesMessage,
  isRecord,
  JOB_LIMITS,
  JOB_SCALARS,
  JobAttributesSchema,
  type JobScalar,
  KQueueyError,
  type LimitSchema,
  mapScalars,
  RATE_UNITS,
  rangeWhenOn,
  rateLimitsOf,
  retryWithDefaults,
} from "@kqueuey/contract";
import type {
  JobAttributeChanges,
  JobAttributes,
  Limit,
  Rate,
  RetryPolicy,
} from "../api/attribute-types.ts";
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
import { rejectOpaqueObject, rejectUnknownOptions } from "../validation/unknown-options.ts";

const CODE = "INVALID_ATTRIBUTE";

const isObjectLike =
  (example: string): Rule =>
  (value) =>
    isRecord(value) ? undefined : `an object, such as ${example}`;
const isLimit = isObjectLike("{ inFlight: 5, rate: { count: 10, perMs: 1000 } }");
const isRetryDelay = integerInRange({ min: 1, max: JOB_LIMITS.retryDelayMs.max });

/** The rules for the job attributes themselves. The properties of those that are objects are checked separately. */
export const JOB_RULES: Rules = {
  retry: isObjectLike("{ initialMs: 1000, maxMs: 3600000 }"),
  limit: isLimit,
  groupLimit: isLimit,
  groupOverrides: isObjectLike('{ "customer-7": { inFlight: 20 } }'),
  ...Object.fromEntries(JOB_SCALARS.map((row) => [row.name, ruleOf(row)])),
} satisfies RulesOf<Omit<JobAttributes, JobScalar["name"]>>;
const RETRY: RulesOf<RetryPolicy> = {
  initialMs: isRetryDelay,
  maxMs: isRetryDelay,
  factor: numberInRange(JOB_LIMITS.retryFactor.min, JOB_LIMITS.retryFactor.max),
  jitterPercent: integerInRange(JOB_LIMITS.retryJitterPercent),
};
const isInFlightLimit = integerInRange(rangeWhenOn(JOB_LIMITS.inFlight));
const LIMIT: RulesOf<Limit> = {
  // The protocol reads 0 as no limit, which is the opposite of what a caller who writes 0 is likely to want.
  inFlight: (value) =>
    value === 0 ? `${isInFlightLimit(value)}, or omitted for no limit` : isInFlightLimit(value),
  rate: checkedLater,
};

function rateRulesOf(rate: unknown): RulesOf<Rate> {
  const { count, burst } = rateLimitsOf(isRecord(rate) ? rate["unit"] : undefined);
  return {
    unit: oneOf(...RATE_UNITS),
    count: integerInRange(count),
    perMs: integerInRange(JOB_LIMITS.ratePerMs),
    burst: integerInRange(burst),
  };
}

/** Returns the job attributes of `given`, with numeric strings converted. Throws INVALID_ATTRIBUTE. */
export function checkJobAttributes(
  given: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  const values = normalise(given, JOB_RULES);
  const checked: Record<string, unknown> = {};
  for (const [name, rule] of Object.entries(JOB_RULES)) {
    const value = values[name];
    const expected = value === undefined ? undefined : rule(value);
    if (given[name] === null) checked[name] = null;
    else if (expected === undefined) checked[name] = checkAttribute(name, value);
    else throw invalidValue(name, value, expected, CODE);
  }
  return checked;
}

function ruleOf(row: JobScalar): Rule {
  if (row.type === "flag") return oneOf(true, false);
  const isInRange = integerInRange(row.range);
  return (value) => (value === row.off ? undefined : isInRange(value));
}

function checkAttribute(name: string, value: unknown): unknown {
  if (!isRecord(value)) return value;
  if (name === "retry" && Object.hasOwn(value, "attempts")) {
    const advice = "set the queue attribute attempts, next to retry";
    throw new KQueueyError(CODE, `retry.attempts is not part of a retry policy: ${advice}`);
  }
  if (name === "retry") return checkProperties(name, value, RETRY, "initialMs");
  if (name !== "groupOverrides") return checkLimit(name, value);
  rejectOpaqueObject(name, value, CODE);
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
  return {
    ...limit,
    rate: checkProperties(`${name}.rate`, limit["rate"], rateRulesOf(limit["rate"]), "count"),
  };
}

function checkProperties(
  name: string,
  given: unknown,
  rules: Rules,
  required?: string,
): Readonly<Record<string, unknown>> {
  const known = Object.keys(rules).join(", ");
  if (!isRecord(given)) throw invalidValue(name, given, `an object with ${known}`, CODE);
  rejectUnknownOptions(name, given, rules, CODE);
  const value = normalise(given, rules);
  checkValues(value, rules, { prefix: `${name}.`, code: CODE });
  if (required === undefined || value[required] !== undefined) return value;
  throw invalidValue(`${name}.${required}`, undefined, "set", CODE);
}

/** Converts changed attributes to their protobuf message. Returns undefined if no job attribute is set. */
export function jobAttributesMessage(changes: JobAttributeChanges): AttributesMessage | undefined {
  const { retry, limit, groupLimit, groupOverrides } = changes;
  const init = {
    retry: retry === null ? {} : retry && retryWithDefaults(retry),
    limit: limit === undefined ? undefined : limitInit(limit),
    groupLimit: groupLimit === undefined ? undefined : limitInit(groupLimit),
    groupOverrides:
      groupOverrides === null
        ? {}
        : groupOverrides && { groups: mapValues(groupOverrides, limitInit) },
    ...mapScalars(JOB_SCALARS, ({ name, off }) => (changes[name] === null ? off : changes[name])),
  };
  const isEmpty = Object.values(init).every((value) => value === undefined);
  return isEmpty ? undefined : create(JobAttributesSchema, init);
}

function limitInit(limit: Limit | null): MessageInitShape<typeof LimitSchema> {
  const { inFlight = 0, rate } = limit ?? {};
  if (rate === undefined) return { inFlight };
  const { count, perMs = 0, burst = 0, unit } = rate;
  return { inFlight, rate: { count, perMs, burst, unit } };
}

function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  convert: (value: From) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, convert(value)]));
}

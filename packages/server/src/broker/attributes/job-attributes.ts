/** Validates the job attributes of a create or update request, and converts them to the state machine's form. */
import {
  describeOutOfRange,
  isTextId,
  JOB_LIMITS,
  JOB_SCALARS,
  type JobFields,
  KQueueyError,
  type LimitFields,
  mapScalars,
  protoNameOf,
  RATE_UNITS,
  type Range,
  type RateFields,
  type RetryFields,
  rateLimitsOf,
  rateWithDefaults,
  retryWithDefaults,
  TEXT_ID_FORM,
} from "@kqueuey/contract";
import type { GroupOverride, JobAttributes, Limit, Rate, RetryPolicy } from "@kqueuey/queue";
import { keyOf } from "../messages/fifo-messages.ts";

const YEAR_MS = 365 * 86_400_000;
const NO_RETRY_POLICY: RetryPolicy = { initialMs: 0, maxMs: 0, factorPercent: 0, jitterPercent: 0 };

/** Returns the changes for the state machine, with their defaults filled in. Throws INVALID_ATTRIBUTE. */
export function checkJobAttributes(changes: JobFields): JobAttributes {
  const { retry, limit, groupLimit, groupOverrides } = changes;
  for (const { name, off, range } of JOB_SCALARS.filter((row) => row.type !== "flag")) {
    const value = changes[name] ?? off;
    if (value !== off) checkRange(protoNameOf(name), value, range);
  }
  return {
    ...(retry && { retry: checkRetryPolicy(retry) }),
    ...(limit && { limit: checkLimit("limit", limit) }),
    ...(groupLimit && { groupLimit: checkLimit("group_limit", groupLimit) }),
    ...(groupOverrides && { groupOverrides: checkOverrides(groupOverrides.groups) }),
    ...mapScalars(JOB_SCALARS, ({ name }) => changes[name]),
  };
}

function checkRetryPolicy(input: RetryFields): RetryPolicy {
  const { initialMs, maxMs, factor, jitterPercent } = retryWithDefaults(input);
  checkRange("retry.initial_ms", initialMs, JOB_LIMITS.retryDelayMs);
  if (initialMs === 0) {
    if ([input.maxMs, input.factor, input.jitterPercent].every((part = 0) => part === 0))
      return NO_RETRY_POLICY;
    throw invalid(
      "retry.initial_ms",
      "retry.initial_ms is required for a retry policy: set it, or leave the policy empty to remove it",
    );
  }
  checkRange("retry.max_ms", maxMs, { min: initialMs, max: JOB_LIMITS.retryDelayMs.max });
  checkRange("retry.jitter_percent", jitterPercent, JOB_LIMITS.retryJitterPercent);
  const factorPercent = Math.round(factor * 100);
  const { min, max } = JOB_LIMITS.retryFactor;
  if (!(factor >= min && factor <= max && Math.abs(factor * 100 - factorPercent) < 1e-6)) {
    throw invalid(
      "retry.factor",
      `retry.factor is ${factor}; it must be from ${min} to ${max}, in steps of 0.01`,
    );
  }
  return { initialMs, maxMs, factorPercent, jitterPercent };
}

function checkLimit(name: string, { inFlight = 0, rate }: LimitFields): Limit {
  checkRange(`${name}.in_flight`, inFlight, JOB_LIMITS.inFlight);
  const isOff =
    rate === undefined || (rate.count === 0 && !rate.perMs && !rate.burst && !rate.unit);
  return { inFlight, rate: isOff ? undefined : checkRate(`${name}.rate`, rate) };
}

function checkRate(name: string, input: RateFields): Rate {
  const { unit = "" } = input;
  if (unit !== "" && !RATE_UNITS.some((each) => each === unit)) {
    const shown = JSON.stringify(unit.slice(0, 40));
    throw invalid(`${name}.unit`, `${name}.unit is ${shown}; it must be deliveries or cost`);
  }
  const rate = rateWithDefaults(input);
  const { count, perMs, burst } = rate;
  const limits = rateLimitsOf(unit);
  checkRange(`${name}.count`, count, limits.count);
  checkRange(`${name}.per_ms`, perMs, JOB_LIMITS.ratePerMs);
  const perSecond = (count * 1_000) / perMs;
  if (perSecond > limits.perSecond.max) {
    throw invalid(
      name,
      `${name} is ${count} per ${perMs} ms; the maximum is ${limits.perSecond.max} per second`,
    );
  }
  const max = Math.min(limits.burst.max, Math.floor((count * YEAR_MS) / perMs));
  checkRange(`${name}.burst`, burst, { min: limits.burst.min, max });
  return rate;
}

/**
 * Throws INVALID_ATTRIBUTE if a rate that states no unit would replace a rate in costs. Its count would become a number
 * of deliveries, which lifts the budget. A client of 2.0.0 does that whenever it writes back a limit that it has read.
 */
export function checkUnitsAreStated(changes: JobFields, current: JobAttributes = {}): void {
  const check = (name: string, given: LimitFields | undefined, before: Limit | undefined): void => {
    if (before?.rate?.unit === undefined || !given?.rate?.count || given.rate.unit) return;
    const text = `${name}.rate has no unit, but would replace a rate in costs: state the unit "cost" or "deliveries", as in 90000cost/m or 10deliveries/s, which needs a client of 2.1.0 or later`;
    throw invalid(`${name}.rate.unit`, text);
  };
  check("limit", changes.limit, current.limit);
  check("group_limit", changes.groupLimit, current.groupLimit);
  const overrides = new Map(current.groupOverrides?.map(({ group, limit }) => [group, limit]));
  for (const [group, limit] of Object.entries(changes.groupOverrides?.groups ?? {})) {
    const before = overrides.get(group) ?? current.groupLimit;
    check(`group_overrides[${JSON.stringify(group)}]`, limit, before);
  }
}

/** Returns the overrides in the order of their group ids, so that equal requests have equal encodings. */
function checkOverrides(groups: Readonly<Record<string, LimitFields>>): readonly GroupOverride[] {
  const overrides = Object.entries(groups);
  const { max } = JOB_LIMITS.groupOverrides;
  if (overrides.length > max) {
    throw invalid(
      "group_overrides",
      `group_overrides has ${overrides.length} groups; the maximum is ${max}`,
    );
  }
  const checked = overrides.map(([group, limit]): GroupOverride => {
    const shown = JSON.stringify(group.slice(0, 128));
    if (isTextId(group)) {
      return { group, key: keyOf(group), limit: checkLimit(`group_overrides[${shown}]`, limit) };
    }
    throw invalid(
      "group_overrides",
      `the group id ${shown} in group_overrides must have ${TEXT_ID_FORM}`,
    );
  });
  return checked.sort((one, other) => (one.group < other.group ? -1 : 1));
}

function checkRange(name: string, value: number, range: Range): void {
  const problem = describeOutOfRange(name, value, range);
  if (problem !== undefined) throw invalid(name, problem);
}

function invalid(name: string, text: string): KQueueyError {
  return new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: `jobs.${name}` } });
}

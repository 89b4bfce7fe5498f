/** Validates the job attributes of a create or update request, and fills in their defaults. */
import { describeOutOfRange, JOB_LIMITS, KQueueyError, type Range } from "@kqueuey/contract";
import type {
  JobAttributeChanges,
  JobAttributes,
  Limit,
  LimitInput,
  Rate,
  RateInput,
  RetryPolicy,
  RetryPolicyInput,
} from "../job-types.ts";

/** The message group ids and slot names that every API accepts. */
export const PRINTABLE_ID: RegExp = /^[!-~]{1,128}$/;

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const DEFAULT_FACTOR = 2;
const DEFAULT_JITTER_PERCENT = 20;

/**
 * Returns the changes with their defaults filled in. A field that the request turns off is present with the value
 * undefined, and a field that it leaves unchanged is absent. Throws INVALID_ATTRIBUTE.
 */
export function checkJobAttributes(changes: JobAttributeChanges): JobAttributes {
  const { retry, limit, groupLimit, groupOverrides, maxMessages } = changes;
  const { deadLetterExpired, strictPriority } = changes;
  if (maxMessages !== undefined) checkRange("max_messages", maxMessages, JOB_LIMITS.maxMessages);
  return {
    ...(retry !== undefined && { retry: checkRetryPolicy(retry) }),
    ...(limit !== undefined && { limit: unlessEmpty(checkLimit("limit", limit)) }),
    ...(groupLimit !== undefined && {
      groupLimit: unlessEmpty(checkLimit("group_limit", groupLimit)),
    }),
    ...(groupOverrides !== undefined && { groupOverrides: checkOverrides(groupOverrides) }),
    ...(maxMessages !== undefined && { maxMessages: maxMessages === 0 ? undefined : maxMessages }),
    ...(deadLetterExpired !== undefined && { deadLetterExpired: deadLetterExpired || undefined }),
    ...(strictPriority !== undefined && { strictPriority: strictPriority || undefined }),
  };
}

function checkRetryPolicy(input: RetryPolicyInput): RetryPolicy | undefined {
  const { initialMs, maxMs: givenMaxMs = 0, factor: givenFactor = 0 } = input;
  const { jitterPercent = DEFAULT_JITTER_PERCENT } = input;
  checkRange("retry.initial_ms", initialMs, JOB_LIMITS.retryDelayMs);
  if (initialMs === 0) {
    if (givenMaxMs === 0 && givenFactor === 0) return undefined;
    throw invalid(
      "retry.initial_ms",
      "retry.initial_ms is required for a retry policy: set it, or leave the policy empty to remove it",
    );
  }
  const maxMs = givenMaxMs === 0 ? Math.max(initialMs, HOUR_MS) : givenMaxMs;
  checkRange("retry.max_ms", maxMs, { min: initialMs, max: JOB_LIMITS.retryDelayMs.max });
  checkRange("retry.jitter_percent", jitterPercent, JOB_LIMITS.retryJitterPercent);
  const factor = givenFactor === 0 ? DEFAULT_FACTOR : givenFactor;
  const hundredths = Math.round(factor * 100);
  const { min, max } = JOB_LIMITS.retryFactor;
  if (!(factor >= min && factor <= max && Math.abs(factor * 100 - hundredths) < 1e-6)) {
    throw invalid(
      "retry.factor",
      `retry.factor is ${factor}; it must be from ${min} to ${max}, in steps of 0.01`,
    );
  }
  return { initialMs, maxMs, factor: hundredths / 100, jitterPercent };
}

function checkLimit(name: string, { inFlight = 0, rate }: LimitInput): Limit {
  checkRange(`${name}.in_flight`, inFlight, JOB_LIMITS.inFlight);
  const isOff = rate === undefined || (rate.count === 0 && !rate.perMs && !rate.burst);
  return isOff ? { inFlight } : { inFlight, rate: checkRate(`${name}.rate`, rate) };
}

function checkRate(name: string, input: RateInput): Rate {
  const { count, perMs: givenPerMs = 0, burst: givenBurst = 0 } = input;
  const perMs = givenPerMs === 0 ? 1_000 : givenPerMs;
  checkRange(`${name}.count`, count, JOB_LIMITS.rateCount);
  checkRange(`${name}.per_ms`, perMs, JOB_LIMITS.ratePerMs);
  const perSecond = (count * 1_000) / perMs;
  if (perSecond > JOB_LIMITS.ratePerSecond.max) {
    throw invalid(
      name,
      `${name} is ${count} per ${perMs} ms; the maximum is ${JOB_LIMITS.ratePerSecond.max} per second`,
    );
  }
  const burst = givenBurst === 0 ? Math.max(1, Math.floor(perSecond)) : givenBurst;
  const max = Math.min(JOB_LIMITS.rateBurst.max, Math.floor((count * YEAR_MS) / perMs));
  checkRange(`${name}.burst`, burst, { min: JOB_LIMITS.rateBurst.min, max });
  return { count, perMs, burst };
}

function unlessEmpty(limit: Limit): Limit | undefined {
  return limit.inFlight === 0 && limit.rate === undefined ? undefined : limit;
}

/** Returns the overrides in the order of their group ids, so that equal requests have equal encodings. */
function checkOverrides(
  overrides: ReadonlyMap<string, LimitInput>,
): ReadonlyMap<string, Limit> | undefined {
  if (overrides.size === 0) return undefined;
  const { max } = JOB_LIMITS.groupOverrides;
  if (overrides.size > max) {
    throw invalid(
      "group_overrides",
      `group_overrides has ${overrides.size} groups; the maximum is ${max}`,
    );
  }
  const checked = [...overrides].map(([group, limit]): [string, Limit] => {
    const shown = JSON.stringify(group.slice(0, 128));
    if (PRINTABLE_ID.test(group)) return [group, checkLimit(`group_overrides[${shown}]`, limit)];
    throw invalid(
      "group_overrides",
      `the group id ${shown} in group_overrides must have 1 to 128 printable ASCII characters (! to ~)`,
    );
  });
  return new Map(checked.sort(([one], [other]) => (one < other ? -1 : 1)));
}

function checkRange(name: string, value: number, range: Range): void {
  const problem = describeOutOfRange(name, value, range);
  if (problem !== undefined) throw invalid(name, problem);
}

function invalid(name: string, text: string): KQueueyError {
  return new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: `jobs.${name}` } });
}

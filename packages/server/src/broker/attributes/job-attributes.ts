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
  type Range,
  type RateFields,
  type RetryFields,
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
  const isOff = rate === undefined || (rate.count === 0 && !rate.perMs && !rate.burst);
  return { inFlight, rate: isOff ? undefined : checkRate(`${name}.rate`, rate) };
}

function checkRate(name: string, input: RateFields): Rate {
  const { count, perMs, burst } = rateWithDefaults(input);
  checkRange(`${name}.count`, count, JOB_LIMITS.rateCount);
  checkRange(`${name}.per_ms`, perMs, JOB_LIMITS.ratePerMs);
  const perSecond = (count * 1_000) / perMs;
  if (perSecond > JOB_LIMITS.ratePerSecond.max) {
    throw invalid(
      name,
      `${name} is ${count} per ${perMs} ms; the maximum is ${JOB_LIMITS.ratePerSecond.max} per second`,
    );
  }
  const max = Math.min(JOB_LIMITS.rateBurst.max, Math.floor((count * YEAR_MS) / perMs));
  checkRange(`${name}.burst`, burst, { min: JOB_LIMITS.rateBurst.min, max });
  return { count, perMs, burst };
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

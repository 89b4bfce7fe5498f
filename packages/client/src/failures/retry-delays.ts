/** Computes the exponential backoff before a failed message is redelivered. */
import {
  isRecord,
  JOB_LIMITS,
  KQueueyError,
  RETRY_DEFAULTS,
  retryWithDefaults,
} from "@kqueuey/contract";
import type { Message, RetryDelays, WorkOptions } from "../api/types.ts";
import { checkedLater, checkRange, invalidValue, type RulesOf } from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";

const FIRST_MS = 1_000;
const LONGEST_MS = RETRY_DEFAULTS.maxMs;
const FACTOR = 2;
const FACTOR_MAX = 1_000;
/** Caps the exponent, which avoids overflow. Any practical factor has reached the maximum delay by then. */
const EXPONENT_MAX = 100;

/**
 * Returns the delay function that the options describe. `random` returns numbers in [0, 1). Throws INVALID_ARGUMENT.
 */
export function retryDelaysOf(
  { retry, retryDelayMs }: Pick<WorkOptions, "retry" | "retryDelayMs">,
  random: () => number,
): (message: Message, error: unknown) => number {
  if (retryDelayMs !== undefined) {
    if (retry === undefined) return retryDelayMs;
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      "retry and retryDelayMs are alternatives: set only one",
    );
  }
  const given: unknown = retry ?? {};
  if (isRecord(given)) return exponentialBackoff(retry ?? {}, random);
  throw invalidValue("retry", given, "an object, such as { initialMs: 1000, maxMs: 3600000 }");
}

const RETRY: RulesOf<RetryDelays> = {
  initialMs: checkedLater,
  maxMs: checkedLater,
  jitterPercent: checkedLater,
  first: checkedLater,
  factor: checkedLater,
  max: checkedLater,
  jitter: checkedLater,
};

/** The deprecated name of each field, and the factor that converts its value. */
const ALIASES = {
  initialMs: ["first", 1],
  maxMs: ["max", 1],
  jitterPercent: ["jitter", 100],
} as const;

function exponentialBackoff(
  retry: RetryDelays,
  random: () => number,
): (message: Message) => number {
  rejectUnknownOptions("retry", retry, RETRY);
  const { max: delayMax } = JOB_LIMITS.retryDelayMs;
  const initialMs = readField(retry, "initialMs", 0, delayMax) ?? FIRST_MS;
  // With `initialMs`, the object is a valid policy for a queue, and must mean the same here.
  const defaults =
    retry.initialMs === undefined
      ? { maxMs: Math.max(initialMs, LONGEST_MS), jitterPercent: 0 }
      : retryWithDefaults({ initialMs });
  const maxMs = readField(retry, "maxMs", initialMs, delayMax) ?? defaults.maxMs;
  const factor = checkRange("retry.factor", retry.factor ?? FACTOR, 1, FACTOR_MAX);
  const jitter = (readField(retry, "jitterPercent", 0, 100) ?? defaults.jitterPercent) / 100;
  return ({ receiveCount }) => {
    const delayMs = Math.min(maxMs, initialMs * factor ** Math.min(receiveCount - 1, EXPONENT_MAX));
    return delayMs * (1 - jitter * random());
  };
}

/** Reads a field under either of its names. Throws INVALID_ARGUMENT if the two contradict each other. */
function readField(
  retry: RetryDelays,
  name: keyof typeof ALIASES,
  min: number,
  max: number,
): number | undefined {
  const [alias, scale] = ALIASES[name];
  // JavaScript callers may pass null for a default.
  const [value, aliased] = [retry[name] ?? undefined, retry[alias] ?? undefined];
  if (aliased === undefined)
    return value === undefined ? undefined : checkRange(`retry.${name}`, value, min, max);
  if (value !== undefined && value / scale !== aliased) {
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      `retry.${alias} contradicts retry.${name}: set only ${name}`,
    );
  }
  return checkRange(`retry.${alias}`, aliased, min / scale, max / scale) * scale;
}

/** Returns the default retry delay for a message. */
export function defaultRetryDelay({ receiveCount }: Pick<Message, "receiveCount">): number {
  return Math.min(LONGEST_MS, FIRST_MS * FACTOR ** Math.min(receiveCount - 1, EXPONENT_MAX));
}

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
  factor: checkedLater,
};

function exponentialBackoff(
  retry: RetryDelays,
  random: () => number,
): (message: Message) => number {
  rejectUnknownOptions("retry", retry, RETRY);
  const { max: delayMax } = JOB_LIMITS.retryDelayMs;
  const initialMs = checkRange("retry.initialMs", retry.initialMs ?? FIRST_MS, 0, delayMax);
  // With `initialMs`, the object is a valid policy for a queue, and must mean the same here.
  const defaults =
    retry.initialMs === undefined
      ? { maxMs: LONGEST_MS, jitterPercent: 0 }
      : retryWithDefaults({ initialMs });
  const maxMs = checkRange("retry.maxMs", retry.maxMs ?? defaults.maxMs, initialMs, delayMax);
  const factor = checkRange("retry.factor", retry.factor ?? FACTOR, 1, FACTOR_MAX);
  const jitterPercent = retry.jitterPercent ?? defaults.jitterPercent;
  const jitter = checkRange("retry.jitterPercent", jitterPercent, 0, 100) / 100;
  return ({ attempt }) => {
    const delayMs = Math.min(maxMs, initialMs * factor ** Math.min(attempt - 1, EXPONENT_MAX));
    return delayMs * (1 - jitter * random());
  };
}

/** Returns the default retry delay for a message. */
export function defaultRetryDelay({ attempt }: Pick<Message, "attempt">): number {
  return Math.min(LONGEST_MS, FIRST_MS * FACTOR ** Math.min(attempt - 1, EXPONENT_MAX));
}

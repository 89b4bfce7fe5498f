/** Computes the exponential backoff before a failed message is redelivered. */
import { isRecord, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import type { Message, RetryDelays, WorkOptions } from "../api/types.ts";
import { checkedLater, checkRange, invalidValue, type RulesOf } from "../validation/arguments.ts";
import { warnUnknownOptions } from "../validation/unknown-options.ts";

const FIRST_MS = 1_000;
const LONGEST_MS = 300_000;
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
  throw invalidValue("retry", given, "an object, such as { first: 1000, factor: 2, max: 300000 }");
}

const RETRY: RulesOf<RetryDelays> = {
  first: checkedLater,
  factor: checkedLater,
  max: checkedLater,
  jitter: checkedLater,
};

function exponentialBackoff(
  retry: RetryDelays,
  random: () => number,
): (message: Message) => number {
  warnUnknownOptions("retry", retry, RETRY);
  const { max: delayMax } = JOB_LIMITS.retryDelayMs;
  const first = checkRange("retry.first", retry.first ?? FIRST_MS, 0, delayMax);
  const max = checkRange("retry.max", retry.max ?? Math.max(first, LONGEST_MS), first, delayMax);
  const factor = checkRange("retry.factor", retry.factor ?? FACTOR, 1, FACTOR_MAX);
  const jitter = checkRange("retry.jitter", retry.jitter ?? 0, 0, 1);
  return ({ receiveCount }) => {
    const delayMs = Math.min(max, first * factor ** Math.min(receiveCount - 1, EXPONENT_MAX));
    return delayMs * (1 - jitter * random());
  };
}

/** Returns the default retry delay for a message. */
export function defaultRetryDelay({ receiveCount }: Pick<Message, "receiveCount">): number {
  return Math.min(LONGEST_MS, FIRST_MS * FACTOR ** Math.min(receiveCount - 1, EXPONENT_MAX));
}

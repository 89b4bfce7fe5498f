/** The error with which a handler chooses when its message, or its whole message group, is tried again. */
import { JOB_LIMITS } from "@kqueuey/contract";
import { checkRange } from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";

/** Options of {@link RetryLater} and {@link Postpone}. */
export interface RetryLaterOptions extends ErrorOptions {
  /** The delay before the retry, up to 2,592,000,000 ms (30 days). Default: the usual backoff. */
  readonly delayMs?: number | undefined;
  /**
   * Suspends deliveries of the message's group to all workers, for up to 86,400,000 ms. Handlers that are already
   * running continue.
   */
  readonly holdGroupMs?: number | undefined;
}

/** The names in `RetryLaterOptions`. */
export const RETRY_OPTIONS: Record<keyof RetryLaterOptions, true> = {
  delayMs: true,
  holdGroupMs: true,
  cause: true,
};

/**
 * Throw this from a handler to fail the attempt with a delay of your choice, or to suspend the message's group, for
 * example after an HTTP 429. The attempt counts towards `maximumReceives` like any other, unlike with
 * {@link Postpone}.
 *
 * ```ts
 * import { createClient, RetryLater } from "@kqueuey/client";
 *
 * const client = createClient({ endpoints: ["http://127.0.0.1:9324"] });
 * client.queue("webhooks").work(async (message) => {
 *   const response = await fetch(message.text, { method: "POST" });
 *   if (response.status === 429) throw new RetryLater("HTTP 429", { holdGroupMs: 60_000 });
 * });
 * ```
 */
export class RetryLater extends Error {
  override readonly name = "RetryLater";
  readonly delayMs: number | undefined;
  readonly holdGroupMs: number | undefined;

  /** Throws `INVALID_ARGUMENT` for an unknown option, or a time that is out of range. */
  constructor(message: string, options: RetryLaterOptions = {}) {
    super(message, options);
    rejectUnknownOptions("RetryLater", options, RETRY_OPTIONS);
    this.delayMs = wholeMs("delayMs", options.delayMs, JOB_LIMITS.retryDelayMs.max);
    this.holdGroupMs = wholeMs("holdGroupMs", options.holdGroupMs, JOB_LIMITS.holdGroupMs.max);
  }

  /** Returns whether `value` is a `RetryLater`, including one created by another copy of this package. */
  static is(value: unknown): value is RetryLater {
    return value instanceof Error && value.name === "RetryLater" && "holdGroupMs" in value;
  }
}

/** Validates an optional time, and rounds it up to whole milliseconds. */
export function wholeMs(name: string, ms: number | undefined, max: number): number | undefined {
  return ms === undefined ? undefined : Math.ceil(checkRange(name, ms, 0, max));
}

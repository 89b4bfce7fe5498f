/** The value that a handler throws to run its message later without using an attempt. */
import { JOB_LIMITS } from "@kqueuey/contract";
import { invalidValue } from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";
import { RETRY_OPTIONS, type RetryLaterOptions, wholeMs } from "./retry-later.ts";

/**
 * Throw this from a handler to run the message again later. It is not a failure: the delivery does not count as an
 * attempt, and `onError` is not called.
 *
 * ```ts
 * import { createClient, Postpone } from "@kqueuey/client";
 *
 * const client = createClient({ endpoints: ["http://127.0.0.1:9324"] });
 * client.queue("webhooks").work(async (message) => {
 *   const response = await fetch(message.text, { method: "POST" });
 *   if (response.status === 429) throw new Postpone({ holdGroupMs: 60_000 });
 * });
 * ```
 */
export class Postpone extends Error {
  override readonly name = "Postpone";
  /** How long the message waits. It waits at least `holdGroupMs`, even if it has no group, unless its group is resumed. */
  readonly delayMs: number;
  readonly holdGroupMs: number | undefined;

  /** Throws `INVALID_ARGUMENT` if a time is out of range, or if neither `delayMs` nor `holdGroupMs` is set. */
  constructor(options: RetryLaterOptions) {
    super("the handler postponed the message", options);
    const { delayMs, holdGroupMs } = { ...options };
    if (delayMs === undefined && holdGroupMs === undefined) {
      throw invalidValue("the argument of Postpone", options, "{ delayMs } or { holdGroupMs }");
    }
    rejectUnknownOptions("Postpone", options, RETRY_OPTIONS);
    this.holdGroupMs = wholeMs("holdGroupMs", holdGroupMs, JOB_LIMITS.holdGroupMs.max);
    const ownMs = wholeMs("delayMs", delayMs, JOB_LIMITS.retryDelayMs.max);
    this.delayMs = Math.max(ownMs ?? 0, this.holdGroupMs ?? 0);
  }

  /** Returns whether `value` is a `Postpone`, including one created by another copy of this package. */
  static is(value: unknown): value is Postpone {
    try {
      return value instanceof Error && value.name === "Postpone" && "holdGroupMs" in value;
    } catch {
      // The value's getters or proxy traps threw.
      return false;
    }
  }
}

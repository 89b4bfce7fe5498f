/**
 * Chooses the retry delay and the stored error text for a failed message by calling the user's callbacks. If a callback
 * throws or returns an invalid value, the error is reported, and the default delay or no text is used.
 */
import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type { Message } from "../api/types.ts";
import type { CallerContext } from "../async/caller-context.ts";
import { warnIfRejected } from "../async/warning.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import { defaultRetryDelay } from "../consumer/retry-delays.ts";
import { invalidValue } from "../validation/arguments.ts";
import { truncateFailure } from "./failure-text.ts";
import type { WorkerSettings } from "./worker-settings.ts";

/** Applies one worker's `retryDelayMs` and `errorText` options. */
export class FailurePolicy {
  readonly #settings: Pick<WorkerSettings, "errorText" | "retryDelayMs">;
  readonly #context: CallerContext;
  readonly #report: (error: unknown, message: Message) => void;

  constructor(
    settings: Pick<WorkerSettings, "errorText" | "retryDelayMs">,
    context: CallerContext,
    report: (error: unknown, message: Message) => void,
  ) {
    this.#settings = settings;
    this.#context = context;
    this.#report = report;
  }

  /** Returns the retry delay and the text that the next consumer reads as `lastError`. */
  evaluate(
    message: DeliveredMessage,
    error: unknown,
  ): { readonly delayMs: number; readonly text: string | undefined } {
    return { delayMs: this.#delayOf(message, error), text: this.#textOf(message, error) };
  }

  #textOf(message: DeliveredMessage, error: unknown): string | undefined {
    try {
      const text: unknown = this.#context.run(this.#settings.errorText, error, undefined);
      warnIfRejected(text);
      if (text === undefined) return undefined;
      if (typeof text === "string") return truncateFailure(text);
      throw invalidValue(
        "the result of errorText",
        text,
        "a string, or undefined to store nothing",
      );
    } catch (thrown) {
      this.#report(thrown, message);
      return undefined;
    }
  }

  #delayOf(message: DeliveredMessage, error: unknown): number {
    const { max } = RELAXED_LIMITS.delayMs;
    try {
      const requested: unknown = this.#context.run(this.#settings.retryDelayMs, message, error);
      warnIfRejected(requested);
      if (typeof requested !== "number" || Number.isNaN(requested)) {
        throw invalidValue("the result of retryDelayMs", requested, "a number of milliseconds");
      }
      if (requested > max) this.#report(shortenedDelayError(requested, max), message);
      return Math.min(max, Math.max(0, Math.ceil(requested)));
    } catch (thrown) {
      this.#report(thrown, message);
      return defaultRetryDelay(message);
    }
  }
}

function shortenedDelayError(requestedMs: number, maxMs: number): KQueueyError {
  const text =
    `retryDelayMs returned ${requestedMs}, but a retry can be delayed by at most ${maxMs} ms, so the message is ` +
    "retried after that time: to wait longer, send a new message with delayMs";
  return new KQueueyError("INVALID_ARGUMENT", text);
}

/**
 * Chooses the retry delay and the stored error text for a failed message by calling the user's callbacks. If a callback
 * throws or returns an invalid value, the error is reported, and the default delay or no text is used.
 */

import { JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import type { Message } from "../api/types.ts";
import type { CallerContext } from "../async/caller-context.ts";
import { warnIfRejected } from "../async/warning.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import { failureText, stackFrames, storedReason } from "../failures/failure-text.ts";
import { Postpone } from "../failures/postpone.ts";
import { defaultRetryDelay } from "../failures/retry-delays.ts";
import { RetryLater } from "../failures/retry-later.ts";
import type { SharedLeases } from "../leases/shared-leases.ts";
import { invalidValue } from "../validation/arguments.ts";
import type { Retry } from "./settlements.ts";
import type { WorkerSettings } from "./worker-settings.ts";

interface FailureSettings
  extends Pick<WorkerSettings, "errorText" | "retryDelayMs" | "hasOwnRetryDelays"> {
  readonly shared?: SharedLeases | undefined;
  readonly applicationCrashes?: WorkerSettings["applicationCrashes"];
}

/** Applies one worker's `retryDelayMs` and `errorText` options. */
export class FailurePolicy {
  readonly #settings: FailureSettings;
  readonly #context: CallerContext;
  readonly #report: (error: unknown, message: Message) => void;

  constructor(
    settings: FailureSettings,
    context: CallerContext,
    report: (error: unknown, message: Message) => void,
  ) {
    this.#settings = settings;
    this.#context = context;
    this.#report = report;
  }

  /** Returns how to release a message whose handler failed with `error`. */
  evaluate(message: DeliveredMessage, error: unknown): Retry {
    const { shared, applicationCrashes } = this.#settings;
    const { delayMs = shared?.chosenDelayMs(error), holdGroupMs = 0 } = requestOf(error) ?? {};
    if (Postpone.is(error)) {
      const holds = holdGroupMs > 0 && message.groupId !== undefined;
      return { postpone: true, ms: error.delayMs, holdGroupMs: holds ? holdGroupMs : undefined };
    }
    const ms = this.#delayOf(message, error, delayMs ?? (shared && message.leaseMs));
    const failure = this.#textOf(message, error);
    return {
      ms,
      failure,
      stack: failure !== undefined && message.mayStoreStack() ? stackFrames(error) : undefined,
      usesRetryPolicy: delayMs === undefined && !this.#settings.hasOwnRetryDelays,
      holdGroupMs: holdGroupMs > 0 && this.#canHold(message) ? holdGroupMs : undefined,
      hasCrashed: applicationCrashes?.isCrash(error) && message.grant?.requiresClaims,
    };
  }

  /** Returns the delay of a message whose batch failed with `error`. Only a `RetryLater` delays a whole call. */
  repeatDelayMs(message: DeliveredMessage, error: unknown): number {
    const request = Postpone.is(error) ? undefined : requestOf(error);
    return request === undefined ? 0 : this.#delayOf(message, error, request.delayMs);
  }

  /** Reports a hold that is impossible. The message is then retried without it. */
  #canHold(message: DeliveredMessage): boolean {
    if (message.groupId !== undefined) return true;
    const text = "holdGroupMs has no effect, because the message has no groupId";
    this.#report(new KQueueyError("INVALID_ARGUMENT", text), message);
    return false;
  }

  #textOf(message: DeliveredMessage, error: unknown): string | undefined {
    const { errorText } = this.#settings;
    if (errorText === undefined) return failureText(error);
    try {
      const text: unknown = this.#context.run(errorText, error, undefined);
      warnIfRejected(text);
      if (text === undefined) return undefined;
      if (typeof text === "string") return storedReason(text);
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

  #delayOf(message: DeliveredMessage, error: unknown, chosenMs: number | undefined): number {
    const { max } = JOB_LIMITS.retryDelayMs;
    const { retryDelayMs, hasOwnRetryDelays } = this.#settings;
    try {
      // The default is not the user's code, so it needs no copy of the user's context.
      const requested: unknown =
        chosenMs ??
        (hasOwnRetryDelays
          ? this.#context.run(retryDelayMs, message, error)
          : retryDelayMs(message, error));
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

/** Returns the times that a `RetryLater` or a `Postpone` asks for. */
function requestOf(error: unknown): Pick<RetryLater, "delayMs" | "holdGroupMs"> | undefined {
  try {
    return RetryLater.is(error) || Postpone.is(error)
      ? { delayMs: error.delayMs, holdGroupMs: error.holdGroupMs }
      : undefined;
  } catch {
    // The error's getters or proxy traps threw.
    return undefined;
  }
}

function shortenedDelayError(requestedMs: number, maxMs: number): KQueueyError {
  const text =
    `retryDelayMs returned ${requestedMs}, but a retry can be delayed by at most ${maxMs} ms, so the message is ` +
    "retried after that time: to wait longer, send a new message with delayMs";
  return new KQueueyError("INVALID_ARGUMENT", text);
}

/** Validates a worker's options and fills in the defaults. */
import { RELAXED_LIMITS } from "@kqueuey/contract";
import type { Message, WorkOptions } from "../api/types.ts";
import { contained, warn } from "../async/warning.ts";
import { DeliveredMessage } from "../consumer/delivered-message.ts";
import { runInOnErrorScope } from "../consumer/on-error-scope.ts";
import { failureText } from "../failures/failure-text.ts";
import { retryDelaysOf } from "../failures/retry-delays.ts";
import { RetryLater } from "../failures/retry-later.ts";
import { BLOCKED_MAX_MS } from "../leases/lease-manager.ts";
import { checkRange } from "../validation/arguments.ts";
import { DeadLetter } from "./dead-letters.ts";
import type { ApplicationCrashes } from "./suspects.ts";

/** The key of an internal option for `kqueuey work`, whose handlers never return early because of an abort. */
const RETURNS_ONLY_WHEN_DONE = Symbol.for("@kqueuey/client/returnsOnlyWhenDone");
/** The key of an internal option for `kqueuey work --post`, whose application can crash. */
const APPLICATION_CRASHES = Symbol.for("@kqueuey/client/applicationCrashes");
const TIMER_MAX_MS = 2 ** 31 - 1;

/** The effective settings of a worker. See `WorkOptions` for their meanings. */
export interface WorkerSettings {
  readonly concurrency: number;
  /** Undefined means that the prefetch count is tuned automatically. */
  readonly prefetch: number | undefined;
  readonly visibilityTimeoutMs: number | undefined;
  readonly waitMs: number;
  readonly handlerTimeoutMs: number | undefined;
  readonly blockedMaxMs: number;
  readonly retryDelayMs: (message: Message, error: unknown) => number;
  /** Whether the user has chosen the retry delays, so that the queue's retry policy does not apply. */
  readonly hasOwnRetryDelays: boolean;
  readonly invalidData: "retry" | "dead-letter";
  readonly errorText: WorkOptions["errorText"];
  /** Never throws. */
  readonly onError: (error: unknown, message: Message | undefined) => void;
  readonly returnsOnlyWhenDone: boolean;
  readonly signal: AbortSignal | undefined;
  readonly stopTimeoutMs: number;
  readonly applicationCrashes: ApplicationCrashes | undefined;
}

/** Resolves the options. `random` returns numbers in [0, 1). Throws INVALID_ARGUMENT. */
export function settingsOf(
  queue: string,
  options: WorkOptions,
  random: () => number,
): WorkerSettings {
  const concurrency = checkRange("concurrency", options.concurrency ?? 10, 1, 10_000);
  let { prefetch, handlerTimeoutMs } = options;
  if (prefetch !== undefined) prefetch = checkRange("prefetch", prefetch, 0, 10_000);
  const { visibilityTimeoutMs } = options;
  const { receiveWaitMs, visibilityTimeoutMs: visibility } = RELAXED_LIMITS;
  if (visibilityTimeoutMs !== undefined) {
    checkRange("visibilityTimeoutMs", visibilityTimeoutMs, 1_000, visibility.max);
  }
  if (handlerTimeoutMs !== undefined)
    handlerTimeoutMs = checkRange("handlerTimeoutMs", handlerTimeoutMs, 1, TIMER_MAX_MS);
  const blocked = checkRange(
    "blockedMaxMs",
    options.blockedMaxMs ?? BLOCKED_MAX_MS,
    0,
    TIMER_MAX_MS,
  );
  return {
    concurrency,
    prefetch,
    visibilityTimeoutMs,
    waitMs: checkRange("waitMs", options.waitMs ?? 20_000, receiveWaitMs.min, receiveWaitMs.max),
    handlerTimeoutMs,
    // A handler may not block the event loop for longer than it may run.
    blockedMaxMs: Math.min(blocked, handlerTimeoutMs ?? blocked),
    retryDelayMs: retryDelaysOf(options, random),
    hasOwnRetryDelays: options.retry !== undefined || options.retryDelayMs !== undefined,
    invalidData: options.invalidData ?? "retry",
    errorText: options.errorText,
    onError: contained(
      options.onError
        ? scoped(options.onError)
        : (error, message) => warnOfError(queue, error, message),
    ),
    returnsOnlyWhenDone: RETURNS_ONLY_WHEN_DONE in options,
    signal: options.signal,
    stopTimeoutMs: checkRange("stopTimeoutMs", options.stopTimeoutMs ?? 30_000, 0, TIMER_MAX_MS),
    applicationCrashes: Reflect.get(options, APPLICATION_CRASHES),
  };
}

/** Keeps an acknowledgement in `onError` from storing the follow-up messages of an unfinished handler. */
function scoped(onError: WorkerSettings["onError"]): WorkerSettings["onError"] {
  return (error, message) => {
    const handler = message instanceof DeliveredMessage ? message.handler : undefined;
    return runInOnErrorScope(handler, () => onError(error, message));
  };
}

/** The default `onError`. A `DeadLetter` or `RetryLater` is deliberate, so its stack trace is omitted. */
function warnOfError(queue: string, error: unknown, message: Message | undefined): void {
  const delivery = message && `, message ${message.id}, attempt ${message.attempt}`;
  const isDeliberate = DeadLetter.is(error) || RetryLater.is(error);
  warn(isDeliberate ? failureText(error) : error, `queue ${queue}${delivery ?? ""}`);
}

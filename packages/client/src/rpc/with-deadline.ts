/** Applies one caller's signal and timeout to an operation that shares a batch with other callers. */
import { KQueueyError } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { CallOptions } from "../api/types.ts";
import { whenAborted } from "../async/abort-listeners.ts";
import { cancelled } from "./call.ts";

/** A caller's signal and timeout. */
interface DeadlineOptions extends CallOptions {
  /** Returns the error that delays the operation, if one is known. */
  readonly waitReason?: () => KQueueyError | undefined;
}

/** Creates the error for a batched operation that timed out. Many callers log only the message, so it has the cause. */
export function timeoutError(timeoutMs: number, cause?: KQueueyError): KQueueyError {
  const details = { timeoutMs, mayHaveHappened: true };
  const text = `timed out: no response within ${timeoutMs} ms`;
  return cause === undefined
    ? new KQueueyError("DEADLINE_EXCEEDED", text, { details })
    : new KQueueyError("DEADLINE_EXCEEDED", `${text}; ${cause.message}`, { details, cause });
}

/**
 * Returns the time until the latest deadline in a batch. The result is at least 1 ms, so that an overdue batch is still
 * attempted and fails with the real cause.
 */
export function timeLeft(entries: readonly { readonly endsMs: number }[], nowMs: number): number {
  const endsMs = entries.reduce((latest, entry) => Math.max(latest, entry.endsMs), nowMs);
  return Math.max(1, Math.ceil(endsMs - nowMs));
}

/**
 * Applies a caller's timeout to a call that makes several requests. The returned function gives the options of the next
 * request, and throws once the time is up. Without a timeout, each request has the client's own limit.
 */
export function limitOfRequests(
  call: string,
  timers: Timers,
  { signal, timeoutMs }: CallOptions,
): () => CallOptions {
  const startedAtMs = timers.nowMs();
  return () => {
    const elapsedMs = Math.floor(timers.nowMs() - startedAtMs);
    if (timeoutMs !== undefined && elapsedMs >= timeoutMs)
      throw new KQueueyError("DEADLINE_EXCEEDED", `${call} did not finish within ${timeoutMs} ms`);
    return { signal, timeoutMs: timeoutMs && timeoutMs - elapsedMs };
  };
}

/**
 * Returns a promise that `start` settles. If the caller's signal is aborted or its timeout elapses first, this calls
 * `onAbandon` and rejects with CANCELLED or DEADLINE_EXCEEDED, while the batch continues without the caller.
 */
export function withDeadline<T>(
  timers: Timers,
  options: DeadlineOptions,
  start: (resolve: (value: T) => void, reject: (error: unknown) => void) => void,
  onAbandon?: () => void,
): Promise<T> {
  const { signal, timeoutMs } = options;
  if (signal === undefined && timeoutMs === undefined) return new Promise(start);
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(cancelled(signal));
      return;
    }
    const abandon = (error: KQueueyError): void => {
      cleanUp();
      onAbandon?.();
      reject(error);
    };
    const onAbort = (): void => {
      if (signal !== undefined) abandon(cancelled(signal));
    };
    const cancelTimer =
      timeoutMs === undefined
        ? undefined
        : timers.schedule(timeoutMs, () => {
            abandon(timeoutError(timeoutMs, options.waitReason?.()));
          });
    const cleanUp = (): void => {
      cancelTimer?.();
      endAbort();
    };
    const endAbort = whenAborted(signal, onAbort);
    const fail = (error: unknown): void => {
      cleanUp();
      reject(error);
    };
    try {
      start((value) => {
        cleanUp();
        resolve(value);
      }, fail);
    } catch (error) {
      fail(error);
    }
  });
}

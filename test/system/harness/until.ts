/** Polls for a condition, so that tests do not depend on fixed sleeps. */
import { setTimeout as pause } from "node:timers/promises";

/** The initial polling interval. It grows with the wait, because frequent polling slows down starting nodes. */
const POLL_MS = 10;
const POLL_MS_MAX = 200;
/** The interval as a fraction of the time waited so far, which is roughly how much a wait may overshoot. */
const POLL_FRACTION = 0.1;

/** The settings of `until`. */
export interface WaitOptions {
  /** Completes the error message "waited N ms for …". A function is called only when the wait times out. */
  readonly what: string | (() => string);
  /** The default is two minutes, which is meant to catch a hang even on a slow machine. */
  readonly timeoutMs?: number;
  /** The shortest polling interval, for a probe that is expensive. */
  readonly intervalMsMin?: number;
}

/**
 * Calls `probe` until it returns something other than undefined or false, and returns that value. A probe that throws
 * is retried, and its last error becomes the cause of the timeout error.
 */
export async function until<T>(
  probe: () => Promise<T | undefined | false> | T | undefined | false,
  options: WaitOptions,
): Promise<T> {
  const { timeoutMs = 120_000, intervalMsMin = POLL_MS } = options;
  const startedMs = performance.now();
  let cause: unknown;
  for (;;) {
    try {
      const result = await probe();
      if (result !== undefined && result !== false) return result;
    } catch (error) {
      cause = error;
    }
    const waitedMs = performance.now() - startedMs;
    if (waitedMs > timeoutMs) {
      const what = typeof options.what === "string" ? options.what : options.what();
      throw new Error(`waited ${timeoutMs} ms for ${what}`, { cause });
    }
    await pause(Math.max(intervalMsMin, Math.min(POLL_MS_MAX, POLL_FRACTION * waitedMs)));
  }
}

/** Waiting for what must become true, instead of for time to pass. */
import { setTimeout as pause } from "node:timers/promises";

/** The first pause between two looks. They grow with the wait: asking nodes that start keeps them from it. */
const POLL_MS = 10;
const POLL_MS_MAX = 200;
/** So much longer than needed a wait may take, about. */
const POLL_SHARE = 0.1;

export interface WaitOptions {
  /** Completes "waited for …" in the error; asked for then, if it is a function. */
  readonly what: string | (() => string);
  /** 30 s unless told. */
  readonly timeoutMs?: number;
}

/**
 * The first answer of `probe` that is neither undefined nor false. A probe that throws is asked again;
 * its last error is the cause of the failure.
 */
export async function until<T>(
  probe: () => Promise<T | undefined | false> | T | undefined | false,
  options: WaitOptions,
): Promise<T> {
  const timeoutMs = options.timeoutMs ?? 30_000;
  const beganMs = performance.now();
  let cause: unknown;
  for (;;) {
    try {
      const answer = await probe();
      if (answer !== undefined && answer !== false) return answer;
    } catch (error) {
      cause = error;
    }
    const waitedMs = performance.now() - beganMs;
    if (waitedMs > timeoutMs) {
      const what = typeof options.what === "string" ? options.what : options.what();
      throw new Error(`waited ${timeoutMs} ms for ${what}`, { cause });
    }
    await pause(Math.min(POLL_MS_MAX, Math.max(POLL_MS, POLL_SHARE * waitedMs)));
  }
}

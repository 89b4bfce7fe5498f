/** Timeouts and pauses for the admin client, with only the APIs that Node and browsers share. */

/** Calls `run` with a signal that is aborted by `signal`, after `timeoutMs`, or when `run` ends. */
export async function withTimeout<T>(
  signal: AbortSignal | undefined,
  timeoutMs: number,
  run: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  const timer = setTimeout(abort, timeoutMs);
  if (signal?.aborted === true) abort();
  signal?.addEventListener("abort", abort);
  try {
    return await run(controller.signal);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
    abort();
  }
}

/** Resolves after `delayMs`, or as soon as `signal` is aborted. */
export function pause(delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return withTimeout(
    signal,
    delayMs,
    (ended) => new Promise((resolve) => ended.addEventListener("abort", () => resolve())),
  );
}

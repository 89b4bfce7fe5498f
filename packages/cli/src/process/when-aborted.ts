/** Lets a long-running command wait for the signal that stops it. */

/** Resolves with the abort reason once the signal is aborted. */
export function whenAborted(signal: AbortSignal): Promise<string> {
  return new Promise((resolve) => {
    const onAbort = (): void => resolve(String(signal.reason));
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort, { once: true });
  });
}

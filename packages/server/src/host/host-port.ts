/**
 * The port through which the broker, access control and the APIs read clocks, wait and get random bytes. They use no
 * global for these, so a simulation that implements the port can replay them from a seed.
 */
import type { MonotonicMs, WallTimeMs } from "@kqueuey/base";

/** The time and the randomness of one process. */
export interface Host {
  /** In a node's own process, this is the clock that drives the engine. */
  readonly monotonicMs: () => MonotonicMs;
  readonly wallMs: () => WallTimeMs;
  /** Calls `run` once after `delayMs`, and returns a function that cancels. The timer keeps no process alive. */
  readonly after: (delayMs: number, run: () => void) => () => void;
  /** Calls `run` as a later event, after the pending promise callbacks. No time needs to pass. */
  readonly yield: (run: () => void) => void;
  /** Returns random bytes in a buffer of their own. In production, they are suitable for secrets. */
  readonly randomBytes: (count: number) => Uint8Array;
}

/** Resolves after `delayMs`. */
export function sleep(host: Host, delayMs: number): Promise<void> {
  return new Promise((resolve) => host.after(delayMs, resolve));
}

/** Resolves after other events have had their turn. */
export function yieldToEventLoop(host: Host): Promise<void> {
  return new Promise((resolve) => host.yield(resolve));
}

/** Calls `run` every `intervalMs`, until the returned function is called. */
export function repeat(host: Host, intervalMs: number, run: () => void): () => void {
  const tick = (): void => {
    cancel = host.after(intervalMs, tick);
    run();
  };
  let cancel = host.after(intervalMs, tick);
  return () => cancel();
}

/**
 * Shares one abort listener among all calls that use the same signal, because Node.js warns of a leak when a signal has
 * more than ten listeners.
 */
import { noop } from "./noop.ts";

interface SharedListener {
  readonly callbacks: Set<() => void>;
  readonly listener: () => void;
}

const SHARED = new WeakMap<AbortSignal, SharedListener>();

/** Calls `run` when the signal is aborted. Returns a function that unsubscribes it. */
export function whenAborted(signal: AbortSignal | undefined, run: () => void): () => void {
  if (signal === undefined) return noop;
  const shared = SHARED.get(signal) ?? share(signal);
  shared.callbacks.add(run);
  return () => {
    if (!shared.callbacks.delete(run) || shared.callbacks.size > 0) return;
    if (SHARED.get(signal) !== shared) return;
    SHARED.delete(signal);
    signal.removeEventListener("abort", shared.listener);
  };
}

/** Creates a controller whose signal serves many calls in turn. */
export function reusableAbortController(): AbortController {
  const controller = new AbortController();
  // A permanent subscriber keeps the shared abort listener installed, so that calls do not add and remove it each time.
  whenAborted(controller.signal, noop);
  return controller;
}

function share(signal: AbortSignal): SharedListener {
  const callbacks = new Set<() => void>();
  const listener = (): void => {
    SHARED.delete(signal);
    for (const run of [...callbacks]) if (callbacks.delete(run)) run();
  };
  const shared = { callbacks, listener };
  SHARED.set(signal, shared);
  signal.addEventListener("abort", listener, { once: true });
  return shared;
}

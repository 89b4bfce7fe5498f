/**
 * Runs callbacks when the process exits, including after an uncaught exception. All clients share one set of listeners,
 * because Node.js warns of a leak above ten listeners.
 *
 * Deno emits no `exit` event after an uncaught error or `Deno.exit`, so those need further listeners. They only
 * observe, and they ignore an error that the application handles, because the process then keeps running.
 */
import { isMainThread } from "node:worker_threads";
import type { ExitCause } from "../consumer/lease-batch.ts";
import { latestRejectionMs, setRejectionObserver } from "./rejection-observer.ts";

/** A shutdown or an exit that begins this soon after an error is taken to be its consequence. */
export const CRASH_WINDOW_MS = 1_000;
/** An application may handle an uncaught exception by shutting down, which takes up to this long. */
const EXCEPTION_AGE_MS_MAX = 60_000;
/** A process that ends because of a signal conventionally adds the signal's number to this exit code. */
const SIGNAL_EXIT_CODE = 128;

const hooks = new Set<() => void>();
let exceptionMs = Number.NEGATIVE_INFINITY;

/** Returns the cause of the exit that is in progress. */
export function exitCause(): ExitCause {
  const code = Number(process.exitCode ?? 0);
  const cause = code === 0 || code > SIGNAL_EXIT_CODE ? "success" : "failure";
  const ageMaxMs = cause === "success" ? CRASH_WINDOW_MS : EXCEPTION_AGE_MS_MAX;
  return performance.now() - exceptionMs < ageMaxMs ? "exception" : cause;
}

/** Returns the age of the latest uncaught exception or unhandled rejection. They are observed while a hook exists. */
export function errorAgeMs(): number {
  return performance.now() - Math.max(exceptionMs, latestRejectionMs());
}

/** Registers a synchronous callback, which runs at most once. */
export function addExitHook(hook: () => void): void {
  if (hooks.size === 0) setListeners("on");
  hooks.add(hook);
}

/** Unregisters a callback. The listeners are removed with the last one. */
export function removeExitHook(hook: () => void): void {
  if (hooks.delete(hook) && hooks.size === 0) setListeners("off");
}

function setListeners(change: "on" | "off"): void {
  const emitter: NodeJS.EventEmitter = process;
  emitter[change]("exit", runHooks);
  emitter[change]("uncaughtExceptionMonitor", recordException);
  setRejectionObserver(change);
  const scope = denoScope();
  if (scope === undefined) return;
  emitter[change]("uncaughtExceptionMonitor", onDenoRejection);
  const method = change === "on" ? "addEventListener" : "removeEventListener";
  scope[method]("unload", runHooks);
  scope[method]("error", onDenoError);
}

function recordException(): void {
  exceptionMs = performance.now();
}

function runHooks(): void {
  for (const hook of hooks) {
    removeExitHook(hook);
    hook();
  }
}

function denoScope(): EventTarget | undefined {
  const scope: unknown = globalThis;
  return "deno" in process.versions && isMainThread && scope instanceof EventTarget
    ? scope
    : undefined;
}

/** Deno reports a rejection here once only a handler for uncaught exceptions can still prevent the exit. */
function onDenoRejection(_error: unknown, origin: string): void {
  if (origin !== "unhandledRejection" || process.hasUncaughtExceptionCaptureCallback()) return;
  if (process.listenerCount("uncaughtException") === 0) runHooks();
}

/**
 * A later listener may still handle the error, and no event follows the last listener. Deno then reads
 * `defaultPrevented` to decide whether to exit, so that read is the only safe moment to run the hooks.
 */
function onDenoError(event: Event): void {
  if (!event.cancelable) return;
  // Another copy of this package may have defined the property already.
  const earlier: object = Object.create(Event.prototype, Object.getOwnPropertyDescriptors(event));
  Object.defineProperty(event, "defaultPrevented", {
    configurable: true,
    get: () => {
      const isHandled = Reflect.get(earlier, "defaultPrevented", event) === true;
      if (!isHandled && event.currentTarget === null) runHooks();
      return isHandled;
    },
  });
}

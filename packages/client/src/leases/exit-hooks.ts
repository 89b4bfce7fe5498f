/**
 * Runs callbacks when the process exits, including after an uncaught exception. All clients share one set of listeners,
 * because Node.js warns of a leak above ten listeners.
 *
 * Deno emits no `exit` event after an uncaught error or `Deno.exit`, so those need further listeners. They only
 * observe, and they ignore an error that the application handles, because the process then keeps running.
 */
import { isMainThread } from "node:worker_threads";

const hooks = new Set<() => void>();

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
  const scope = denoScope();
  if (scope === undefined) return;
  emitter[change]("uncaughtExceptionMonitor", onDenoRejection);
  const method = change === "on" ? "addEventListener" : "removeEventListener";
  scope[method]("unload", runHooks);
  scope[method]("error", onDenoError);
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

/**
 * Observes unhandled rejections without changing whether the process ends. Node.js has no monitor event for them, and
 * any listener keeps the process alive, so the observer listens only while the application has its own listener.
 *
 * Some listeners act only if they have no company, as that of Vitest does. The observer therefore runs first and once,
 * which removes it before the others run, and it is added again on the next tick.
 */

const EVENT = "unhandledRejection";
/** Marks the observers of all copies of this package, which must not take each other for the application. */
const IS_OBSERVER = Symbol.for("@kqueuey/client/rejectionObserver");

const emitter: NodeJS.EventEmitter = process;
let isOn = false;
let rejectionMs = Number.NEGATIVE_INFINITY;

const observer = Object.assign(
  (): void => {
    rejectionMs = performance.now();
    reinstall();
  },
  { [IS_OBSERVER]: true },
);

/** Returns the monotonic time of the latest rejection that was observed. */
export function latestRejectionMs(): number {
  return rejectionMs;
}

/** Starts or ends the observation. */
export function setRejectionObserver(change: "on" | "off"): void {
  isOn = change === "on";
  emitter[change]("newListener", onListenersChanged);
  emitter[change]("removeListener", onListenersChanged);
  reinstall();
}

function onListenersChanged(event: unknown, listener: object): void {
  if (event === EVENT && !(IS_OBSERVER in listener)) reinstall();
}

/** Node.js runs the pending ticks before it reports further rejections. */
function reinstall(): void {
  emitter.off(EVENT, observer);
  process.nextTick(() => {
    const listeners = emitter.listeners(EVENT);
    if (isOn && !listeners.includes(observer) && listeners.some((each) => !(IS_OBSERVER in each)))
      emitter.prependOnceListener(EVENT, observer);
  });
}

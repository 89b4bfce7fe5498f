/**
 * The timer functions of Node.js for work that must continue under the fake timers of a user's test. They are captured
 * at load time. A test can also install its fake timers before that, and those never fire once it has removed them.
 */
import currentTimers, * as loadedTimers from "node:timers";

type TimerFunctions = Pick<typeof currentTimers, "setTimeout" | "clearTimeout" | "setImmediate">;

const captured = {
  setTimeout: findOriginal("setTimeout"),
  clearTimeout: findOriginal("clearTimeout"),
  setImmediate: findOriginal("setImmediate"),
};

/** If an original function could not be captured, the module's current one is used, which is real after the test. */
export const realTimers: Readonly<TimerFunctions> = {
  get setTimeout() {
    return captured.setTimeout ?? currentTimers.setTimeout;
  },
  get clearTimeout() {
    return captured.clearTimeout ?? currentTimers.clearTimeout;
  },
  get setImmediate() {
    return captured.setImmediate ?? currentTimers.setImmediate;
  },
};

/** Whether the global `setTimeout` is known to be the real one at this moment. */
export function hasRealGlobalTimers(): boolean {
  return setTimeout === captured.setTimeout;
}

function findOriginal<Name extends keyof TimerFunctions>(
  name: Name,
): TimerFunctions[Name] | undefined {
  const functions: TimerFunctions = loadedTimers;
  const loaded = functions[name];
  // The fake functions of Sinon and Vitest have a clock, which keeps the functions that they have replaced.
  const clock: unknown = Reflect.get(loaded, "clock");
  const found: unknown =
    typeof clock === "object" && clock !== null ? Reflect.get(clock, `_${name}`) : loaded;
  return isNamed(found, name) ? found : undefined;
}

/** The fake functions of `node:test` have other names than the real ones. */
function isNamed<Name extends keyof TimerFunctions>(
  value: unknown,
  name: Name,
): value is TimerFunctions[Name] {
  return typeof value === "function" && value.name === name;
}

/**
 * Runs asynchronous code deterministically under virtual time. Each simulated event runs in a `setImmediate` callback
 * of its own, so Node.js runs all promise and `nextTick` callbacks that the event causes before the next event.
 *
 * Virtual time does not wait for real I/O. Only one simulation may run on a thread at a time, because unhandled errors
 * cannot be attributed to one of several.
 */
import process from "node:process";
import type { World } from "@kqueuey/sim";

/** Callbacks that are queued together run without a system call between them. */
const EVENTS_PER_ITERATION = 256;
/** A run with more events is in a busy loop, or waits for something that never happens. */
const EVENTS_MAX = 5_000_000;

/** Runs events until `body` has settled. `onError` receives the errors that would have ended a real process. */
export async function runInVirtualTime<T>(
  world: World,
  body: () => Promise<T>,
  onError: (error: unknown) => void,
): Promise<T> {
  const stepsMax = world.steps + EVENTS_MAX;
  let isRunning = true;
  const stuck = new Promise<never>((_resolve, reject) => {
    const step = (): void => {
      try {
        if (isRunning && (world.steps >= stepsMax || !world.step()))
          reject(new Error(`the run is stuck at ${world.nowMs} ms, after ${world.steps} events`));
      } catch (error) {
        onError(error);
      }
    };
    const refill = (): void => {
      if (!isRunning) return;
      for (let i = 0; i < EVENTS_PER_ITERATION; i++) setImmediate(step);
      setImmediate(refill);
    };
    refill();
  });
  process.on("unhandledRejection", onError).on("uncaughtException", onError);
  try {
    return await Promise.race([body(), stuck]);
  } finally {
    isRunning = false;
    // Node.js has yet to report the rejections of the last event.
    await new Promise((resolve) => setImmediate(resolve));
    process.off("unhandledRejection", onError).off("uncaughtException", onError);
  }
}

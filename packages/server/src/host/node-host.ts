/** Implements the host port with the clocks, timers and secure random source of Node. */
import { setImmediate } from "node:timers";
import { nodeClock } from "./clock.ts";
import type { Host } from "./host-port.ts";
import { randomBytes } from "./random.ts";

/** The host of this process. */
export const nodeHost: Host = {
  monotonicMs: () => nodeClock.monotonicMs(),
  wallMs: () => nodeClock.nowMs(),
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs).unref();
    return () => clearTimeout(timer);
  },
  // The imported function keeps an in-process cluster running in a test that replaces the global timers.
  yield: (run) => void setImmediate(run),
  randomBytes,
};

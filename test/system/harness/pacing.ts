/**
 * Paces the background load and the polling of a test while it waits for nodes to become ready.
 *
 * Until V8 has compiled a node's code, one sender and its worker can occupy a whole core of a slow machine, which
 * starves the node that the test is waiting for. During a long wait, a sender therefore pauses in proportion to the
 * duration of its last call. Senders run at their full rate at all other times, and whenever their calls are quick.
 */
import { setTimeout as pause } from "node:timers/promises";
import { until, type WaitOptions } from "./until.ts";

/** A shorter wait leaves the load unchanged, because tests look up the leader just before they inject a fault. */
const LONG_WAIT_MS = 500;
const PAUSE_PER_CALL_DURATION = 8;
const PAUSE_MS_MAX = 1_000;
/** A probe makes several calls to every node. */
const PROBE_INTERVAL_MS = 150;

/** The waits in progress. Each test file has its own process, and its tests run one after another. */
const waits = new Set<{ readonly startedMs: number }>();

/** Works like `until`, but leaves more CPU time to the nodes that are starting or recovering. */
export async function untilReady<T>(
  probe: () => Promise<T | undefined | false> | T | undefined | false,
  options: WaitOptions,
): Promise<T> {
  const wait = { startedMs: performance.now() };
  waits.add(wait);
  try {
    return await until(probe, { intervalMsMin: PROBE_INTERVAL_MS, ...options });
  } finally {
    waits.delete(wait);
  }
}

/** Pauses a sender whose last call began at `calledAtMs`. The pause lasts `pauseMs`, or more during a long wait. */
export async function pauseAfterCall(calledAtMs: number, pauseMs: number): Promise<void> {
  const nowMs = performance.now();
  const latestMs = nowMs + Math.min(PAUSE_MS_MAX, PAUSE_PER_CALL_DURATION * (nowMs - calledAtMs));
  do {
    await pause(pauseMs);
  } while (performance.now() < latestMs && isInLongWait());
}

function isInLongWait(): boolean {
  return [...waits].some(({ startedMs }) => performance.now() - startedMs > LONG_WAIT_MS);
}

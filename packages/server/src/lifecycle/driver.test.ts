/** Tests when the driver runs the engine, and how it measures the event loop's delay. */
import { monotonic, wallTime } from "@kqueuey/base";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Driver } from "./driver.ts";

beforeEach(() => vi.useFakeTimers({ now: 0 }));
afterEach(() => vi.useRealTimers());

/** Starts a driver whose engine records its runs. `stalledMs` moves the clock without firing the timers. */
function start(sleepMs: number) {
  const engine = { sleepMs, stalledMs: 0, runMs: 0, runs: 0 };
  const now = (): number => Date.now() + engine.stalledMs;
  const clock = { monotonicMs: () => monotonic(now()), nowMs: () => wallTime(now()) };
  const driver = new Driver(clock, (error) => expect.unreachable(String(error)));
  driver.start({
    run: () => {
      engine.runs += 1;
      engine.stalledMs += engine.runMs;
    },
    sleepMs: () => engine.sleepMs,
  });
  return { driver, engine };
}

test("the engine runs at the start and after each sleep, until the driver is stopped", () => {
  const { driver, engine } = start(100);
  vi.advanceTimersByTime(350);
  expect(engine.runs).toBe(4);
  driver.stop();
  vi.advanceTimersByTime(1_000);
  expect(engine.runs).toBe(4);
});

test("a run that asks for a shorter sleep moves the timer forward", () => {
  const { driver, engine } = start(100);
  vi.advanceTimersByTime(5);
  engine.sleepMs = 10;
  driver.wake();
  vi.advanceTimersByTime(15);
  expect(engine.runs).toBe(3);
});

test("a run shortly before the end of a long sleep postpones the timer", () => {
  const { driver, engine } = start(100);
  vi.advanceTimersByTime(95);
  driver.wake();
  vi.advanceTimersByTime(95);
  expect(engine.runs).toBe(2);
  vi.advanceTimersByTime(15);
  expect(engine.runs).toBe(3);
});

test("a stall counts as delay, but a sleep does not", () => {
  const { driver, engine } = start(100);
  vi.advanceTimersByTime(350);
  expect(driver.takeLoopDelayMs()).toBeLessThan(5);
  engine.stalledMs = 700;
  driver.wake();
  vi.advanceTimersByTime(1);
  expect(driver.takeLoopDelayMs()).toBeGreaterThan(600);
  expect(driver.takeLoopDelayMs()).toBe(0);
});

test("an idle node forgets its longest iteration after two minutes", () => {
  const { driver, engine } = start(1_000);
  engine.runMs = 600;
  vi.advanceTimersByTime(1);
  engine.runMs = 0;
  vi.advanceTimersByTime(90_000);
  expect(driver.longestIteration.wallMs).toBe(600);
  vi.advanceTimersByTime(31_000);
  expect(driver.longestIteration.wallMs).toBe(0);
});

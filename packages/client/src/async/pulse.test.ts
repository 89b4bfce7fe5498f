/** Tests that timers share the pulse, and still fire on time and independently of each other. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Pulse } from "./pulse.ts";

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

function createPulse() {
  /** When a timer of the host has fired. */
  const wakeUps: number[] = [];
  /** Whether each pending timer of the host keeps the process alive. */
  const pending = new Map<object, boolean>();
  const pulse = new Pulse({
    nowMs: () => Date.now(),
    schedule: (delayMs, callback, keepsAlive) => {
      const timer = setTimeout(() => {
        pending.delete(timer);
        wakeUps.push(Date.now());
        callback();
      }, delayMs);
      pending.set(timer, keepsAlive);
      return () => {
        pending.delete(timer);
        clearTimeout(timer);
      };
    },
  });
  return { pulse, wakeUps, pending: () => [...pending.values()] };
}

test("long timers that start at different times share their wake-ups, and fire on time", () => {
  const { pulse, wakeUps, pending } = createPulse();
  const fired: number[] = [];
  for (const delayMs of [3_500, 3_400, 1_001]) {
    pulse.schedule(delayMs, () => fired.push(Date.now()));
    vi.advanceTimersByTime(300);
  }
  vi.advanceTimersByTime(10_000);
  expect(fired).toEqual([1_601, 3_500, 3_700]);
  expect(wakeUps).toEqual([1_000, 1_601, 2_000, 3_000, 3_500, 3_700]);
  expect(pending()).toEqual([]);
});

test.each([3_001, 3_333, 3_900])(
  "a timer of %i ms is not delayed by the slow callbacks of earlier pulses",
  (delayMs) => {
    let nowMs = 0;
    const timers: { atMs: number; run(): void }[] = [];
    const pulse = new Pulse({
      nowMs: () => nowMs,
      schedule: (ms, run) => {
        timers.push({ atMs: nowMs + ms, run });
        return vi.fn();
      },
    });
    const slow = (): void => {
      nowMs += 300;
      pulse.onPulse(slow);
    };
    pulse.onPulse(slow);
    let firedMs: number | undefined;
    pulse.schedule(delayMs, () => {
      firedMs = nowMs;
    });
    while (firedMs === undefined && nowMs < 10_000) {
      const next = timers.sort((a, b) => a.atMs - b.atMs).shift();
      nowMs = Math.max(nowMs, next?.atMs ?? Number.POSITIVE_INFINITY);
      next?.run();
    }
    // The process is busy from 3,000 to 3,300 ms.
    expect(firedMs).toBe(Math.max(delayMs, 3_300));
  },
);

test.each([0, 1_500, 2_200])(
  "a timer that is cancelled after %i ms leaves nothing pending",
  (ms) => {
    const { pulse, pending } = createPulse();
    const cancel = pulse.schedule(2_500, vi.fn());
    vi.advanceTimersByTime(ms);
    cancel();
    expect(pending()).toEqual([]);
  },
);

test("a callback can cancel a later one of the same pulse", () => {
  const { pulse } = createPulse();
  const later = vi.fn();
  pulse.onPulse(() => cancel());
  const cancel = pulse.onPulse(later);
  vi.advanceTimersByTime(2_000);
  expect(later).not.toHaveBeenCalled();
});

test("a callback that throws causes an uncaught exception, and does not cancel the others", () => {
  const { pulse } = createPulse();
  const [next, last] = [vi.fn(), vi.fn()];
  pulse.onPulse(() => {
    throw new Error("broken");
  });
  pulse.onPulse(next);
  pulse.schedule(2_500, last);
  expect(() => vi.advanceTimersByTime(1_001)).toThrow("broken");
  vi.advanceTimersByTime(2_000);
  expect([next.mock.calls.length, last.mock.calls.length]).toEqual([1, 1]);
});

test("the pulse keeps the process alive only while a waiter asks for that, and keeps its schedule", () => {
  const { pulse, wakeUps, pending } = createPulse();
  pulse.onPulse(vi.fn(), false);
  expect(pending()).toEqual([false]);
  vi.advanceTimersByTime(300);
  const cancel = pulse.schedule(5_000, vi.fn());
  expect(pending()).toEqual([true]);
  vi.advanceTimersByTime(300);
  cancel();
  expect(pending()).toEqual([false]);
  vi.advanceTimersByTime(5_000);
  expect(wakeUps).toEqual([1_000]);
});

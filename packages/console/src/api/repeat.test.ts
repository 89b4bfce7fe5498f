/** Tests repeating calls and streams as the page is shown and hidden. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { repeat } from "./repeat.ts";

class Page extends EventTarget {
  hidden = false;

  show(isShown: boolean): void {
    this.hidden = !isShown;
    this.dispatchEvent(new Event("visibilitychange"));
  }
}

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test("a call repeats after each interval, and pauses while the page is hidden", async () => {
  const page = new Page();
  let calls = 0;
  const repetition = repeat(async () => void calls++, { everyMs: 2_000, page });
  await vi.advanceTimersByTimeAsync(4_100);
  expect(calls).toBe(3);
  page.show(false);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(calls).toBe(3);
  page.show(true);
  await vi.advanceTimersByTimeAsync(0);
  expect(calls).toBe(4);
  repetition.stop();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(calls).toBe(4);
});

test("a stream is aborted when the page is hidden, and restarted on refresh or when it is shown", async () => {
  const page = new Page();
  const signals: AbortSignal[] = [];
  const call = (signal: AbortSignal): Promise<void> => {
    signals.push(signal);
    return new Promise((resolve) => {
      signal.addEventListener("abort", () => resolve());
    });
  };
  const repetition = repeat(call, { everyMs: 2_000, isStream: true, page });
  await vi.advanceTimersByTimeAsync(60_000);
  expect(signals.length).toBe(1);
  repetition.now();
  await vi.advanceTimersByTimeAsync(0);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
  page.show(false);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, true]);
  page.show(true);
  await vi.advanceTimersByTimeAsync(0);
  expect(signals.length).toBe(3);
  repetition.stop();
  expect(signals[2]?.aborted).toBe(true);
});

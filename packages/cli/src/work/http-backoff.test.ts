/** Tests when and for how long postponed jobs pause the worker. */
import { expect, test } from "vitest";
import { HttpBackoff } from "./http-backoff.ts";

function setUp() {
  let seconds = 0;
  const lines: string[] = [];
  const backoff = new HttpBackoff(
    (_, text) => void lines.push(text),
    () => seconds * 1_000,
  );
  /** Postpones jobs, waits for the end of the pause, and returns its length in seconds. */
  const pauseAfter = (jobs: number, delayMs = 3_600_000): number => {
    const start = seconds;
    for (let job = 0; job < jobs; job++) backoff.recordPostponed(1, 429, delayMs);
    while (backoff.pauseReason !== undefined) seconds += 1;
    return seconds - start;
  };
  return { backoff, lines, pauseAfter };
}

test("the pause doubles up to a minute or Retry-After, and the log gets one line per minute", () => {
  const { lines, pauseAfter } = setUp();
  expect(Array.from({ length: 7 }, () => pauseAfter(300))).toEqual([1, 2, 4, 8, 16, 32, 60]);
  expect(lines).toEqual([
    "HTTP 429 postponed a job by 1h; postponements so far: 1",
    "HTTP 429 postponed a job by 1h; postponements so far: 1801",
  ]);
  expect(pauseAfter(100, 5_000)).toBe(5);
});

test("an accepted job resets the count of postponed jobs and the length of the pause", () => {
  const { backoff, pauseAfter } = setUp();
  expect([pauseAfter(100), pauseAfter(99)]).toEqual([1, 0]);
  backoff.recordAccepted();
  expect([pauseAfter(99), pauseAfter(1)]).toEqual([0, 1]);
});

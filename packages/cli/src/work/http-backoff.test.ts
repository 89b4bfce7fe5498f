/** Tests when and for how long postponed jobs pause the worker or hold their message group. */
import { expect, test } from "vitest";
import { HttpBackoff } from "./http-backoff.ts";

const jobsOf = (groupId?: string, count = 1) => ({ count, groupId });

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
    for (let job = 0; job < jobs; job++) backoff.recordPostponed(jobsOf(), 429, delayMs);
    while (backoff.pauseReason !== undefined) seconds += 1;
    return seconds - start;
  };
  /** Postpones one job of each group in each round, and returns the lengths of the holds in seconds. */
  const holdsAfter = (rounds: number, groups: string[], status = 429, delayMs = 3_600_000) =>
    Array.from({ length: rounds }, () => groups)
      .flat()
      .flatMap((group) => backoff.recordPostponed(jobsOf(group), status, delayMs) ?? [])
      .map((ms) => ms / 1_000);
  const wait = (more: number): void => {
    seconds += more;
  };
  return { backoff, lines, pauseAfter, holdsAfter, wait };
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
  backoff.recordAccepted(jobsOf());
  expect([pauseAfter(99), pauseAfter(1)]).toEqual([0, 1]);
});

test("the hold of a throttled group doubles up to a minute or Retry-After, and the worker never pauses", () => {
  const { backoff, holdsAfter, wait } = setUp();
  for (const seconds of [1, 2, 4, 8, 16, 32, 60, 60]) {
    expect(holdsAfter(99, ["a"])).toEqual([]);
    expect([holdsAfter(200, ["a"]), backoff.pauseReason]).toEqual([[seconds], undefined]);
    wait(seconds);
  }
  expect(holdsAfter(100, ["a"], 429, 5_000)).toEqual([5]);
});

test("an accepted job resets only the count of its own group", () => {
  const { backoff, holdsAfter } = setUp();
  expect(holdsAfter(99, ["a", "b"])).toEqual([]);
  backoff.recordAccepted(jobsOf("b"));
  expect([holdsAfter(1, ["a"]), holdsAfter(1, ["b"])]).toEqual([[1], []]);
});

test("a batch of one throttled group holds that group and does not pause the worker", () => {
  const { backoff } = setUp();
  expect(backoff.recordPostponed(jobsOf("a", 100), 429, 5_000)).toBe(1_000);
  expect(backoff.pauseReason).toBeUndefined();
});

const groupsOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `${at}`);

test.each([1, 100])(
  "a server that responds with 503 to all of %d groups pauses the worker",
  (count) => {
    const { backoff, holdsAfter, wait } = setUp();
    for (const seconds of [1, 2, 4]) {
      expect(holdsAfter(100 / count, groupsOf(count), 503)).toEqual([]);
      expect(backoff.pauseReason).toContain(`HTTP 503 (backing off for ${seconds}s)`);
      wait(seconds);
    }
  },
);

test("99 throttled groups are put on hold, and never pause the worker for the others", () => {
  const { backoff, holdsAfter, wait } = setUp();
  for (const seconds of [1, 2, 4]) {
    expect(holdsAfter(100, groupsOf(99))).toEqual(Array(99).fill(seconds));
    expect(backoff.pauseReason).toBeUndefined();
    wait(seconds);
  }
});

test("every 100 throttled groups pause the worker for a second, and never for longer", () => {
  const { backoff, holdsAfter, wait } = setUp();
  for (let round = 0; round < 5; round++) {
    holdsAfter(1, groupsOf(100));
    expect(backoff.pauseReason).toContain("HTTP 429 (backing off for 1s)");
    wait(1);
    expect(backoff.pauseReason).toBeUndefined();
  }
});

test("groups that were throttled while others were served do not add up to a pause", () => {
  const { backoff, holdsAfter } = setUp();
  holdsAfter(1, groupsOf(99));
  backoff.recordAccepted(jobsOf("served"));
  holdsAfter(1, ["another"]);
  expect(backoff.pauseReason).toBeUndefined();
});

test.each([
  [9_999, [1]],
  [10_000, []],
])(
  "after %d other throttled groups, the 100th 429 of a group starts the holds %j",
  (count, holds) => {
    const { holdsAfter } = setUp();
    holdsAfter(99, ["first"]);
    holdsAfter(1, groupsOf(count));
    expect(holdsAfter(1, ["first"])).toEqual(holds);
  },
);

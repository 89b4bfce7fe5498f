/** Tests how a worker on a FIFO queue sizes its polls. */
import { expect, test } from "vitest";
import { GROUP_POLLS_MAX, GroupPrefetch, type WorkerLoad } from "./group-prefetch.ts";

const EMPTY: WorkerLoad = {
  concurrency: 10,
  prefetch: 10,
  isPrefetchFixed: false,
  heads: 0,
  blocked: 0,
  polls: 0,
  requested: 0,
};

/** Returns the sizes of the polls that would be started one after another. */
function pollSizes(polls: GroupPrefetch, load: Partial<WorkerLoad>): number[] {
  const all: number[] = [];
  while (all.length < GROUP_POLLS_MAX) {
    const requested = all.reduce((sum, each) => sum + each, 0);
    const wanted = polls.nextPollSize({ ...EMPTY, ...load, polls: all.length, requested });
    if (wanted === 0) break;
    all.push(wanted);
  }
  return all;
}

test("polls request more messages when responses hold many messages per group, and fewer when they hold one per group", () => {
  const polls = new GroupPrefetch();
  const [before = 0] = pollSizes(polls, {});
  polls.recordResponse(before, before, before);
  expect(pollSizes(polls, {})[0]).toBe(before);
  for (const requested of [4, 8, 16]) polls.recordResponse(requested, 1, requested);
  expect(pollSizes(polls, {})[0]).toBeGreaterThan(5 * before);
  polls.recordResponse(10, 10, 20);
  expect(pollSizes(polls, {})[0]).toBe(before);
});

test("free handlers get one message each, even when blocked messages fill the prefetch capacity", () => {
  const polls = new GroupPrefetch();
  polls.recordResponse(20, 1, 20);
  expect(pollSizes(polls, { heads: 1, blocked: 5_000 })).toEqual(Array(9).fill(1));
  expect(pollSizes(polls, { heads: 10, blocked: 5_000 })).toEqual([]);
});

test.each([0, 1, 7, 30])(
  "at most %i messages are prefetched when prefetch is configured",
  (configured) => {
    for (const heads of [0, 3, 10]) {
      const polls = new GroupPrefetch();
      polls.recordResponse(20, 1, 20);
      const all = pollSizes(polls, { prefetch: configured, isPrefetchFixed: true, heads });
      const sum = all.reduce((total, each) => total + each, heads);
      expect(sum).toBeLessThanOrEqual(10 + configured);
      // Each poll may return a single group, of which only one message can start.
      expect(sum - all.length - heads).toBeLessThanOrEqual(configured);
    }
  },
);

test("slow handlers get one message per poll, up to the prefetch count", () => {
  const polls = new GroupPrefetch();
  polls.recordResponse(20, 1, 20);
  for (let i = 0; i < 10; i++) polls.recordDuration(1_000);
  expect(pollSizes(polls, { heads: 15 })).toEqual([1, 1, 1, 1, 1]);
  for (let i = 0; i < 40; i++) polls.recordDuration(1);
  expect(pollSizes(polls, {})[0]).toBeGreaterThan(1);
});

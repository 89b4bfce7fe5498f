/** Tests how a worker on a FIFO queue sizes its polls. */
import { expect, test } from "vitest";
import { GROUP_POLLS_MAX, GroupPrefetch, type WorkerLoad } from "./group-prefetch.ts";

const EMPTY: WorkerLoad = {
  concurrency: 10,
  prefetch: 10,
  isPrefetchFixed: false,
  first: 0,
  blocked: 0,
  polls: 0,
  requested: 0,
};

/** Returns the sizes of the polls that would be started one after another. */
function askedBy(polls: GroupPrefetch, hand: Partial<WorkerLoad>): number[] {
  const all: number[] = [];
  while (all.length < GROUP_POLLS_MAX) {
    const requested = all.reduce((sum, each) => sum + each, 0);
    const wanted = polls.nextPollSize({ ...EMPTY, ...hand, polls: all.length, requested });
    if (wanted === 0) break;
    all.push(wanted);
  }
  return all;
}

test("groups that turn out long are fetched by more messages at a time, short ones are not", () => {
  const polls = new GroupPrefetch();
  const [before = 0] = askedBy(polls, {});
  polls.recordResponse(before, before, before);
  expect(askedBy(polls, {})[0]).toBe(before);
  for (const asked of [4, 8, 16]) polls.recordResponse(asked, 1, asked);
  expect(askedBy(polls, {})[0]).toBeGreaterThan(5 * before);
  polls.recordResponse(10, 10, 20);
  expect(askedBy(polls, {})[0]).toBe(before);
});

test("free handlers get messages, one at a time, though others that wait for their group take all room", () => {
  const polls = new GroupPrefetch();
  polls.recordResponse(20, 1, 20);
  expect(askedBy(polls, { first: 1, blocked: 5_000 })).toEqual(Array(9).fill(1));
  expect(askedBy(polls, { first: 10, blocked: 5_000 })).toEqual([]);
});

test.each([0, 1, 7, 30])(
  "no more than %i messages are fetched ahead when that was told",
  (told) => {
    for (const first of [0, 3, 10]) {
      const polls = new GroupPrefetch();
      polls.recordResponse(20, 1, 20);
      const all = askedBy(polls, { prefetch: told, isPrefetchFixed: true, first });
      const sum = all.reduce((total, each) => total + each, first);
      expect(sum).toBeLessThanOrEqual(10 + told);
      // Each poll may return a single group, of which only one message can start.
      expect(sum - all.length - first).toBeLessThanOrEqual(told);
    }
  },
);

test("slow handlers get messages one at a time, as far as they may be fetched ahead", () => {
  const polls = new GroupPrefetch();
  polls.recordResponse(20, 1, 20);
  for (let i = 0; i < 10; i++) polls.recordDuration(1_000);
  expect(askedBy(polls, { first: 15 })).toEqual([1, 1, 1, 1, 1]);
  for (let i = 0; i < 40; i++) polls.recordDuration(1);
  expect(askedBy(polls, {})[0]).toBeGreaterThan(1);
});

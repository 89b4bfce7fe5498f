/** Tests the sampling of commit latency. */
import { type MonotonicMs, monotonic } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CommitTimes } from "./commit-times.ts";

function at(ms: number): MonotonicMs {
  return monotonic(ms);
}

test("commit latency is measured from the engine iteration that appended an entry to the iteration that applied it", () => {
  const log = { isLeader: true, last: 7, applied: 7 };
  const commits = new CommitTimes({
    isLeader: () => log.isLeader,
    lastIndex: () => log.last,
    appliedIndex: () => log.applied,
  });
  const counted = (): number => [...commits.times.buckets()].at(-1)?.count ?? 0;
  commits.sample(at(100));
  log.last = 8;
  commits.sample(at(110));
  log.last = 9;
  commits.sample(at(112));
  expect(counted()).toBe(0);
  log.applied = 9;
  commits.sample(at(114));
  expect(counted()).toBe(1);
  expect(commits.times.sumSeconds).toBeCloseTo(0.004);

  // The sample is discarded if the node loses leadership.
  commits.sample(at(130));
  log.last = 10;
  commits.sample(at(131));
  log.isLeader = false;
  commits.sample(at(132));
  Object.assign(log, { isLeader: true, applied: 10 });
  commits.sample(at(500));
  expect(counted()).toBe(1);
});

/** Tests the sampling of commit latency. */
import { type MonotonicMs, monotonic } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CommitTimes } from "./commit-times.ts";

function at(ms: number): MonotonicMs {
  return monotonic(ms);
}

test("commit latency is measured from the engine iteration that appended an entry to the iteration that applied it", () => {
  const log = { isLeader: true, raft: { lastIndex: 7 }, machine: { appliedIndex: 7 } };
  const logs = [{ isLeader: false, raft: { lastIndex: 1 }, machine: { appliedIndex: 1 } }, log];
  const commits = new CommitTimes();
  const counted = (): number => [...commits.times.buckets()].at(-1)?.count ?? 0;
  commits.sample(logs, at(100));
  log.raft.lastIndex = 8;
  commits.sample(logs, at(110));
  log.raft.lastIndex = 9;
  commits.sample(logs, at(112));
  expect(counted()).toBe(0);
  log.machine.appliedIndex = 9;
  commits.sample(logs, at(114));
  expect(counted()).toBe(1);
  expect(commits.times.sumSeconds).toBeCloseTo(0.004);

  // The sample is discarded if the node loses leadership.
  commits.sample(logs, at(130));
  log.raft.lastIndex = 10;
  commits.sample(logs, at(131));
  log.isLeader = false;
  commits.sample(logs, at(132));
  Object.assign(log, { isLeader: true, machine: { appliedIndex: 10 } });
  commits.sample(logs, at(500));
  expect(counted()).toBe(1);
});

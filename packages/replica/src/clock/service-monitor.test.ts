/** Tests the outages that a leader must detect although its group has had a leader. */
import { clusterTime, groupId, logIndex } from "@kqueuey/base";
import { expect, test } from "vitest";
import { ServiceMonitor } from "./service-monitor.ts";

/** Returns the monitor of a data replica that has been in service until the time 10,000. */
function inService() {
  const state = {
    appliedIndex: logIndex(0),
    now: clusterTime(0),
    graceStartMs: 0,
    mayHaveWorkerLeases: true,
    isCurrent: true,
  };
  const monitor = new ServiceMonitor({
    group: groupId(1),
    machine: () => state,
    isMetadataCurrent: () => state.isCurrent,
  });
  for (let ms = 0; ms <= 10_000; ms += 500) monitor.recordLeaderContact(ms, ms);
  return { state, monitor };
}

test.each([
  ["its node refuses calls", false, false],
  ["it commits nothing", true, true],
])("a leader starts graces while %s, and once afterwards", (_, isCurrent, isWaiting) => {
  const { state, monitor } = inService();
  state.isCurrent = isCurrent;
  for (let ms = 10_000; ms < 20_000; ms += 500) {
    monitor.recordLeaderRun(ms, isWaiting);
    expect(monitor.startsGrace(ms, ms)).toBe(ms > 12_000);
  }
  Object.assign(state, { isCurrent: true, appliedIndex: 1, graceStartMs: 15_000 });
  monitor.recordLeaderRun(20_000, isWaiting);
  expect(monitor.isGraceDue(20_000, 20_000)).toBe(true);
  state.graceStartMs = 20_000;
  expect(monitor.startsGrace(20_010, 20_010)).toBe(false);
});

test("a leader starts the grace that its briefly resumed predecessor did not commit", () => {
  const { monitor } = inService();
  monitor.recordLeaderContact(60_000, 60_000);
  expect(monitor.startsGrace(61_000, 61_000)).toBe(true);
});

test("a replica that was cut off alone starts no grace when it takes over", () => {
  const { state, monitor } = inService();
  state.now = clusterTime(59_900);
  monitor.recordLeaderContact(60_000, 60_000);
  expect(monitor.startsGrace(61_000, 61_000)).toBe(false);
});

test("a group without the leases of workers gets no grace", () => {
  const { state, monitor } = inService();
  state.mayHaveWorkerLeases = false;
  expect(monitor.startsGrace(60_000, 60_000)).toBe(false);
});

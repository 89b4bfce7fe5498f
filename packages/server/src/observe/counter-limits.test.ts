/** Tests the warning of counters that approach their limits. */
import { CLUSTER_TIME_END, ENTRY_INDEX_END } from "@kqueuey/queue";
import { expect, test, vi } from "vitest";
import { checkCounters } from "./counter-limits.ts";

const INDEX = 0.75 * ENTRY_INDEX_END;

test.each([
  [INDEX - 1, 0, undefined],
  [INDEX, 0, "the log index of group 2 is at 75 %"],
  [INDEX, CLUSTER_TIME_END - 1, "the cluster time of group 1 is at 99 %"],
])("at log index %d and cluster time %d, the warning is: %s", (appliedIndex, now, why) => {
  const set = vi.fn();
  const replicas = [
    { group: 1, machine: { appliedIndex: 1, now } },
    { group: 2, machine: { appliedIndex, now: 0 } },
  ];
  checkCounters(replicas, { set });
  expect(set).toHaveBeenCalledWith("counter.high", why !== undefined, { why });
});

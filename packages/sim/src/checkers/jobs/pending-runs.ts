/**
 * Checks that no run of a schedule is pending at the end. The simulation ends once the queues have drained, and gives
 * the runs the same time. This check excuses nothing, whereas `overdue-schedules` lets a run wait for disk space or
 * memory.
 */
import { unfinished } from "../checker.ts";
import type { JobCheck } from "./job-facts.ts";

/** Reports each run that group 0 has accepted and not settled. */
export const pendingRuns: JobCheck = {
  name: "pending-runs",
  promise: "no scheduled run is pending once the queues have drained",
  *check({ pendingRuns: pending }) {
    for (const { key, index } of pending)
      yield unfinished(`the run of ${key} from index ${index} never reached its queue`);
  },
};

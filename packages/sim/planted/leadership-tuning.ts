/** The plan on which the leadership scenarios run. */
import type { Plan } from "../src/plan.ts";
import { faultFree, withLoad } from "./tuning.ts";

/** Leaders return to their preferred nodes this soon, so that a short run shows whether that undoes a transfer. */
export const HAND_OVER_AFTER_MS = 1_000;

/** Returns a fault-free plan with data groups and almost no load. */
export function withQuickHandovers(plan: Plan, nodes = 3): Plan {
  const groups = {
    zones: 0,
    deadAfterMs: 600_000,
    handOverAfterMs: HAND_OVER_AFTER_MS,
  };
  return withLoad(
    { ...faultFree(plan, nodes), groups },
    { senders: 1, workers: 0, pauseMs: 10_000 },
  );
}

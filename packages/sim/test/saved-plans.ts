/** Divides the plans that have failed before between the gate and the full suite, so that the gate does not grow. */
import { ENGINE_SIMULATOR } from "../src/campaign/engine-simulator.ts";
import { readRegressions } from "../src/campaign/regressions.ts";
import type { Plan } from "../src/plan.ts";

interface SavedPlan {
  readonly symptom: string;
  readonly plan: Plan;
}

const NEWEST_COUNT = 1;
const all = readRegressions(ENGINE_SIMULATOR);

/** The end of `seeds/regressions.json`, which the gate replays. One plan can take a minute. */
export const NEWEST_PLANS: readonly SavedPlan[] = all.slice(-NEWEST_COUNT);

/** The other entries, which only the full suite replays. */
export const OLDER_PLANS: readonly SavedPlan[] = all.slice(0, -NEWEST_COUNT);

/** The suite of the bugs that are planted in the engine packages. */
import { type Plan, planOf } from "../src/plan.ts";
import type { PlantedBug } from "./bug.ts";
import { PLANTED_BUGS } from "./catalogue.ts";
import type { ScenarioName } from "./scenario-name.ts";
import type { Suite } from "./suite.ts";

/** A plan whose fault phase may be replaced by a scripted scenario. */
export interface ScriptedPlan extends Plan {
  readonly scenario: ScenarioName | undefined;
}

/** The length of the fault phase in virtual ms, unless the bug's plan overrides it. */
const FAULTY_MS = 8_000;

/** The engine's planted bugs. Their plans are already tuned to be small, so shrinking only shortens the fault phase. */
export const ENGINE_SUITE: Suite<PlantedBug, ScriptedPlan> = {
  script: "sim:planted",
  bugs: PLANTED_BUGS,
  pinFile: new URL("pins.jsonl", import.meta.url),
  workerFile: new URL("trial-worker.ts", import.meta.url),
  planOf(bug, seed) {
    const plan = planOf(seed, { faultyMs: FAULTY_MS });
    return { ...(bug.plan?.(plan) ?? plan), scenario: bug.scenario };
  },
  async shrink(plan, firstFailing) {
    if (plan.scenario !== undefined) return plan;
    const shorter = [4, 2].map((divisor) => {
      const faultyMs = Math.ceil(plan.faultyMs / divisor);
      return { ...plan, faultyMs, faults: plan.faults.filter(({ atMs }) => atMs < faultyMs) };
    });
    const at = await firstFailing(shorter);
    return at === undefined ? plan : (shorter[at] ?? plan);
  },
};

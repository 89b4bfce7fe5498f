/** Entry point of the bundle that runs the engine's planted bugs on a worker thread. */
import { execute } from "../src/run.ts";
import type { ScriptedPlan } from "./engine-suite.ts";
import { SCENARIOS } from "./scenarios.ts";
import { serveTrials } from "./trial-messages.ts";

serveTrials<ScriptedPlan>(
  ({ scenario, ...plan }, onViolation) =>
    execute(plan, scenario && SCENARIOS[scenario], { onViolation }).violations,
);

/** Entry point of the bundle that runs the engine's planted bugs on a worker thread. */
import { execute } from "../src/run.ts";
import type { ScriptedPlan } from "./engine-suite.ts";
import { SCENARIOS } from "./scenarios.ts";
import { serveTrials } from "./trial-messages.ts";

/** Patches are not type-checked. One that uses a renamed identifier crashes the nodes, which proves nothing. */
const OUTDATED_PATCH = /ReferenceError|is not a function/;

serveTrials<ScriptedPlan>(({ scenario, ...plan }, onViolation) => {
  const { violations, trace } = execute(plan, scenario && SCENARIOS[scenario], { onViolation });
  const crash = trace.find((line) => OUTDATED_PATCH.test(line));
  if (crash !== undefined) throw new Error(`the bug's replacement text may be outdated: ${crash}`);
  return violations;
});

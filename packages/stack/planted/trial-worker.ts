/** Entry point of the bundle that runs the stack's planted bugs on a worker thread. */
import { serveTrials } from "../../sim/planted/trial-messages.ts";
import type { StackPlan } from "../src/run/stack-plan.ts";
import { runStack } from "../src/run/stack-run.ts";

serveTrials<StackPlan>(async (plan) => (await runStack(plan)).violations);

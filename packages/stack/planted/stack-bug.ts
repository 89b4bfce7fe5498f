/** The definition of a bug that is planted in the stack. */
import type { Bug, Patch } from "../../sim/planted/bug.ts";
import { type Check, PROMISES } from "../src/checks/findings.ts";
import type { StackPlan } from "../src/run/stack-plan.ts";
import type { WorkloadPlan } from "../src/workload/workload-plan.ts";

/** A bug with the run that exposes it. */
export interface StackBug extends Bug {
  /** The changes to a small run on one node. Without them, the ordinary seeds must find the bug. */
  readonly tuning:
    | Partial<
        WorkloadPlan &
          Pick<
            StackPlan,
            | "faults"
            | "secured"
            | "flood"
            | "unique"
            | "fanIn"
            | "flows"
            | "letters"
            | "tenants"
            | "importPartitions"
            | "incident"
            | "cacheCap"
          >
      >
    | undefined;
}

/** Returns a bug with one patch, which one check must catch. */
export function bug(
  name: string,
  check: Check | "internal-error",
  { tuning, ...patch }: Patch & Partial<Pick<StackBug, "tuning">>,
): StackBug {
  const promise = PROMISES[check === "internal-error" ? "valid-calls" : check];
  return {
    name,
    promise,
    patches: [patch],
    caughtBy: [check],
    seedsMax: tuning ? 10 : 100,
    tuning,
  };
}

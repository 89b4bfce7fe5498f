/** The suite of the bugs that only the checks of stack runs must catch. */
import { shrink } from "@kqueuey/sim/campaign";
import type { Suite } from "../../sim/planted/suite.ts";
import { PLAIN_CLUSTER } from "../src/cluster/cluster-plan.ts";
import { STACK_SIMULATOR } from "../src/run/simulator.ts";
import { planOfSeed, type StackPlan, withFlood, withIncident } from "../src/run/stack-plan.ts";
import { PLAIN_WORKLOAD, type WorkloadPlan } from "../src/workload/workload-plan.ts";
import { STACK_BUGS } from "./catalogue.ts";
import type { StackBug } from "./stack-bug.ts";

const SMALL_WORKLOAD: WorkloadPlan = {
  ...PLAIN_WORKLOAD,
  features: ["history"],
  workers: ["single"],
  attempts: 3,
  leaseMs: 2_000,
  batchMax: 8,
  sendPauseMs: 100,
  unusualEvery: 5,
};

/** The stack's planted bugs. */
export const STACK_SUITE: Suite<StackBug, StackPlan> = {
  script: "stack:planted",
  bugs: STACK_BUGS,
  pinFile: new URL("pins.jsonl", import.meta.url),
  workerFile: new URL("trial-worker.ts", import.meta.url),
  planOf({ tuning, caughtBy }, seed) {
    if (tuning === undefined) return planOfSeed(seed, { cluster: false });
    const { faults = [], secured = false, flood, unique, importPartitions, ...rest } = tuning;
    const { incident, cacheCap, fanIn, flows, letters, tenants, ...changes } = rest;
    const workload = { ...SMALL_WORKLOAD, seed, ...changes };
    const plan = { ...PLAIN_CLUSTER, seed, secured, workload, faults, faultyMs: 2_000 };
    if (incident !== undefined) return withIncident({ ...plan, faultyMs: 1 }, incident);
    if (cacheCap !== undefined) return { ...plan, cacheCap, faultyMs: 1 };
    if (caughtBy.includes("holders")) return { ...plan, checksHolders: true };
    if (caughtBy.includes("side-effects")) return { ...plan, hasTeardowns: true };
    if (unique !== undefined) return { ...plan, unique };
    if (fanIn !== undefined) return { ...plan, fanIn };
    if (flows !== undefined) return { ...plan, flows };
    if (letters !== undefined) return { ...plan, letters };
    if (tenants !== undefined) return { ...plan, tenants };
    if (importPartitions !== undefined) return { ...plan, importPartitions };
    return flood === undefined ? plan : withFlood(plan, flood);
  },
  shrink: (plan, firstFailing) => shrink(plan, firstFailing, STACK_SIMULATOR.simplifications),
};

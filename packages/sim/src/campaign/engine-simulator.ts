/** The engine simulator, which `npm run sim` runs. */
import { FAN_IN_SITUATION_NAMES } from "../checkers/jobs/fan-in-situations.ts";
import { SITUATION_NAMES } from "../checkers/topics/situations.ts";
import { type Plan, planOf } from "../plan.ts";
import { PARTS_WITH_GROUPS } from "../plans/run-kind.ts";
import { planOfSeed } from "../plans/seed-plan.ts";
import { MIX_FEATURES } from "../report/mix.ts";
import { execute } from "../run.ts";
import { SIMPLIFICATIONS } from "../shrink/simplifications.ts";
import { plainWorkload } from "../workload/plan.ts";
import type { Program } from "./simulator.ts";

/** Simulates the engines of a cluster, without servers or client libraries. */
export const ENGINE_SIMULATOR: Program<Plan> = {
  script: "sim",
  summary: "Simulates the engines of whole clusters under virtual time, with faults and checkers.",
  worker: new URL("./trial-worker.ts", import.meta.url),
  regressions: new URL("../../seeds/regressions.json", import.meta.url),
  parts: {
    groups: "data groups (default: seven of ten seeds)",
    partitions: "partitioned queues (default: half of the seeds with data groups)",
    jobs: "job control; the flag also counts the situations of fan-in (default: three of ten seeds)",
    topics: "topics; the flag also counts their rare situations (default: three of ten seeds)",
    migration: "a start from old data (default: one of ten seeds)",
    shortage: "too little disk space or memory in a new cluster (default: four of thirty seeds)",
  },
  conflictOf({ groups, ...choices }) {
    const dependent = PARTS_WITH_GROUPS.find((name) => choices[name] === true);
    if (dependent === undefined || groups !== false) return undefined;
    return `--${dependent} needs data groups: omit --no-groups`;
  },
  planOfSeed,
  sample: { ...planOf(1, { faultyMs: 1_000 }), faults: [], workload: plainWorkload(0) },
  execute,
  simplifications: SIMPLIFICATIONS,
  describeSize({ faults, nodes, faultyMs, workload }) {
    const { senders, workers, readers, administrators, movers, queues } = workload;
    const clients = senders + workers + readers + administrators + movers;
    return (
      `${faults.length} faults, ${nodes} nodes, ${faultyMs / 1_000} s, ${clients} clients, ` +
      `${queues.length} queues`
    );
  },
  features: MIX_FEATURES,
  situationsOf: ({ jobs, topics }) => [
    ...(jobs === true ? FAN_IN_SITUATION_NAMES : []),
    ...(topics === true ? SITUATION_NAMES : []),
  ],
};

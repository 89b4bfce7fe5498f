/** Runs the plans that are tuned to reach every situation of flows. */
import { expect, test } from "vitest";
import { withFlows, withParents } from "../planted/fan-in-tuning.ts";
import { withPartitionedJobs, withRestarts } from "../planted/job-tuning.ts";
import { withSmallFiles } from "../planted/tuning.ts";
import { FLOW_SITUATION_NAMES } from "../src/checkers/jobs/fan-in-situations.ts";
import { type Plan, planOf } from "../src/plan.ts";
import { useSimulatorThread } from "./simulator-thread.ts";

/** A change of timing may move a situation out of the first seed of its plan. */
const SEEDS_MAX = 6;
const JOINS = { join: 5_000, repeat: 10_000, lostSend: 1_500 };
const run = useSimulatorThread();

const PLANS: readonly ((plan: Plan) => Plan)[] = [
  (plan) => {
    const tuning = { hasDeadLetters: true, rates: { release: 3_000 } } as const;
    const parents = withParents(plan, tuning, { sparse: 3_000 });
    return withRestarts(withSmallFiles(withFlows(parents, { burst: 500, ...JOINS })));
  },
  (plan) => {
    const tuning = {
      hasDeadLetters: true,
      rates: { release: 5_000 },
      jobRates: { slot: 3_000 },
    } as const;
    const rates = { cancel: 7_000, interrupt: 4_000, repair: 3_000, ...JOINS };
    return withFlows(withParents(plan, tuning, { nested: 2_500 }), rates);
  },
  (plan) => {
    const clients = { fanIn: withParents(plan).jobs?.jobs?.fanIn };
    const load = { senders: 0, workers: 4, otherPauseMs: 200, waitMsMax: 50 };
    return withFlows(withPartitionedJobs(plan, { clients, load }), { cancel: 2_000, ...JOINS });
  },
];

test("every situation of flows occurs in a run without a violation", async () => {
  const missing = new Set(FLOW_SITUATION_NAMES);
  for (let seed = 1; seed <= SEEDS_MAX && missing.size > 0; seed++) {
    for (const tune of PLANS) {
      const { violations, situations } = await run(tune(planOf(seed, { faultyMs: 4_000 })));
      expect(violations).toEqual([]);
      for (const name of situations) missing.delete(name);
    }
  }
  expect([...missing]).toEqual([]);
});

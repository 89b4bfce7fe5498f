/** Runs the plans that are tuned to reach each rare situation of topics. */
import { describe, expect, test } from "vitest";
import { SITUATION_PLANS } from "../planted/topic-tuning.ts";
import { SITUATION_NAMES } from "../src/checkers/topics/situations.ts";
import { planOf } from "../src/plan.ts";
import { useSimulatorThread } from "./simulator-thread.ts";

/** The plan of this situation runs twice, to check that the topic workload is deterministic. */
const REPEATED_SITUATION = 7;
/** A change of timing may move a situation out of the first seed of its plan. */
const SITUATION_SEEDS_MAX = 6;
const FAULTY_MS = 4_000;
const run = useSimulatorThread();

describe("simulation of topics", () => {
  const rows = new Set(SITUATION_NAMES.map((name) => Number.parseInt(name, 10)));

  test.each([...rows])("every form of situation %i occurs without a violation", async (row) => {
    const missing = new Set(SITUATION_NAMES.filter((name) => name.startsWith(`${row}.`)));
    for (let seed = 1; seed <= SITUATION_SEEDS_MAX && missing.size > 0; seed++) {
      for (const tune of SITUATION_PLANS[row] ?? []) {
        const plan = tune(planOf(seed, { faultyMs: FAULTY_MS }));
        const { violations, situations } = await run(plan, row === REPEATED_SITUATION);
        expect(violations).toEqual([]);
        for (const name of situations) missing.delete(name);
      }
    }
    expect([...missing]).toEqual([]);
  });
});

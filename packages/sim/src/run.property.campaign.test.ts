/** Runs tuned plans and the newest recorded regression through the simulator. Campaigns run the plans of seeds. */

import { describe, expect, test } from "vitest";
import { withJobLoad, withRestarts } from "../planted/job-tuning.ts";
import { withTopicLoad } from "../planted/topic-tuning.ts";
import { faultFree } from "../planted/tuning.ts";
import { NEWEST_PLANS } from "../test/saved-plans.ts";
import { useSimulatorThread } from "../test/simulator-thread.ts";
import { planOf } from "./plan.ts";

const FAULTY_MS = 4_000;
const run = useSimulatorThread();

describe("the features that a run reports", () => {
  test("a run with one group uses the commands of the highest level", async () => {
    const { violations, features } = await run(faultFree(planOf(1, { faultyMs: FAULTY_MS })));
    expect(violations).toEqual([]);
    expect(features).toEqual(
      expect.arrayContaining([
        "highest feature level from the start",
        "one Raft group",
        "stored batches",
        "range tombstones",
      ]),
    );
  });

  test("a topic workload that never publishes does not count as topics", async () => {
    const plan = withTopicLoad(planOf(1, { faultyMs: FAULTY_MS }), { publishers: 0 });
    const { features } = await run(plan);
    expect(features).toContain("data groups");
    expect(features).not.toContain("topics");
  });
});

describe("recorded regressions", () => {
  test.each(NEWEST_PLANS)("does not recur: $symptom", async ({ plan }) => {
    expect((await run(plan)).violations).toEqual([]);
  });
});

test("a tick that a jump of the clock makes missed may be withdrawn in a run with a full disk", async () => {
  const plan = withJobLoad(planOf(1, { faultyMs: FAULTY_MS }), {
    clients: { schedules: 1 },
    load: { senders: 0, workers: 1 },
  });
  // A tick is pending most of the time while the schedule catches up with the previous jump.
  const jumps = [1, 1, 1, 1, 1, 1, 1, 1, -8].map(
    (hours, at) =>
      ({
        kind: "clock-jump",
        atMs: 500 + 37 * at,
        victim: "leader",
        byMs: hours * 3_600_000,
      }) as const,
  );
  const fullDisk = {
    kind: "full-disk",
    atMs: 2_000,
    victim: "follower",
    freeBytes: 0,
    durationMs: 100,
  } as const;
  expect((await run({ ...plan, faults: [...jumps, fullDisk] })).violations).toEqual([]);
});

test("removals that race with workers, replacements and restarts cause no violations", async () => {
  const plan = withJobLoad(planOf(1, { faultyMs: FAULTY_MS }), {
    clients: { operators: 2 },
    settings: { historyMs: 3_000 },
    rates: { release: 3_000 },
    jobRates: { slot: 5_000, ttl: 3_000, result: 5_000, removal: 5_000 },
    hasDeadLetters: true,
  });
  expect((await run(withRestarts(plan))).violations).toEqual([]);
});

test("dead letters that return to their slots cause no violations", async () => {
  const plan = withJobLoad(planOf(1, { faultyMs: FAULTY_MS }), {
    clients: { operators: 2 },
    rates: { release: 5_000 },
    jobRates: { slot: 10_000, ttl: 3_000, result: 5_000, redrive: 2_000 },
    hasDeadLetters: true,
  });
  expect((await run(plan)).violations).toEqual([]);
});

/** Replays the older plans that have failed before. The gate replays the newest ones. */
import { expect, test } from "vitest";
import { OLDER_PLANS } from "./saved-plans.ts";
import { useSimulatorThread } from "./simulator-thread.ts";

const run = useSimulatorThread();

test.each(OLDER_PLANS)("does not recur: $symptom", async ({ plan }) => {
  expect((await run(plan)).violations).toEqual([]);
});

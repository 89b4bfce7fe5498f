/** Tests the shrinking of nemesis plans, with a function in place of the cluster. */
import { expect, test, vi } from "vitest";
import { type Plan, planOf } from "./plan.ts";
import { shrinkPlan } from "./shrink.ts";

const PLAN = planOf(1, 8);
const CAUSES = PLAN.faults.filter((_, index) => index === 2 || index === 7);
const VIOLATION = "node 1 exited unexpectedly: first output";
const NO_LIMIT = new AbortController().signal;

function run({ faults }: Plan): Promise<string[]> {
  const fails = CAUSES.every((fault) => faults.includes(fault));
  return Promise.resolve([fails ? "node 2 exited unexpectedly: other output" : "drains: no"]);
}

test("a plan shrinks to the faults that cause the same kind of violation", async () => {
  expect(await shrinkPlan(PLAN, VIOLATION, run, NO_LIMIT)).toEqual({ ...PLAN, faults: CAUSES });
});

test("a plan whose failure does not recur is not shrunk", async () => {
  expect(await shrinkPlan(PLAN, "ends-once: lost", run, NO_LIMIT)).toBeUndefined();
});

test("shrinking starts no run after its time limit", async () => {
  const limit = new AbortController();
  const slowRun = vi.fn((plan: Plan) => run(plan).finally(() => limit.abort()));
  expect(await shrinkPlan(PLAN, VIOLATION, slowRun, limit.signal)).toEqual(PLAN);
  expect(slowRun).toHaveBeenCalledOnce();
});

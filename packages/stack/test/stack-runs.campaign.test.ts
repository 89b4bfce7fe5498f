/** Replays the plans that have failed before, and keeps the planted bugs and the list of the checks current. */
import { readFileSync } from "node:fs";
import { readRegressions } from "@kqueuey/sim/campaign";
import { expect, test } from "vitest";
import { catalogueErrors } from "../../sim/planted/suite.ts";
import { STACK_SUITE } from "../planted/stack-suite.ts";
import { PROMISES } from "../src/checks/findings.ts";
import { STACK_SIMULATOR } from "../src/run/simulator.ts";
import type { StackPlan } from "../src/run/stack-plan.ts";

const regressions = new URL("../seeds/regressions.json", import.meta.url);

for (const { symptom, plan } of readRegressions<StackPlan>({ ...STACK_SIMULATOR, regressions })) {
  test(`regression: ${symptom}`, async () => {
    const { violations, faults } = await STACK_SIMULATOR.execute(plan);
    expect(violations).toEqual([]);
    expect(faults).toBeGreaterThan(0);
  });
}

test("shrinking keeps the segment size for which a flood of the disks leaves room", () => {
  const plan = STACK_SIMULATOR.planOfSeed(7, {});
  expect(plan.flood?.resource).toBe("disk");
  for (const simplify of STACK_SIMULATOR.simplifications)
    for (const { sizes } of simplify(plan)) expect(sizes).toEqual(plan.sizes);
});

test("every planted bug of the stack applies to the current code and has a pin", async () => {
  expect(await catalogueErrors(STACK_SUITE)).toEqual([]);
});

test.each(Object.keys(PROMISES))("the check %s has a planted bug and is documented", (check) => {
  const page = new URL("../../../docs/internals/stack-simulation.md", import.meta.url);
  expect(STACK_SUITE.bugs.flatMap(({ caughtBy }) => caughtBy)).toContain(check);
  expect(readFileSync(page, "utf8")).toContain(`\`${check}\``);
});

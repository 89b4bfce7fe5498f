/** Tests the compact form in which a pin stores a shrunk plan. */
import { expect, test } from "vitest";
import { changesBetween, withChanges } from "./pins.ts";

const clock = { driftPpm: 5 };
const PLAN = { clocks: [clock, clock], faults: [{ atMs: 1, node: 2 }, { atMs: 7 }] };

test.each<[string, object]>([
  ["no changes", PLAN],
  ["a removed field", { faults: PLAN.faults }],
  ["a new field", { ...PLAN, groups: { zones: 0 } }],
  ["a removed list item", { ...PLAN, faults: [{ atMs: 7 }] }],
  ["a new list item", { ...PLAN, clocks: [clock, clock, clock] }],
  ["a change to one use of a shared object", { ...PLAN, clocks: [clock, { driftPpm: 0 }] }],
])("a pin restores a plan with %s", (_, shrunk) => {
  expect(withChanges(PLAN, changesBetween(PLAN, shrunk))).toStrictEqual(shrunk);
});

test("changes to parts that the plan no longer has are skipped", () => {
  expect(withChanges(PLAN, { "faults.4.atMs": 3, "faults.length": 5 })).toStrictEqual(PLAN);
});

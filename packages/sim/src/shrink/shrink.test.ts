/** Tests delta debugging and plan shrinking with predicates in place of simulated runs. */
import { describe, expect, test } from "vitest";
import type { Violation } from "../checkers/checker.ts";
import { type Plan, planOf } from "../plan.ts";
import { minimise } from "./ddmin.ts";
import { failsLike, shrink } from "./shrink.ts";
import { SIMPLIFICATIONS } from "./simplifications.ts";

/** Builds a `firstFailing` function from the predicate `fails`. */
function failingWhen<T>(fails: (candidate: T) => boolean): {
  firstFailing(candidates: readonly T[]): Promise<number | undefined>;
} {
  return {
    firstFailing: async (candidates) => {
      const at = candidates.findIndex(fails);
      return at < 0 ? undefined : at;
    },
  };
}

describe("minimise", () => {
  const items = Array.from({ length: 40 }, (_, i) => i);
  const cases: readonly { readonly name: string; readonly needed: readonly number[] }[] = [
    { name: "no item", needed: [] },
    { name: "one item", needed: [17] },
    { name: "two distant items", needed: [0, 39] },
    { name: "three items", needed: [3, 20, 21] },
    { name: "all items", needed: items },
  ];
  test.each(cases)(
    "minimise keeps exactly the items that the failure needs: $name",
    async ({ needed }) => {
      const { firstFailing } = failingWhen<readonly number[]>((kept) =>
        needed.every((item) => kept.includes(item)),
      );
      expect(await minimise(items, firstFailing)).toEqual(needed);
    },
  );

  test("minimise returns an empty list unchanged", async () => {
    expect(await minimise([], async () => undefined)).toEqual([]);
  });
});

describe("shrink", () => {
  const plan = busyPlan();

  test("shrinking removes the faults, nodes and clients that the failure does not need", async () => {
    const { firstFailing } = failingWhen<Plan>(({ faults }) =>
      faults.some((fault) => fault.kind === "power-cut"),
    );
    const shrunk = await shrink(plan, firstFailing, SIMPLIFICATIONS);
    expect(shrunk.faults.map((fault) => fault.kind)).toEqual(["power-cut"]);
    expect(shrunk.nodes).toBe(3);
    expect(shrunk.clocks).toHaveLength(3);
    expect(shrunk.workload.queues).toHaveLength(1);
    expect(shrunk.workload.senders).toBe(1);
    expect(Object.values(shrunk.workload.rates).every((rate) => rate === 0)).toBe(true);
  });

  test("shrinking keeps the faults, nodes and behaviours that the failure needs", async () => {
    const { firstFailing } = failingWhen<Plan>(
      ({ nodes, workload, faults }) =>
        nodes >= 5 && workload.rates.release > 0 && faults.length >= 2,
    );
    const shrunk = await shrink(plan, firstFailing, SIMPLIFICATIONS);
    expect(shrunk.nodes).toBe(5);
    expect(shrunk.faults).toHaveLength(2);
    expect(Object.values(shrunk.workload.rates).filter((rate) => rate > 0)).toHaveLength(1);
  });

  test("shrinking returns the plan unchanged when the time is up", async () => {
    expect(await shrink(plan, async () => undefined, SIMPLIFICATIONS)).toBe(plan);
  });

  test("shrinking the cluster redirects faults to the remaining nodes", async () => {
    const { firstFailing } = failingWhen<Plan>(({ faults }) =>
      faults.some((fault) => fault.kind === "wipe"),
    );
    const shrunk = await shrink(plan, firstFailing, SIMPLIFICATIONS);
    expect(shrunk.nodes).toBe(3);
    expect(shrunk.faults).toMatchObject([{ kind: "wipe", victim: 3 }]);
  });
});

test("failsLike matches a violation only if both the checker and the property are the same", () => {
  const violation = (checker: string, promise: string): Violation => ({
    checker,
    promise,
    what: "details",
  });
  const failure = violation("leases", "one lease at a time");
  expect(failsLike(failure, [])).toBe(false);
  expect(failsLike(failure, [violation("leases", "not before the deadline")])).toBe(false);
  expect(
    failsLike(failure, [violation("delays", "x"), violation(failure.checker, failure.promise)]),
  ).toBe(true);
});

/** Returns a plan with seven nodes, misbehaving clients and several faults. */
function busyPlan(): Plan {
  const drawn = planOf(1, { faultyMs: 8_000 });
  const clock = { driftPpm: 100, originMs: 5, wallOffsetMs: 0 };
  const { workload } = drawn;
  const rates = { ...workload.rates, release: 500, late: 500, forged: 100 };
  return {
    ...drawn,
    nodes: 7,
    clocks: Array.from({ length: 7 }, () => clock),
    workload: { ...workload, senders: 3, workers: 4, readers: 2, rates },
    faults: [
      { kind: "pause", atMs: 10, victim: "leader", durationMs: 100 },
      { kind: "pause", atMs: 20, victim: 7, durationMs: 100 },
      { kind: "power-cut", atMs: 30, durationMs: 400 },
      { kind: "wipe", atMs: 40, victim: 6, folder: "", durationMs: 100 },
      { kind: "crash", atMs: 50, victim: "follower", power: true, effect: 0, durationMs: 700 },
    ],
  };
}

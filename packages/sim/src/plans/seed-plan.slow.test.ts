/** Tests the mix of the plans that consecutive seeds generate. */

import { LEVEL_MIN } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { Plan } from "../plan.ts";
import { COMPLETE_MIX_SEEDS_MIN } from "../report/mix.ts";
import { type KindChoices, kindOfSeed } from "./run-kind.ts";
import { planOfSeed } from "./seed-plan.ts";

const FIRST_SEEDS = [1, 5, 37, 1_012_004_353_912_000];

function plansFrom(first: number, length: number, choices: KindChoices = {}): Plan[] {
  return Array.from({ length }, (_, at) => planOfSeed(first + at, choices));
}

describe("the plans of a campaign", () => {
  test.each(FIRST_SEEDS)(
    "nine of ten seeds from %i start at the highest level, five of them with jobs or topics",
    (first) => {
      const plans = plansFrom(first, 10).filter(({ oldData, upgrade }) => !(oldData ?? upgrade));
      expect(plans).toHaveLength(9);
      expect(plans.filter(({ jobs, topics }) => jobs ?? topics)).toHaveLength(5);
      expect(plans.filter(({ jobs, topics }) => jobs && topics)).toHaveLength(1);
    },
  );

  test.each(FIRST_SEEDS)(
    "a complete mix of seeds from %i migrates every old level, some with a dead member",
    (first) => {
      const old = plansFrom(first, COMPLETE_MIX_SEEDS_MIN).flatMap(({ oldData }) => oldData ?? []);
      expect(new Set(old.map(({ level }) => level))).toEqual(
        new Set(Array.from({ length: LEVEL_MIN - 1 }, (_, at) => at + 1)),
      );
      expect(old.some(({ deadMember }) => deadMember !== undefined)).toBe(true);
    },
  );

  test.each(FIRST_SEEDS)(
    "a tenth of the seeds from %i raises the level, one of them without a migration",
    (first) => {
      const plans = plansFrom(first, COMPLETE_MIX_SEEDS_MIN).filter(({ upgrade }) => upgrade);
      expect(plans).toHaveLength(LEVEL_MIN);
      expect(plans.filter(({ oldData }) => oldData === undefined)).toHaveLength(1);
    },
  );

  test.each(FIRST_SEEDS)(
    "forty seeds from %i have every kind of shortage, beside jobs and beside topics",
    (first) => {
      const plans = plansFrom(first, 40).filter(({ shortage }) => shortage);
      expect(new Set(plans.map(({ shortage }) => shortage?.kind)).size).toBe(4);
      expect(plans.filter(({ jobs }) => jobs)).toHaveLength(2);
      expect(plans.filter(({ topics }) => topics)).toHaveLength(2);
    },
  );

  test.each(FIRST_SEEDS)(
    "the seeds from %i upgrade the previous release both with and without partitions",
    (first) => {
      const plans = plansFrom(first, 2 * COMPLETE_MIX_SEEDS_MIN).filter(
        ({ upgrade, oldData }) => upgrade && !oldData,
      );
      const arePartitioned = plans.map(({ seed }) => kindOfSeed(seed).partitions);
      expect(new Set(arePartitioned)).toEqual(new Set([true, false]));
    },
  );

  test("a required part is in every plan, and an excluded part is in none", () => {
    for (const plan of plansFrom(1, 10, { topics: true, jobs: false })) {
      expect(plan.groups && plan.topics).toBeDefined();
      expect(plan.jobs).toBeUndefined();
    }
  });

  test("plans without data groups have none of the parts that need them", () => {
    for (const { groups, jobs, topics, oldData, workload } of plansFrom(1, 10, { groups: false })) {
      expect(groups ?? jobs ?? topics ?? oldData ?? workload.partitions).toBeUndefined();
    }
  });
});

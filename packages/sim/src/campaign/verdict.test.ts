/** Tests that a campaign fails if its mix lacks a feature, and that it checks the determinism of every kind of run. */
import { must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { COMPLETE_MIX_SEEDS_MIN, featuresOfRun, MIX_FEATURES } from "../report/mix.ts";
import { NO_TALLY } from "../report/progress.ts";
import { trialsOfSeeds } from "./campaign.ts";
import { ENGINE_SIMULATOR } from "./engine-simulator.ts";
import { parseOptions } from "./options.ts";
import { type Verdict, verdictOf } from "./verdict.ts";

function judge(reached: readonly string[], plans: number, args: readonly string[] = []): Verdict {
  const options = must(parseOptions(ENGINE_SIMULATOR, args, 0), "the options");
  const features = Object.fromEntries(reached.map((name) => [name, 1]));
  return verdictOf(
    options,
    { failures: [], tally: { ...NO_TALLY, plans, features } },
    MIX_FEATURES,
  );
}

test("a default campaign runs one seed in ten twice, with each last digit in turn", () => {
  const options = { kind: {}, faultyMs: 1_000, twice: false, untilMs: Number.POSITIVE_INFINITY };
  const repeated = [...trialsOfSeeds(ENGINE_SIMULATOR, 0, 100, options)].filter(
    ({ twice }) => twice,
  );
  expect(repeated.map(({ plan }) => plan.seed)).toEqual([4, 17, 20, 33, 46, 59, 62, 75, 88, 91]);
});

describe("the verdict of a campaign", () => {
  test("a campaign that reaches every feature passes", () => {
    expect(judge(MIX_FEATURES, COMPLETE_MIX_SEEDS_MIN)).toEqual({
      exitCode: 0,
      text: "no violations",
    });
  });

  test.each(MIX_FEATURES)("a large campaign fails if it lacks: %s", (missing) => {
    const reached = MIX_FEATURES.filter((name) => name !== missing);
    const { exitCode, text } = judge(reached, COMPLETE_MIX_SEEDS_MIN, ["--first", "5", "--twice"]);
    expect(exitCode).toBe(4);
    expect(text).toContain(`: ${missing}`);
  });

  test("a campaign of fewer seeds may lack features", () => {
    expect(judge([], 79).exitCode).toBe(0);
  });

  test.each(["--no-jobs", "--topics", "--virtual=1", "--regressions"])(
    "a campaign with %s may lack features",
    (flag) => {
      expect(judge([], 200, [flag]).exitCode).toBe(0);
    },
  );

  test("a run with jobs at an old level counts neither for the highest level nor for both workloads", () => {
    expect(featuresOfRun(5, 4, ["jobs"])).toEqual(["data groups", "jobs or topics", "jobs"]);
  });
});

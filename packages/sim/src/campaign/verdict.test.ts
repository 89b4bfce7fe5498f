/** Tests that a campaign fails if its mix lacks a feature. */
import { must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { featuresOfRun, MIX_FEATURES } from "../report/mix.ts";
import { NO_TALLY } from "../report/progress.ts";
import { parseOptions } from "./options.ts";
import { type Verdict, verdictOf } from "./verdict.ts";

function judge(reached: readonly string[], plans: number, args: readonly string[] = []): Verdict {
  const options = must(parseOptions(args, 0), "the options");
  const features = Object.fromEntries(reached.map((name) => [name, 1]));
  return verdictOf(options, { failures: [], tally: { ...NO_TALLY, plans, features } });
}

describe("the verdict of a campaign", () => {
  test("a campaign that reaches every feature passes", () => {
    expect(judge(MIX_FEATURES, 70)).toEqual({ exitCode: 0, text: "no violations" });
  });

  test.each(MIX_FEATURES)("a campaign of 70 seeds fails if it lacks: %s", (missing) => {
    const reached = MIX_FEATURES.filter((name) => name !== missing);
    const { exitCode, text } = judge(reached, 70, ["--first", "5", "--twice"]);
    expect(exitCode).toBe(4);
    expect(text).toContain(`: ${missing}`);
  });

  test("a campaign of fewer seeds may lack features", () => {
    expect(judge([], 69).exitCode).toBe(0);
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

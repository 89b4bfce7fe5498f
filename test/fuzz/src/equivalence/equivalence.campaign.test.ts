/** The quick part of the equivalence test: one program, and the shrinking that all programs rely on. */
import { expect, test } from "vitest";
import { sourceOf } from "../../../../packages/sim/planted/bundle.ts";
import { FailureCounts } from "./failures/failure-counts.ts";
import { FAILING, type Layout, REFERENCE } from "./layouts.ts";
import { PLANTED_BUGS } from "./planted-bugs.ts";
import { checkProgram, generateProgram, PROGRAM_KINDS, recordProgram } from "./program.ts";
import { formatFinding, shrink } from "./shrink.ts";
import { callText, shrinkable, simplerLists, step } from "./step.ts";

test("a random program has the same results on one node as on five nodes that fail", async () => {
  const counts = new FailureCounts();
  const finding = await checkProgram(await generateProgram(0), FAILING, counts);
  if (finding !== undefined) expect.fail(formatFinding(await shrink(finding)));
  const { kills, restarts, ofLeaders, duringCalls, shortenedRuns } = counts;
  expect(Math.min(kills, restarts, ofLeaders, duringCalls)).toBeGreaterThan(0);
  expect(shortenedRuns + counts.partialSearches).toBe(0);
  expect(counts.reachedCaps).toContain("cap:handles");
});

test.each(PROGRAM_KINDS)("every operation and every action on $name has a generator", (kind) => {
  expect(kind.required.filter((name) => !(name in kind.generators))).toEqual([]);
});

test.each(PLANTED_BUGS)("the planted bug $name matches the source once", async ({ patches }) => {
  for (const { file, find } of patches) expect((await sourceOf(file)).split(find)).toHaveLength(2);
});

test("shrinking keeps only the steps and arguments that a difference needs", async () => {
  const layout: Layout = { ...REFERENCE, name: "faulty" };
  const learn = (given: readonly string[]) =>
    shrinkable(given, simplerLists, (labels) =>
      step(callText("learn", ...labels), async (caller) => {
        for (const label of labels) caller.learn(label, "q", label);
      }),
    );
  const check = step(
    "check()",
    async (caller) => caller.deployment.layout === layout && caller.messages.has("b"),
  );
  const steps = [learn(["a"]), learn(["b", "c"]), learn(["d"]), check, learn(["e"])];
  const program = await recordProgram(
    { seed: 7, without: [] },
    steps.map((each) => ({ step: each, node: 0, slowNode: 0 })),
  );
  const finding = await checkProgram(program, layout);
  expect(finding && formatFinding(await shrink(finding)).split("\n")).toEqual([
    "Seed 7:",
    "  learn('b')",
    "  check()",
    "[safety] The last step differs in result:",
    "  one node: false",
    "  faulty: true",
  ]);
});

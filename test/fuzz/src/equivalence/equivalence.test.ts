/** The quick part of the equivalence test: one program, and the comparison and shrinking that all programs rely on. */
import { expect, test } from "vitest";
import type { Layout } from "./deployment.ts";
import { findDifference } from "./difference.ts";
import { inPromisedOrder, mayDiffer } from "./freedoms.ts";
import {
  checkOnClusters,
  checkProgram,
  generateProgram,
  PROGRAM_KINDS,
  recordProgram,
} from "./program.ts";
import { formatFinding, shrink } from "./shrink.ts";
import { callText, shrinkable, simplerLists, step } from "./step.ts";

test("a random program has the same results on one node, on five nodes and with partitions", async () => {
  const finding = await checkOnClusters(await generateProgram(0));
  if (finding !== undefined) expect.fail(formatFinding(await shrink(finding)));
});

test.each(PROGRAM_KINDS)("every operation and every action on $name has a generator", (kind) => {
  expect(kind.required.filter((name) => !(name in kind.generators))).toEqual([]);
});

test.each([
  [{ sequence: 1, sentAtMs: 1_000 }, { sequence: 9, sentAtMs: 1_020, raftGroup: 2 }, undefined],
  [{ sequence: 1 }, {}, "sequence"],
  [{ nextRunsMs: [1_000] }, { nextRunsMs: [2_000] }, "nextRunsMs.0"],
  [{ pausedAtMs: 1_000 }, {}, "pausedAtMs"],
  [{}, { newField: 0 }, "newField"],
  [{ messages: [] }, { messages: [{ label: "m1" }] }, "messages"],
])("%j and %j differ in %s", (expected, actual, path) => {
  expect(findDifference(expected, actual, mayDiffer)?.path.join(".")).toBe(path);
});

test("the order of messages counts only within a message group of a FIFO queue", () => {
  const messages = ["b1", "a2", "a1"].map((label) => ({ label, groupId: label[0] }));
  const labelsIn = (queue: string) => inPromisedOrder(queue, messages).map(({ label }) => label);
  expect(labelsIn("q")).toEqual(["a1", "a2", "b1"]);
  expect(labelsIn("q.fifo")).toEqual(["a2", "a1", "b1"]);
});

test("shrinking keeps only the steps and arguments that a difference needs", async () => {
  const layout: Layout = { name: "faulty", nodes: 1, hasPartitions: true };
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
    "The last step differs in result:",
    "  one node: false",
    "  faulty: true",
  ]);
});

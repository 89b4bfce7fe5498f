/** Tests how the diagnoses in the nodes' metrics become findings. */
import { formatDiagnoses } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { checkConditions, checkFailingCalls, checkMissingQueues } from "./condition-checks.ts";

test("a diagnosis adds its cause, queues and advice to a condition, and malformed ones are skipped", () => {
  const diagnosis = { condition: "disk.full", why: "two\nlines", queues: "a, b", advice: "act" };
  const metrics = `# diagnosis {\n# diagnosis null\n${formatDiagnoses([diagnosis])}`;
  expect(checkConditions(["log.blocked", "disk.full"], metrics, "node 1")).toMatchObject([
    { severity: "warning", what: "cannot write its log output" },
    { severity: "critical", what: "has a full disk: two\nlines; affects a, b", next: "act" },
  ]);
  expect(checkFailingCalls(metrics)).toEqual([]);
});

test("failing calls that several nodes report are one warning", () => {
  const metrics = formatDiagnoses([{ why: "calls fail", queues: "" }]);
  expect(checkFailingCalls(metrics + metrics)).toMatchObject([
    { severity: "warning", what: "calls fail" },
  ]);
});

test("the polls of a missing queue at several nodes are one note, and no warning", () => {
  const polls = ["web-2", "web-1", "web-2"].map((worker) => ({ missingQueue: "a", worker }));
  const metrics = formatDiagnoses([...polls, { missingQueue: "b" }]);
  expect(checkMissingQueues(metrics)).toMatchObject([
    { severity: "ok", what: expect.stringContaining("a does not exist, but web-1, web-2 polled") },
    { severity: "ok", what: expect.stringContaining("b does not exist, but a worker polled") },
  ]);
  expect([...checkFailingCalls(metrics), ...checkConditions([], metrics, "node 1")]).toEqual([]);
});

/** Tests how the diagnoses of the nodes become findings. */
import { expect, test } from "vitest";
import { checkConditions, checkMissingQueues } from "./condition-checks.ts";

test("a diagnosis adds its cause, queues and advice to a condition", () => {
  const diagnosis = { condition: "disk.full", why: "two\nlines", queues: "a, b", advice: "act" };
  expect(checkConditions(["log.blocked", "disk.full"], [diagnosis], "node 1")).toMatchObject([
    { severity: "warning", what: "cannot write its log output" },
    { severity: "critical", what: "has a full disk: two\nlines; affects a, b", next: "act" },
  ]);
});

test("the polls of a missing queue at several nodes are one note, and no warning", () => {
  const polls = ["web-2", "web-1", "web-2"].map((worker) => ({ missingQueue: "a", worker }));
  const diagnoses = [...polls, { missingQueue: "b" }];
  expect(checkMissingQueues(diagnoses)).toMatchObject([
    { severity: "ok", what: expect.stringContaining("a does not exist, but web-1, web-2 polled") },
    { severity: "ok", what: expect.stringContaining("b does not exist, but a worker polled") },
  ]);
  expect(checkConditions([], diagnoses, "node 1")).toEqual([]);
});

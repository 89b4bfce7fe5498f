/** Tests how the steps of one check are run, and how a hang is detected. */
import { constants, getPriority, tmpdir } from "node:os";
import { expect, test } from "vitest";
import { runCheck } from "./check.ts";

const checkOf = (...steps: string[]) => ({
  name: "test",
  steps: steps.map((code) => ["-e", code]),
});

test("a check passes when all its steps pass, and keeps their output", async () => {
  const run = await runCheck(checkOf("console.log('a')", "console.log('b')"), tmpdir());
  expect(run).toMatchObject({ outcome: "passed", output: "a\nb\n" });
});

test("a failing step fails the check and skips the remaining steps", async () => {
  const run = await runCheck(checkOf("process.exit(3)", "console.log('b')"), tmpdir());
  expect(run).toMatchObject({ outcome: "failed", output: "" });
});

test.runIf(process.platform === "linux")("a check reports the CPU time of its steps", async () => {
  const step = "while (process.cpuUsage().user < 100_000);";
  const run = await runCheck(checkOf(step, step), tmpdir());
  expect(run.cpuMs).toBeGreaterThanOrEqual(180);
});

test("a check of low priority lowers the priority of its steps, and not that of the runner", async () => {
  const before = getPriority();
  const step = `while (require("node:os").getPriority() !== ${constants.priority.PRIORITY_LOW});`;
  const run = await runCheck({ ...checkOf(step), isLowPriority: true }, tmpdir(), 60_000);
  expect([run.outcome, getPriority()]).toEqual(["passed", before]);
});

test("a step that produces no output for too long is killed as hung", async () => {
  const run = await runCheck(checkOf("setInterval(() => {}, 1000)"), tmpdir(), 300);
  expect(run.outcome).toBe("hung");
});

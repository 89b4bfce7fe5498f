/** Tests how the steps of one check are run, and how a hang is detected. */
import { tmpdir } from "node:os";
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

test("a low-priority check runs its steps at the lowest priority", async () => {
  const step = "setInterval(() => os.getPriority() === 19 && process.exit(), 5)";
  const run = await runCheck({ lowPriority: true, ...checkOf(step) }, tmpdir(), 150_000);
  expect(run.outcome).toBe("passed");
});

test("a step that produces no output for too long is killed as hung", async () => {
  const run = await runCheck(checkOf("setInterval(() => {}, 1000)"), tmpdir(), 300);
  expect(run.outcome).toBe("hung");
});

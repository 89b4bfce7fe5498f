/** Runs the `examples/webhooks` demo end to end. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";

const MAIN = fileURLToPath(new URL("../../../examples/webhooks/src/main.ts", import.meta.url));

test("the webhooks demo kills its leader midway, loses no webhook and keeps every customer's limit", async () => {
  const { error, output } = await new Promise<{ error: unknown; output: string }>((resolve) => {
    const child = execFile(process.execPath, ["--import", "tsx", MAIN], (failure, stdout, stderr) =>
      resolve({ error: failure, output: stdout + stderr }),
    );
    onTestFinished(() => void child.kill("SIGTERM"));
  });
  expect(output).toMatch(/kill -9 \d+: node \d, the leader/);
  expect(output).toMatch(/ok +0 of 450 order webhooks were lost/);
  expect(output.match(/ok .* within its limit/g)).toHaveLength(4);
  expect(output).toMatch(/ok +the history shows florist-order-9 as dead/);
  expect(output).not.toContain("FAILED");
  expect(error).toBeNull();
});

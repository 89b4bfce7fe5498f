/** Tests that the worker pool survives jobs that hang or crash. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { planOf } from "../plan.ts";
import { failedOutcome } from "./job.ts";
import { Pool } from "./pool.ts";

/** Creates a pool whose worker runs `script` for each job. */
function poolOf(script: string): Pool {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-pool-"));
  const workerPath = join(folder, "worker.mjs");
  const head = `import { parentPort } from "node:worker_threads";`;
  writeFileSync(workerPath, `${head}\nparentPort.on("message", ({ plan }) => { ${script} });\n`);
  // The limit is CPU time and includes thread startup, which takes a few hundred ms on a busy machine.
  const pool = new Pool({ threads: 1, jobLimitMs: 1_500, workerPath });
  onTestFinished(async () => {
    await pool.close();
    rmSync(folder, { recursive: true });
  });
  return pool;
}

test("a job that hangs or exits its thread fails, and the next job runs on a new thread", async () => {
  const fine = failedOutcome({ checker: "none", promise: "none", what: "completed" }, 1);
  const pool = poolOf(`
    if (plan.seed === 1) for (;;);
    if (plan.seed === 2) process.exit(5);
    parentPort.postMessage(${JSON.stringify(fine)});
  `);
  const found: unknown[] = [];
  for (const seed of [1, 2, 3]) {
    const { violations } = await pool.run({
      plan: planOf(seed, { faultyMs: 1 }),
      twice: false,
      trace: false,
    });
    found.push(violations.map(({ checker, what }) => `${checker}: ${what}`));
  }
  expect(found).toEqual([
    ["hang: not finished after 1500 ms"],
    ["crash: exit code 5"],
    ["none: completed"],
  ]);
});

/** Runs a Celery worker with the settings of docs/guides/celery.md on a queue whose concurrency limit is 2. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { writeGuideFiles } from "./guide-files.ts";
import { clientEnv, startProgram } from "./scenario.ts";

test("with the guide's settings, Celery obeys a concurrency limit and delayed tasks do not count towards it", async ({
  skip,
}) => {
  const python = join(requireTool(TOOLS.celery, skip), "bin", "python");
  const cluster = await startCluster({ nodes: 1 });
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  const cwd = writeGuideFiles("celery.md", { "127.0.0.1:9324": new URL(cluster.url(1)).host });
  const worker = startProgram([python, sourceFolder("sdk/python/celery_limits.py")], {
    cwd,
    env: { ...clientEnv(cluster.url(1)), PYTHONPATH: cwd },
  });
  const count = (pattern: RegExp): number => worker.output.match(pattern)?.length ?? 0;

  await until(() => count(/^started/gm) >= 2, { what: "two tasks to start", timeoutMs: 60_000 });
  const limited = await client.describeQueue("celery");
  expect(limited.inFlight).toBe(2);
  expect(limited.available).toBeGreaterThanOrEqual(4);
  expect(count(/^started/gm)).toBe(2);

  writeFileSync(join(cwd, "release"), "");
  await worker.waitForLine("ran when due");
  await expect
    .poll(() => client.describeQueue("celery"), { timeout: 60_000 })
    .toMatchObject({ available: 0, inFlight: 0, delayed: 3 });
  await until(() => count(/^finished/gm) === 6, { what: "six tasks to finish" });
  expect(worker.output).not.toMatch(/ran early|started -/);
});

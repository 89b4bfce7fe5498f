/** Checks the migration guide's table for BullMQ, by running the same scenarios on BullMQ and on KQueuey. */
import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { shareCluster } from "../../harness/fixture.ts";
import { freePorts } from "../../harness/ports.ts";
import { until } from "../../harness/until.ts";
import { writeGuideFiles } from "../../sdk/guide-files.ts";
import { startProgram } from "../../sdk/scenario.ts";
import { requireTool } from "../../tools/cache.ts";
import { TOOLS } from "../../tools/catalogue.ts";
import { openBullMq } from "./bullmq-system.ts";
import { DEDUPLICATION_SCENARIOS } from "./deduplication-scenarios.ts";
import { FLOW_SCENARIOS } from "./flow-scenarios.ts";
import { JOB_SCENARIOS } from "./job-scenarios.ts";
import type { Recipes } from "./job-system.ts";
import { openKQueuey } from "./kqueuey-system.ts";

const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));
const SCENARIOS = { ...DEDUPLICATION_SCENARIOS, ...JOB_SCENARIOS, ...FLOW_SCENARIOS };
const cluster = shareCluster({ nodes: 1 });

test("each row of the guide has a scenario, and states the differences that its scenarios show", () => {
  const guide = readFileSync(join(ROOT, "docs/migrate/job-libraries.md"), "utf8");
  const table = /^\| BullMQ \|.*?\n\n/ms.exec(guide)?.[0] ?? "";
  const rows = table
    .trim()
    .split("\n")
    .slice(2)
    .map((line) => line.slice(2).split(" | "));
  expect(rows.map(([feature]) => feature).sort()).toEqual(Object.keys(SCENARIOS).sort());
  for (const [feature = "", advice] of rows) {
    for (const { difference } of SCENARIOS[feature] ?? [])
      if (difference !== undefined) expect(advice).toContain(difference.documentedAs);
  }
});

for (const scenario of Object.values(SCENARIOS).flat()) {
  test(scenario.title, async ({ skip }) => {
    const redis = join(requireTool(TOOLS.otherBrokers, skip), "env/bin/redis-server");
    const cwd = writeGuideFiles("../migrate/job-libraries.md", {});
    symlinkSync(join(ROOT, "node_modules"), join(cwd, "node_modules"));
    const recipes: Recipes = await import(join(cwd, "recipes.mjs"));

    const bullmq = openBullMq(await startRedis(redis, cwd), scenario);
    await scenario.run(bullmq);
    expect(bullmq.runs, "the runs in BullMQ").toEqual(scenario.runs);

    const kqueuey = await openKQueuey((await cluster()).url(1), recipes, scenario);
    await scenario.run(kqueuey);
    expect(kqueuey.runs, "the runs in KQueuey").toEqual(scenario.difference?.runs ?? bullmq.runs);
  });
}

/** Returns the server's port. */
async function startRedis(program: string, cwd: string): Promise<number> {
  const [port = 0] = await freePorts(1);
  const server = startProgram([program, "--bind", "127.0.0.1", "--port", `${port}`], {
    cwd,
    env: {},
  });
  await until(() => server.output.includes("Ready to accept connections"), {
    what: "Redis to start",
  });
  return port;
}

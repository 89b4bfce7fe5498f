/** Runs the SDK scenario with the AWS SDK for Go v2, which verifies the digests of bodies and attributes itself. */
import { join } from "node:path";
import { test } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { runScenario } from "./scenario.ts";

test("the Go SDK v2 completes the scenario while the leader is killed", async ({ skip }) => {
  const program = join(requireTool(TOOLS.goClient, skip), "client");
  await runScenario([program], { cwd: sourceFolder("sdk/go"), killLeader: true });
});

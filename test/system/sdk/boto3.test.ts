/**
 * Runs the SDK scenario with boto3. The current version uses the JSON protocol, and Debian 12's uses the Query
 * protocol.
 */
import { join } from "node:path";
import { test } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { runScenario } from "./scenario.ts";

test.for([
  { protocol: "json", tool: TOOLS.boto3 },
  { protocol: "query", tool: TOOLS.boto3Query },
])(
  "boto3 completes the scenario over $protocol while the leader is killed",
  async ({ protocol, tool }, { skip }) => {
    const python = join(requireTool(tool, skip), "bin", "python");
    await runScenario([python, "scenario.py", protocol], {
      cwd: sourceFolder("sdk/python"),
      killLeader: true,
    });
  },
);

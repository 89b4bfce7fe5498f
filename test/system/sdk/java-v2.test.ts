/** Runs the SDK scenario with the AWS SDK for Java v2, which verifies the digests of bodies and attributes itself. */
import { test } from "vitest";
import { sourceFolder } from "../tools/catalogue.ts";
import { javaCommand } from "./java-command.ts";
import { runScenario } from "./scenario.ts";

test("the Java SDK v2 completes the scenario while the leader is killed", async ({ skip }) => {
  const command = await javaCommand("scenario.Scenario", skip);
  await runScenario(command, { cwd: sourceFolder("sdk/java"), killLeader: true });
});

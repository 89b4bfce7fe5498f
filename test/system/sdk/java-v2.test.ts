/** Runs the SDK scenario with the AWS SDK for Java v2, which verifies the digests of bodies and attributes itself. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { certificates, runScenario } from "./scenario.ts";

const IMPORT = ["-importcert", "-noprompt", "-alias", "ca", "-storepass", "changeit"];

test("the Java SDK v2 completes the scenario while the leader is killed", async ({ skip }) => {
  const build = requireTool(TOOLS.javaClient, skip);
  // Java reads trusted certificates from a key store, not from a PEM file.
  const folder = await certificates();
  const store = join(folder, "ca.p12");
  const imported = await run("keytool", [
    ...IMPORT,
    "-file",
    join(folder, "ca.crt"),
    "-keystore",
    store,
  ]);
  expect(imported.ok, imported.output).toBe(true);
  const command = [
    ...["java", "-Dfile.encoding=UTF-8", `-Djavax.net.ssl.trustStore=${store}`],
    "-Djavax.net.ssl.trustStorePassword=changeit",
    ...["-cp", `${join(build, "classes")}:${join(build, "dependency", "*")}`, "scenario.Scenario"],
  ];
  await runScenario(command, { cwd: sourceFolder("sdk/java"), killLeader: true });
});

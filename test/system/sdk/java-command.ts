/** Builds the command line of a client of the AWS SDK for Java. */
import { join } from "node:path";
import type { TestContext } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { createTrustStore } from "./java-trust-store.ts";
import { certificates } from "./scenario.ts";

let trustFlags: Promise<string[]> | undefined;

/** Returns the command that runs `mainClass` and trusts the CA of `certificates()`. */
export async function javaCommand(mainClass: string, skip: TestContext["skip"]): Promise<string[]> {
  const build = requireTool(TOOLS.javaClient, skip);
  trustFlags ??= createTrustStore(join(await certificates(), "ca.crt"));
  const classPath = `${join(build, "classes")}:${join(build, "dependency", "*")}`;
  // These programs run for seconds, so the optimising compiler would only take CPU time from the nodes.
  const flags = ["-XX:TieredStopAtLevel=1", "-Dfile.encoding=UTF-8", ...(await trustFlags)];
  return ["java", ...flags, "-cp", classPath, mainClass];
}

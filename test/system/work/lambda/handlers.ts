/** Deploys the Lambda handlers of this folder together with AWS's runtime interface clients. */
import { copyFileSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "vitest";
import { requireTool } from "../../tools/cache.ts";
import { TOOLS } from "../../tools/catalogue.ts";

/** Keeps the handlers away from instance metadata, and the machine's AWS settings out of the events. */
export const AWS_ENV = {
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_REGION: "us-east-1",
  AWS_ACCOUNT_ID: "",
};

/** Copies the handlers into `folder`, and returns the arguments of `kqueuey work` that precede a handler's name. */
export function deploy(
  language: "Python" | "Node",
  folder: string,
  skip: TestContext["skip"],
): string[] {
  const tool = requireTool(TOOLS[`lambda${language}`], skip);
  const file = language === "Python" ? "app.py" : "app.mjs";
  copyFileSync(new URL(file, import.meta.url), join(folder, file));
  if (language === "Python")
    return ["--lambda", "--", join(tool, "bin/python"), "-m", "awslambdaric"];
  symlinkSync(join(tool, "node_modules"), join(folder, "node_modules"));
  return ["--lambda", "--", process.execPath, "node_modules/.bin/aws-lambda-ric"];
}

/** Returns the lines that the handlers have recorded, in order. */
export function processedIn(folder: string): string[] {
  return readFileSync(join(folder, "processed"), "utf8").trimEnd().split("\n");
}

/** Validates a checkout of another version that the command line names. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { exitWithUsageError } from "../../../scripts/flags.ts";

/** Returns the absolute path of a checkout, or exits with a usage error if it has not been built. */
export function builtCheckout(folder: string): string {
  if (existsSync(join(folder, "packages/cli/bundle/main.js"))) return resolve(folder);
  return exitWithUsageError(`${folder} has no build: run "npm install && npm run build" there`);
}

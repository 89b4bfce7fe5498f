/**
 * `npm run pack`: makes the packages of a release, as npm gets them, in release/, and prints their paths. Refuses what
 * would not be what the commit says; `-- --dirty` takes changes that are not committed, `-- --to FOLDER` another folder.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "./bootstrap.mjs";
import { stageClient, stageCommand } from "./release/staging.ts";
import { uncommittedChanges } from "./release/uncommitted.ts";

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { dirty: { type: "boolean", default: false }, to: { type: "string" } },
  });
  const problem = values.dirty ? undefined : uncommittedChanges();
  if (problem !== undefined) {
    console.error(`npm run pack: ${problem}`);
    process.exitCode = 1;
    return;
  }
  const folder = values.to === undefined ? join(ROOT, "release") : resolve(values.to);
  mkdirSync(folder, { recursive: true });
  await stageClient(join(folder, "client"));
  stageCommand(join(folder, "kqueuey"));
  for (const name of ["client", "kqueuey"]) console.log(relative("", pack(folder, name)));
}

/** Makes the package that is laid out in `folder`/`name`; its path. */
function pack(folder: string, name: string): string {
  const args = ["pack", `./${name}`, "--pack-destination", ".", "--loglevel", "error"];
  const made = execFileSync("npm", args, { cwd: folder, encoding: "utf8" });
  return join(folder, made.trim());
}

await main().catch((error: unknown) => {
  console.error(`npm run pack: ${error instanceof Error ? error.message : String(error)}`);
  process.exitCode = 1;
});

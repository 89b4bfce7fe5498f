/**
 * `npm run pack`: writes the release tarballs to release/ and prints their paths. It refuses to pack uncommitted
 * changes unless `-- --dirty` is given. `-- --to FOLDER` chooses another folder. `-- --standalone` writes the archive
 * that includes Node.js instead.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "./bootstrap.mjs";
import { stageClient, stageCommand } from "./release/staging.ts";
import { packStandalone } from "./release/standalone.ts";
import { uncommittedChanges } from "./release/uncommitted.ts";

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      dirty: { type: "boolean", default: false },
      standalone: { type: "boolean", default: false },
      to: { type: "string" },
    },
  });
  const problem = values.dirty ? undefined : uncommittedChanges();
  if (problem !== undefined) {
    console.error(`npm run pack: ${problem}`);
    process.exitCode = 1;
    return;
  }
  const folder = values.to === undefined ? join(ROOT, "release") : resolve(values.to);
  if (values.standalone) {
    for (const path of packStandalone(folder)) console.log(relative("", path));
    return;
  }
  mkdirSync(folder, { recursive: true });
  await stageClient(join(folder, "client"));
  stageCommand(join(folder, "kqueuey"));
  for (const name of ["client", "kqueuey"]) console.log(relative("", pack(folder, name)));
}

/** Packs the package staged in `folder`/`name`, and returns the tarball's path. */
function pack(folder: string, name: string): string {
  const args = ["pack", `./${name}`, "--pack-destination", ".", "--loglevel", "error"];
  const made = execFileSync("npm", args, { cwd: folder, encoding: "utf8" });
  return join(folder, made.trim());
}

await main().catch((error: unknown) => {
  console.error(`npm run pack: ${error instanceof Error ? error.message : String(error)}`);
  process.exitCode = 1;
});

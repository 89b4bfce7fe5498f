/**
 * `npm run pack`: the predecessor of `npm run release`, which keeps its flags and outputs for existing scripts. It
 * builds the npm packages, or with `--standalone` the archive for this machine and a `.sha256` file.
 */
import { writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "./bootstrap.mjs";
import { checksumsOf } from "./release/checksums.ts";
import { HOST_PLATFORM } from "./release/node-runtime.ts";
import { buildInto } from "./release/output-folder.ts";
import { packPackages } from "./release/packages.ts";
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
  const paths = values.standalone
    ? await buildInto(folder, packArchive)
    : (await packPackages(folder)).map(({ file }) => join(folder, file));
  for (const path of paths) console.log(relative("", path));
}

function packArchive(folder: string): string[] {
  const { file } = packStandalone(folder, HOST_PLATFORM);
  writeFileSync(join(folder, `${file}.sha256`), checksumsOf(folder, [file]));
  return [file, `${file}.sha256`];
}

await main().catch((error: unknown) => {
  console.error(`npm run pack: ${error instanceof Error ? error.message : String(error)}`);
  process.exitCode = 1;
});

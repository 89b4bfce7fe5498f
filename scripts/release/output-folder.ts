/** Gives the files of a build their final names only when all are complete, so a failed build replaces nothing. */
import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";

/** Runs `build` in a temporary folder, moves the files that it names to `folder`, and returns their new paths. */
export async function buildInto(
  folder: string,
  build: (scratch: string) => string[] | Promise<string[]>,
): Promise<string[]> {
  mkdirSync(folder, { recursive: true });
  const scratch = mkdtempSync(join(folder, ".build-"));
  try {
    const files = await build(scratch);
    for (const file of files) renameSync(join(scratch, file), join(folder, file));
    return files.map((file) => join(folder, file));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

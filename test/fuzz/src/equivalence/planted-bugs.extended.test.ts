/** Checks that the equivalence test catches each planted bug. */
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { bundle } from "../../../../packages/sim/planted/bundle.ts";
import { CLUSTERS } from "./layouts.ts";
import { PLANTED_BUGS } from "./planted-bugs.ts";
import { checkOnClusters, generateProgram } from "./program.ts";

const MAIN = fileURLToPath(new URL("main.ts", import.meta.url));
/** A change to the generators changes every program, so the search may have to go beyond a bug's seed. */
const SEEDS_MAX = 60;
const HEALTHY_LAYOUTS = "plain,partitions";

test.each(PLANTED_BUGS)("the equivalence test catches $name", async (bug) => {
  const { patches, focus, seed, needsFailure = false } = bug;
  const folder = await mkdtemp(join(tmpdir(), "kqueuey-equivalence-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, "main.mjs");
  await bundle(patches, file, MAIN);
  const search = (layouts: string, first: number, seeds: number) =>
    run([
      file,
      `--focus=${focus}`,
      `--layouts=${layouts}`,
      `--first=${first}`,
      `--seeds=${seeds}`,
      "--shrink=0",
    ]);
  const output = await search(needsFailure ? "failures" : HEALTHY_LAYOUTS, seed, SEEDS_MAX);
  expect(output).toContain("The last step differs");
  // The difference must come from the planted bug.
  const failingSeed = Number(/^Seed (\d+):/m.exec(output)?.[1]);
  const program = await generateProgram(failingSeed, { focus: [focus] });
  const layouts = CLUSTERS.filter(({ name }) => output.includes(`\n  ${name}: `));
  expect(layouts).toHaveLength(1);
  expect(await checkOnClusters(program, layouts)).toBeUndefined();
  if (needsFailure)
    expect(await search(HEALTHY_LAYOUTS, failingSeed, 1)).toContain("1 passed, 0 failed");
});

function run(args: readonly string[]): Promise<string> {
  return new Promise((resolve) => {
    execFile(process.execPath, args, (_error, stdout, stderr) => resolve(stdout + stderr));
  });
}

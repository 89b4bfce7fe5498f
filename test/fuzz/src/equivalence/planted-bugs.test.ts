/** Checks that the equivalence test catches each planted bug. */
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { bundle } from "../../../../packages/sim/planted/bundle.ts";
import { PLANTED_BUGS } from "./planted-bugs.ts";
import { checkOnClusters, generateProgram } from "./program.ts";

const MAIN = fileURLToPath(new URL("main.ts", import.meta.url));
/** A change to the generators changes every program, so the search may have to go beyond a bug's seed. */
const SEEDS_MAX = 60;

test.each(PLANTED_BUGS)("the equivalence test catches $name", async ({ patches, focus, seed }) => {
  const folder = await mkdtemp(join(tmpdir(), "kqueuey-equivalence-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, "main.mjs");
  await bundle(patches, file, MAIN);
  const args = [file, `--focus=${focus}`, `--seed=${seed}`, `--seeds=${SEEDS_MAX}`, "--shrink=0"];
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, (_error, stdout, stderr) => resolve(stdout + stderr));
  });
  expect(output).toContain("The last step differs");
  // The difference must come from the planted bug.
  const failingSeed = Number(/^Seed (\d+):/m.exec(output)?.[1]);
  expect(
    await checkOnClusters(await generateProgram(failingSeed, { focus: [focus] })),
  ).toBeUndefined();
});

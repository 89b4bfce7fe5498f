/**
 * Runs the named suites of checks, in order: `main.ts core extended`. The last line of output is `N passed, N failed`.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../bootstrap.mjs";
import { omittedFor, readChange } from "./rotation.ts";
import { runStages } from "./runner.ts";
import { suites } from "./suites.ts";

const folder = mkdtempSync(join(tmpdir(), "kqueuey-checks-"));
try {
  const names = process.argv.slice(2);
  const omitted = omittedFor(
    names.includes("extended") ? readChange(ROOT, process.env) : undefined,
  );
  if (omitted.tests.length > 0)
    console.log(`Left to other commits (ALL_RELEASES=1 runs them): ${omitted.tests.join(", ")}`);
  const known = suites(folder, omitted);
  const stages = names.flatMap((name) => {
    const suite = known.get(name);
    if (suite === undefined)
      throw new Error(`unknown suite "${name}"; use ${[...known.keys()].join(", ")}`);
    return suite;
  });
  const concurrency = Math.min(2, availableParallelism());
  const { passed, failed } = await runStages(stages, { root: ROOT, concurrency });
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
} finally {
  rmSync(folder, { recursive: true, force: true });
}

/** Runs one suite of checks. The last line of output is `N passed, N failed`. */
import { mkdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { ROOT } from "../bootstrap.mjs";
import { exitWithUsageError, readFlags } from "../flags.ts";
import { runStages } from "./runner.ts";
import { suites } from "./suites.ts";

const REPORTS = ".kqueuey/checks";

const HELP = `npm test                       the unit and script tests, one seed of each simulator, and a real cluster
npm run test:core              the other tests that every supported Node version must pass
npm run check                  the static checks and the unit, script and property tests
.ci/run                        the gate: npm test, npm run test:core and npm run test:gate
npm run test:full              every test
npm run test:full -- PATH...   every test file whose path contains a PATH

The reports in ${REPORTS} have the duration of each test.`;

const [name = "", ...paths] = readFlags(HELP, { allowPositionals: true }).positionals;
if (paths.length > 0 && name !== "full") exitWithUsageError("Only npm run test:full takes paths");
const folder = join(ROOT, REPORTS);
const stages = suites(folder, paths).get(name) ?? exitWithUsageError(`Unknown suite "${name}"`);
mkdirSync(folder, { recursive: true });
const concurrency = Math.min(2, availableParallelism());
const { passed, failed } = await runStages(stages, { root: ROOT, concurrency });
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;

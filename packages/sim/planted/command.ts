/** The command line that checks a suite of planted bugs. It builds the temporary bundles and prints each outcome. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { exitWithUsageError, integerFlag, readFlags } from "../../../scripts/flags.ts";
import type { Bug } from "./bug.ts";
import { bundle, bundleSources } from "./bundle.ts";
import { PinChecker, type SearchOptions } from "./pin-checker.ts";
import { combineBugs } from "./schemata.ts";
import type { Suite } from "./suite.ts";
import { TrialThread } from "./trial.ts";

const HELP = `Replays the pin (the saved run) of each planted bug. A checker must catch the bug,
and the same run must pass without it.

  --only NAME,...   check only these bugs
  --list            list the bugs and the property that each violates
  --pin             search for a new pin for each bug that is missed, and save it
  --seed FIRST      first seed of a search (default: 1)
  --seeds COUNT     maximum number of seeds of a search (default: each bug's own limit)
  --shrink COUNT    maximum number of runs that shrink a new pin (default: 10)

Exit code: 0 if every bug was caught, otherwise 3.`;

/** Checks the suite as the process's arguments specify, and sets the exit code. */
export async function runSuite<Entry extends Bug, Plan extends object>(
  suite: Suite<Entry, Plan>,
): Promise<void> {
  const { values } = readFlags(`npm run ${suite.script} -- [flags]\n\n${HELP}`, {
    options: {
      only: { type: "string" },
      list: { type: "boolean", default: false },
      pin: { type: "boolean", default: false },
      seed: { type: "string", default: "1" },
      seeds: { type: "string" },
      shrink: { type: "string", default: "10" },
    },
  });
  const named = (name: string): Entry =>
    suite.bugs.find((bug) => bug.name === name) ??
    exitWithUsageError(`unknown planted bug "${name}"; use --list to see the names`);
  const bugs = values.only?.split(",").map(named) ?? suite.bugs;
  if (values.list) {
    for (const { name, promise } of bugs) console.log(`${name.padEnd(56)} ${promise}`);
    return;
  }
  const search = {
    firstSeed: integerFlag("seed", values.seed),
    seedsMax: values.seeds === undefined ? undefined : integerFlag("seeds", values.seeds, 1),
    shrinkRunsMax: integerFlag("shrink", values.shrink),
  };
  const folder = await mkdtemp(join(tmpdir(), "planted-bugs-"));
  try {
    const failed = await checkAll({ ...suite, bugs }, folder, values.pin ? search : undefined);
    console.log(`${bugs.length - failed.length} of ${bugs.length} caught`);
    if (failed.length > 0 && !values.pin) {
      console.log(
        `To search for new pins: npm run ${suite.script} -- --pin --only ${failed.join()}`,
      );
    }
    process.exitCode = failed.length > 0 || bugs.length === 0 ? 3 : 0;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Returns the names of the bugs that were not caught. */
async function checkAll<Entry extends Bug, Plan extends object>(
  suite: Suite<Entry, Plan>,
  folder: string,
  search: SearchOptions | undefined,
): Promise<string[]> {
  const entry = fileURLToPath(suite.workerFile);
  const schemata = await combineBugs(suite.bugs);
  const shared = new TrialThread(join(folder, "shared.mjs"));
  const separate = new TrialThread(join(folder, "separate.mjs"));
  await bundleSources(schemata.sources, shared.bundlePath, entry);
  const checker = new PinChecker(suite, (trial) =>
    (trial.bug === undefined || schemata.bugs.has(trial.bug) ? shared : separate).run(trial),
  );
  const failed: string[] = [];
  for (const bug of suite.bugs) {
    const beganMs = performance.now();
    if (!schemata.bugs.has(bug.name)) await bundle(bug.patches, separate.bundlePath, entry);
    let outcome = await checker.replay(bug);
    if (outcome.kind === "missed" && search !== undefined)
      outcome = await checker.search(bug, search);
    await separate.stop();
    const hasFailed = outcome.kind === "missed" || outcome.kind === "unsound";
    if (hasFailed) failed.push(bug.name);
    const label = hasFailed ? outcome.kind.toUpperCase() : outcome.kind;
    const seconds = ((performance.now() - beganMs) / 1_000).toFixed(1).padStart(5);
    console.log(`${label.padEnd(7)} ${bug.name.padEnd(56)} ${seconds} s  ${outcome.detail}`);
  }
  await shared.stop();
  return failed;
}

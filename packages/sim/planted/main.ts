/**
 * Entry point of `npm run sim:planted`, which builds the simulator with one planted bug at a time and verifies that a
 * checker catches it.
 */
import { availableParallelism } from "node:os";
import { exitWithUsageError, integerFlag, readFlags } from "../../../scripts/flags.ts";
import type { PlantedBug } from "./bug.ts";
import { PLANTED_BUGS } from "./catalogue.ts";
import { type HuntResult, hunt } from "./hunt.ts";
import { writeReport } from "./report.ts";

const HELP = `npm run sim:planted -- [flags]

Builds the simulator with one planted bug at a time and verifies that a checker catches it.

  --only NAME,...   run only these bugs; --list shows the names
  --list            list the bugs and the property that each violates
  --gate            run only the short list that the full suite uses
  --seed FIRST      first seed for each bug (default: 1)
  --seeds COUNT     maximum number of seeds per bug (default: each bug's own limit)
  --threads COUNT   number of bugs to run in parallel (default: one per CPU, at most 8)
  --json            print the results as JSON
  --write-docs      write the results to .kqueuey/sim/planted-bugs.md if all bugs were caught

Examples:
  npm run sim:planted
  npm run sim:planted -- --only NAME --seed 40 --seeds 20

Exit code: 0 if every bug was caught, otherwise 3.`;

const { values } = readFlags(HELP, {
  options: {
    only: { type: "string" },
    list: { type: "boolean", default: false },
    json: { type: "boolean", default: false },
    gate: { type: "boolean", default: false },
    "write-docs": { type: "boolean", default: false },
    seed: { type: "string", default: "1" },
    seeds: { type: "string" },
    threads: { type: "string", default: String(Math.min(8, availableParallelism())) },
  },
});

function chosen(): readonly PlantedBug[] {
  if (values.gate) return PLANTED_BUGS.filter((bug) => bug.gate === true);
  const { only } = values;
  if (only === undefined) return PLANTED_BUGS;
  return only.split(",").map((name) => {
    const bug = PLANTED_BUGS.find((each) => each.name === name);
    if (bug === undefined) {
      return exitWithUsageError(`unknown planted bug "${name}"; use --list to see the names`);
    }
    return bug;
  });
}

function describe({ bug, outcome, seconds }: HuntResult): string {
  const name = bug.name.padEnd(46);
  const time = `${seconds.toFixed(1)} s`.padStart(8);
  switch (outcome.kind) {
    case "caught":
      return `caught   ${name} ${outcome.by.padEnd(20)} seed ${outcome.seed} of ${bug.seedsMax} ${time}`;
    case "missed":
      return `MISSED   ${name} not caught in ${bug.seedsMax} seeds ${time}`;
    case "surprise":
      return `SURPRISE ${name} ${outcome.by} at seed ${outcome.seed}: ${outcome.what.slice(0, 300)}`;
    case "unsound":
      return `UNSOUND  ${name} without the bug, ${outcome.by} at seed ${outcome.seed}: ${outcome.what}`;
    case "stale":
      return `STALE    ${name} ${outcome.what}`;
  }
}

const bugs = chosen();
if (values.list) {
  for (const { name, promise } of bugs) console.log(`${name.padEnd(46)} ${promise}`);
} else {
  const results = await hunt(bugs, {
    threads: integerFlag("threads", values.threads, 1),
    firstSeed: integerFlag("seed", values.seed),
    seedsMax: values.seeds === undefined ? undefined : integerFlag("seeds", values.seeds, 1),
    done: (caught) => {
      if (!values.json) console.log(describe(caught));
    },
  });
  if (values.json) console.log(JSON.stringify(results, undefined, 2));
  const failed = results.filter(({ outcome }) => outcome.kind !== "caught").length;
  if (!values.json) console.log(`${results.length - failed} of ${results.length} caught`);
  process.exitCode = failed > 0 || results.length === 0 ? 3 : 0;
  if (values["write-docs"] && failed === 0) await writeReport(results);
}

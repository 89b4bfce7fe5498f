/** Writes the saved results of several benchmark runs into docs/benchmarks.md, as `--docs` does for one run. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { exitWithUsageError, readFlags } from "../../scripts/flags.ts";
import { writePage } from "./report.ts";
import type { Results } from "./results.ts";

const HELP = `node scripts/run.mjs bench/src/publish.ts FILE…

Replaces the generated tables of docs/benchmarks.md with the results that \`npm run bench -- --json FILE\`
saved. The runs must be of the same commit and Node version, and of different workloads.`;

const { positionals: files } = readFlags(HELP, { options: {}, allowPositionals: true });
const runs = files.map((file): Results => JSON.parse(readFileSync(file, "utf8")));
if (runs.some((run) => !Array.isArray(run.results)))
  exitWithUsageError("every file must come from a comparison with peers (--quick or --full)");
const first = runs[0] ?? exitWithUsageError("name at least one file of results");
const versions = new Set(runs.map(({ machine }) => `${machine.commit} on Node ${machine.node}`));
if (versions.size > 1)
  exitWithUsageError(`the runs measured different versions: ${[...versions].join(", ")}`);
const titles = runs.flatMap(({ results }) => [...new Set(results.map(({ title }) => title))]);
const repeated = titles.find((title, index) => titles.indexOf(title) < index);
if (repeated !== undefined) exitWithUsageError(`several files have results for "${repeated}"`);
writePage(fileURLToPath(new URL("../..", import.meta.url)), {
  ...first,
  results: runs.flatMap(({ results }) => results),
  skipped: runs.flatMap(({ skipped }) => skipped),
});

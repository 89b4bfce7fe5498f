/** The entry point of `npm run mutants`, which measures how many small code mutations the tests detect. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { integerFlag, readFlags } from "../../../scripts/flags.ts";
import { drawMutants, FOLDERS } from "./draw.ts";
import { ImportGraph, readFrom, sourcesBelow } from "./import-graph.ts";
import { MutantTester, type Result, TestCache } from "./mutant-tester.ts";
import type { Mutant } from "./mutate.ts";
import { SAMPLE_MUTANTS, sampleOf } from "./sample.ts";

const HELP = `npm run mutants -- [flags]

Runs mutation testing. Applies small changes to the code, one at a time and only in memory, and lists the
mutants that survive the tests.

  --count COUNT     number of mutants, drawn at random (default 60)
  --seed SEED       seed that selects the mutants (default 1)
  --in PATH         mutate only files whose path starts with PATH
  --seeds COUNT     simulation seeds for each mutant that survives the tests (default 5)
  --tests COUNT     maximum test files per mutant, closest first (default 20)
  --workers COUNT   number of mutants tested in parallel processes (default 1)
  --resume          continue an interrupted run with the same seed
  --sample          test a fixed sample of mutants, all of which must be killed
  --json            print the results as JSON

Examples:
  npm run mutants -- --count 300 --seed 7
  npm run mutants -- --in packages/raft/src/election.ts --count 20

The exit code is 0, or 3 if a mutant survives with --sample.`;

const { values } = readFlags(HELP, {
  options: {
    count: { type: "string", default: "60" },
    seed: { type: "string", default: "1" },
    in: { type: "string", default: "packages/" },
    seeds: { type: "string", default: "5" },
    tests: { type: "string", default: "20" },
    workers: { type: "string", default: "1" },
    resume: { type: "boolean", default: false },
    sample: { type: "boolean", default: false },
    json: { type: "boolean", default: false },
  },
});

const root = fileURLToPath(new URL("../../..", import.meta.url)).replace(/\/$/, "");
const read = readFrom(root);

function selectMutants(): Mutant[] {
  if (values.sample) return sampleOf(SAMPLE_MUTANTS, read);
  const files = FOLDERS.flatMap((folder) => sourcesBelow(root, folder));
  const inside = files.filter((file) => file.startsWith(values.in));
  return drawMutants(inside, read, {
    seed: integerFlag("seed", values.seed),
    count: integerFlag("count", values.count),
  });
}

/** Loads the results of an earlier run for `--resume`. The file has one JSON line per mutant. */
function loadEarlierResults(path: string): Map<string, Result> {
  const results = new Map<string, Result>();
  if (!values.resume || !existsSync(path)) return results;
  for (const line of readFileSync(path, "utf8").split("\n")) {
    if (line === "") continue;
    const result: Result = JSON.parse(line);
    results.set(JSON.stringify(result.mutant), result);
  }
  return results;
}

function describe({ file, line, found, replacement }: Mutant): string {
  const short = (text: string): string => {
    const flat = text.replace(/\s+/g, " ");
    return flat.length > 60 ? `${flat.slice(0, 57)}...` : flat;
  };
  return `${file}:${line}  ${short(found)}  ->  ${short(replacement)}`;
}

/** Groups the mutants by file, because a test process is set up for one mutated file. */
function byFile(mutants: readonly Mutant[]): Mutant[][] {
  const groups = new Map<string, Mutant[]>();
  for (const mutant of mutants) {
    const group = groups.get(mutant.file);
    if (group === undefined) groups.set(mutant.file, [mutant]);
    else group.push(mutant);
  }
  return [...groups.values()];
}

async function run(): Promise<void> {
  const options = {
    root,
    seeds: values.sample ? 0 : integerFlag("seeds", values.seeds),
    testsMax: integerFlag("tests", values.tests),
  };
  const mutants = selectMutants();
  const name = `${values.seed}-${values.in.replaceAll("/", "_")}.jsonl`;
  const path = join(root, ".kqueuey", "mutants", values.sample ? "sample.jsonl" : name);
  mkdirSync(dirname(path), { recursive: true });
  const known = loadEarlierResults(path);
  if (known.size === 0) rmSync(path, { force: true });
  const packages = sourcesBelow(root, "packages");
  const imports = new ImportGraph(packages, read);
  const tests = new TestCache();
  const results: Result[] = [];
  const waiting = byFile(mutants);
  const work = async (): Promise<void> => {
    const tester = new MutantTester(options, { imports, read, tests });
    for (let group = waiting.shift(); group !== undefined; group = waiting.shift()) {
      for (const mutant of group) {
        let result = known.get(JSON.stringify(mutant));
        if (result === undefined) {
          result = await tester.test(mutant);
          appendFileSync(path, `${JSON.stringify(result)}\n`);
        }
        results.push(result);
        const outcome = result.foundBy === undefined ? "SURVIVED" : "killed";
        const done = `${results.length}/${mutants.length}`;
        if (!values.json)
          console.log(`${done}  ${outcome}  ${result.seconds} s  ${describe(mutant)}`);
      }
    }
    await tester.stop();
  };
  await Promise.all(Array.from({ length: integerFlag("workers", values.workers, 1) }, work));
  report(results);
}

function report(results: readonly Result[]): void {
  const survivors = results.filter(({ foundBy }) => foundBy === undefined);
  const found = results.length - survivors.length;
  if (values.json) console.log(JSON.stringify({ tried: results.length, found, results }, null, 2));
  else {
    console.log(`\n${found} of ${results.length} mutants killed`);
    for (const { mutant } of survivors) console.log(`  ${describe(mutant)}`);
  }
  if (values.sample && survivors.length > 0) process.exitCode = 3;
}

await run();

/** The entry point of `npm run equivalence`, which compares clusters with one node on random programs. */
import { randomInt } from "node:crypto";
import { tuneCompiler } from "../../../../packages/sim/src/campaign/v8-settings.ts";
import {
  exitWithUsageError,
  integerFlag,
  minutesFlagMs,
  readFlags,
} from "../../../../scripts/flags.ts";
import { FailureCounts } from "./failures/failure-counts.ts";
import { FEATURES, KNOWN_DIFFERENCES } from "./generators/choices.ts";
import { FAILING, PARTITIONED, PLAIN, WITH_EDGES } from "./layouts.ts";
import { checkOnClusters, generateProgram, PROGRAM_KINDS } from "./program.ts";
import { formatFinding, shrink } from "./shrink.ts";

const LAYOUTS = { plain: PLAIN, partitions: PARTITIONED, edges: WITH_EDGES, failures: FAILING };

const HELP = `npm run equivalence -- [flags]

Runs random programs on one node and on five nodes, also with changing partitions, edges and node failures. It stops at
the first program whose results differ, shrinks it and prints it.

  --first SEED      the first seed (default random)
  --seed SEED       like --first, but runs one seed by default
  --seeds COUNT     the number of seeds (default 1 with --seed, unlimited with --minutes, and otherwise 100)
  --minutes M       start new programs for this long
  --kind NAME       queues or topics (default: that of the focus, or else topics for every fourth seed)
  --layouts NAMES   the clusters to compare with one node: ${Object.keys(LAYOUTS).join(", ")} (default all)
  --without NAMES   features to leave out, separated by commas: ${FEATURES.join(", ")}
  --focus NAMES     operations, SQS or SNS actions, or scenarios to use much more often
  --known NAMES     known differences to include: ${KNOWN_DIFFERENCES.join(", ")}
  --shrink COUNT    the most programs to try while shrinking (default 200)
  --keep-going      continue after a difference`;

const { values: flags } = readFlags(HELP, {
  options: {
    first: { type: "string" },
    layouts: { type: "string" },
    seed: { type: "string" },
    seeds: { type: "string" },
    minutes: { type: "string" },
    kind: { type: "string" },
    without: { type: "string" },
    focus: { type: "string" },
    known: { type: "string" },
    shrink: { type: "string" },
    "keep-going": { type: "boolean", default: false },
  },
});
if (flags.first !== undefined && flags.seed !== undefined)
  exitWithUsageError("--first and --seed cannot be combined");
const first = flags.seed === undefined ? firstSeed(flags.first) : integerFlag("seed", flags.seed);
const limitMs =
  flags.minutes === undefined ? Number.POSITIVE_INFINITY : minutesFlagMs(flags.minutes);
const count = seedCount();
const attemptsMax = flags.shrink === undefined ? undefined : integerFlag("shrink", flags.shrink);
const [kindName] = parseNames(
  flags.kind,
  PROGRAM_KINDS.map(({ name }) => name),
);
const kind = PROGRAM_KINDS.find(({ name }) => name === kindName);
const focus = parseNames(
  flags.focus,
  PROGRAM_KINDS.flatMap(({ generators }) => Object.keys(generators)),
);
const layoutNames = parseNames(flags.layouts, Object.keys(LAYOUTS));
const layouts = Object.entries(LAYOUTS)
  .filter(([name]) => flags.layouts === undefined || layoutNames.includes(name))
  .map(([, layout]) => layout);
const known = parseNames(flags.known, KNOWN_DIFFERENCES);
const without = [
  ...parseNames(flags.without, FEATURES),
  ...KNOWN_DIFFERENCES.filter((name) => !known.includes(name)),
];

tuneCompiler();
let passed = 0;
let failed = 0;
const counts = new FailureCounts();
process.on("uncaughtExceptionMonitor", () =>
  console.log(`Seed ${first + passed + failed} crashed:`),
);
console.log(`Seeds starting at ${first}`);
const endMs = performance.now() + limitMs;
for (let seed = first; seed < first + count && performance.now() < endMs; seed++) {
  const program = await generateProgram(seed, { kind, without, focus });
  const finding = await checkOnClusters(program, layouts, counts);
  if (finding === undefined) {
    passed += 1;
  } else {
    console.log(formatFinding(await shrink(finding, attemptsMax)));
    failed += 1;
    if (!flags["keep-going"]) break;
  }
}
console.log(counts.format());
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;

function seedCount(): number {
  if (flags.seeds !== undefined) return integerFlag("seeds", flags.seeds, 1);
  if (flags.minutes !== undefined) return Number.POSITIVE_INFINITY;
  return flags.seed === undefined ? 100 : 1;
}

function firstSeed(text: string | undefined): number {
  return text === undefined ? randomInt(2 ** 31) : integerFlag("first", text);
}

function parseNames<Name extends string>(text: string | undefined, names: readonly Name[]): Name[] {
  return (text?.split(",") ?? []).map(
    (name) =>
      names.find((each) => each === name) ??
      exitWithUsageError(`"${name}" is not one of ${names.join(", ")}`),
  );
}

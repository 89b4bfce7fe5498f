/** The entry point of `npm run equivalence`, which compares clusters with one node on random programs. */
import { randomInt } from "node:crypto";
import { tuneCompiler } from "../../../../packages/sim/src/campaign/v8-settings.ts";
import { exitWithUsageError, integerFlag, readFlags } from "../../../../scripts/flags.ts";
import { FEATURES, KNOWN_DIFFERENCES } from "./generators/choices.ts";
import { checkOnClusters, generateProgram, PROGRAM_KINDS } from "./program.ts";
import { formatFinding, shrink } from "./shrink.ts";

const HELP = `npm run equivalence -- [flags]

Runs random programs on one node, on five nodes, and on five nodes with changing partitions. It stops at the first
program whose results differ, shrinks it and prints it.

  --seed SEED       the first seed (default random)
  --seeds COUNT     the number of seeds (default 1 with --seed, and otherwise 100)
  --kind NAME       queues or topics (default: that of the focus, or else topics for every fourth seed)
  --without NAMES   features to leave out, separated by commas: ${FEATURES.join(", ")}
  --focus NAMES     operations, SQS or SNS actions, or scenarios to use much more often
  --known NAMES     known differences to include: ${KNOWN_DIFFERENCES.join(", ")}
  --shrink COUNT    the most programs to try while shrinking (default 200)
  --keep-going      continue after a difference`;

const { values: flags } = readFlags(HELP, {
  options: {
    seed: { type: "string" },
    seeds: { type: "string" },
    kind: { type: "string" },
    without: { type: "string" },
    focus: { type: "string" },
    known: { type: "string" },
    shrink: { type: "string" },
    "keep-going": { type: "boolean", default: false },
  },
});
const first = flags.seed === undefined ? randomInt(2 ** 31) : integerFlag("seed", flags.seed);
const count = integerFlag("seeds", flags.seeds ?? (flags.seed === undefined ? "100" : "1"), 1);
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
const known = parseNames(flags.known, KNOWN_DIFFERENCES);
const without = [
  ...parseNames(flags.without, FEATURES),
  ...KNOWN_DIFFERENCES.filter((name) => !known.includes(name)),
];

tuneCompiler();
let passed = 0;
let failed = 0;
console.log(`Seeds ${first} to ${first + count - 1}`);
for (let seed = first; seed < first + count && (failed === 0 || flags["keep-going"]); seed++) {
  const finding = await checkOnClusters(await generateProgram(seed, { kind, without, focus }));
  if (finding === undefined) {
    passed += 1;
  } else {
    failed += 1;
    console.log(formatFinding(await shrink(finding, attemptsMax)));
  }
}
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;

function parseNames<Name extends string>(text: string | undefined, names: readonly Name[]): Name[] {
  return (text?.split(",") ?? []).map(
    (name) =>
      names.find((each) => each === name) ??
      exitWithUsageError(`"${name}" is not one of ${names.join(", ")}`),
  );
}

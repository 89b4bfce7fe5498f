/** Defines which checks `npm run check`, `npm test` and `npm run test:full` run. */
import { join } from "node:path";
import type { Check, TestKind } from "./check.ts";
import type { RotatingTests } from "./rotation.ts";

/** Checks that may run at the same time. */
export type Stage = readonly Check[];

const bin = {
  tsc: "node_modules/typescript-native/bin/tsc",
  biome: "node_modules/@biomejs/biome/bin/biome",
  oxlint: "node_modules/oxlint/bin/oxlint",
  depcruise: "node_modules/dependency-cruiser/bin/dependency-cruise.mjs",
  knip: "node_modules/knip/bin/knip.js",
  vitest: "node_modules/vitest/vitest.mjs",
} as const;

const TSX = ["--conditions=dev", "--import", "tsx"] as const;
const SIM = [...TSX, "packages/sim/src/main.ts"] as const;

const BUILD = check("build", [bin.tsc, "-b"], ["scripts/bundle.mjs"]);

/** Everything that reads the code without running it. Some of these need the build. */
const STATIC: Stage = [
  check(
    "types of tests and console",
    [bin.tsc, "-p", "tsconfig.tests.json"],
    [bin.tsc, "-p", "packages/console"],
  ),
  check("format and lint", [bin.biome, "check", "--error-on-warnings", "."]),
  check("lint with types", [bin.oxlint, "--type-aware", "--max-warnings", "0"]),
  check("layers", [
    bin.depcruise,
    "--config",
    ".dependency-cruiser.mjs",
    "packages",
    "test",
    "bench",
    "scripts",
    "examples",
  ]),
  check("unused code", [bin.knip, "--no-config-hints"]),
  check("repository rules", [...TSX, "scripts/tidy/main.ts"]),
  check("generated docs", [...TSX, "scripts/docs/main.ts", "--check"]),
];

/** Runs every fuzz target briefly with fixed inputs. The canary target must fail. */
const FUZZ_SMOKE = check("fuzz smoke test", [...TSX, "test/fuzz/src/main.ts", "smoke"]);

/** A few mutants that the tests are known to kill, and must keep killing. */
const MUTANT_SAMPLE = check("known mutants", [...TSX, "test/mutation/src/main.ts", "--sample"]);

/** The seeds are fixed, so a failure comes from the change under test. Each runs twice, to prove determinism. */
const FIRST_FIXED_SEEDS = check("simulation, seeds 1 to 4", [
  ...SIM,
  "--first",
  "1",
  "--seeds",
  "4",
  "--twice",
  "--workers",
  "1",
]);
const OTHER_FIXED_SEEDS = live(
  check("simulation, seeds 5 to 60", [...SIM, "--first", "5", "--seeds", "56", "--twice"]),
);

/** The seeds derive from the commit: each commit tries new ones, and a commit that passed passes again. */
const FRESH_SEEDS = live(
  check("simulation, fresh seeds", [...SIM, "--first", "commit", "--seeds", "200"]),
);

/** Each program runs on every layout, one of which kills and pauses nodes. */
const FRESH_PROGRAMS = check("equivalence, fresh seeds", [
  ...TSX,
  "test/fuzz/src/equivalence/main.ts",
  "--first",
  "commit",
  "--seeds",
  "4",
]);

const DOCS_SITE = check("docs site", ["scripts/site.mjs"]);

/**
 * Returns the suites by name. Test reports are written to `folder`.
 *
 * - `check` is for quick feedback, and starts no cluster.
 * - `core` is `npm test`. It needs only Node and npm, and compiles no outside program.
 * - `extended` is what `npm run test:full` adds: linters, slow tests, and tests that need other programs.
 */
export function suites(
  folder: string,
  omitted: Pick<RotatingTests, "tests" | "tools">,
): ReadonlyMap<string, readonly Stage[]> {
  const vitest = (name: string, ...kinds: readonly TestKind[]): Check => {
    const reportPath = join(folder, `${kinds.join("-")}.json`);
    const progressPath = `${reportPath}.progress`;
    const reporters = [
      "--reporter=default",
      ...["--reporter=json", `--outputFile.json=${reportPath}`],
      ...[
        "--reporter=./scripts/checks/progress-reporter.ts",
        `--outputFile.progress=${progressPath}`,
      ],
    ];
    // A kind of test may have several projects, whose names start with the kind.
    const projects = kinds.flatMap((kind) => ["--project", `${kind}*`]);
    return {
      ...check(name, [bin.vitest, "run", ...reporters, ...projects]),
      kinds,
      reportPath,
      progressPath,
    };
  };
  const inProcess = vitest("unit, script and property tests", "unit", "script", "property");
  const system = vitest("core system tests", "system");
  const campaigns = vitest("campaigns", "campaign");
  const tools = live(
    check("external tools", [...TSX, "test/system/tools/prepare.ts", ...omitted.tools]),
  );
  const env = {
    OMITTED_TESTS: omitted.tests.join(" "),
    // The tests start the same programs many times. Node 20 ignores this variable.
    NODE_COMPILE_CACHE: join(folder, "compile-cache"),
  };
  const extended = live({ ...vitest("extended system tests", "extended"), env });
  return new Map([
    ["check", [[BUILD], STATIC, [inProcess]]],
    ["core", [[BUILD], [inProcess, system, FIRST_FIXED_SEEDS]]],
    [
      "extended",
      [
        [BUILD],
        // The installation often waits for downloads, so the campaigns run beside it.
        [campaigns, tools, DOCS_SITE, FUZZ_SMOKE, MUTANT_SAMPLE, FRESH_PROGRAMS],
        // Checks without limits in real time run in the gaps that the system tests leave.
        [extended, ...[FRESH_SEEDS, OTHER_FIXED_SEEDS, ...STATIC].map(lowPriority)],
      ],
    ],
  ]);
}

function check(name: string, ...steps: (readonly string[])[]): Check {
  return { name, steps };
}

function lowPriority(normal: Check): Check {
  return { ...normal, lowPriority: true };
}

function live(quiet: Check): Check {
  return { ...quiet, live: true };
}

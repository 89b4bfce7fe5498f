/** Defines which checks `npm run check`, `npm test`, the rest of the gate and `npm run test:full` run. All seeds are fixed. */
import { join } from "node:path";
import type { Check, TestKind } from "./check.ts";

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
const SIMULATORS = { engine: "packages/sim/src/main.ts", stack: "packages/stack/src/main.ts" };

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
  check("every test has a command", [...TSX, "scripts/checks/unassigned-tests.ts"]),
  check("generated docs", [...TSX, "scripts/docs/main.ts", "--check"]),
];

/** Runs every fuzz target briefly with fixed inputs. The canary target must fail. */
const FUZZ_SMOKE = check("fuzz smoke test", [...TSX, "test/fuzz/src/main.ts", "smoke"]);

const COST = [...TSX, "packages/stack/cost/main.ts", "check", "--workers", "1"];

/** Compares the counted costs with the committed figures. The planted extra step must be detected. */
const COSTS = check("costs", [
  ...COST,
  ...["fleet-low", "fleet-high", "plain", "follow-ups", "batches", "sqs"],
  ...["idle-workers", "running-jobs"],
]);

/** The full suite checks these programs again, with their planted regressions. */
const PROGRAMS = check("figures of ordinary programs", [
  ...COST,
  "--skip-planted",
  ...["tenants-memory", "failing-jobs", "killed-worker", "poison-job", "slow-disk"],
  ...["weekly-job", "forwarded-jobs"],
]);

const OTHER_COSTS = check("costs of the other cases and of all programs", [
  ...COST,
  ...["results", "fan-in", "many-queues", "failed-jobs"],
  ...["partitions", "moved-results", "moved-follow-ups"],
  "programs",
]);

const EQUIVALENCE = check("equivalence, seeds 101 to 104", [
  ...TSX,
  "test/fuzz/src/equivalence/main.ts",
  ...["--first", "101", "--seeds", "4"],
]);

const PLANTED_BUGS = check(
  "planted bugs",
  [...TSX, "packages/sim/planted/main.ts"],
  [...TSX, "packages/stack/planted/main.ts"],
);

const TOOLS = live(check("external tools", [...TSX, "test/system/tools/prepare.ts"]));

const DOCS_SITE = check("docs site", ["scripts/site.mjs"]);

/**
 * Returns the suites by name. Test reports are written to `folder`.
 *
 * - `check` has the static checks and the unit, script and property tests. It runs no campaign and no system test.
 * - `quick` is `npm test`. It needs no build, and should take about a minute on two cores.
 * - `core` has the other tests that run on every supported Node version. Like `quick`, it needs only Node and npm.
 * - `gate` is what `.ci/run` adds on the pinned version: static checks, campaigns, and the boundary tests.
 * - `full` is `npm run test:full`: the last three, with every earlier release, and all other tests.
 *
 * With `paths`, `full` runs only the test files whose path contains one of them.
 */
export function suites(
  folder: string,
  paths: readonly string[] = [],
): ReadonlyMap<string, readonly Stage[]> {
  const vitest = (name: string, ...kinds: readonly TestKind[]): Check => {
    const reportPath = join(folder, `${kinds.join("-") || "selected"}.json`);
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
      ...check(name, [bin.vitest, "run", ...reporters, ...projects, ...paths]),
      kinds,
      reportPath,
      progressPath,
    };
  };
  const slowKinds = ["slow-unit", "mock", "property"] as const;
  const quick = [vitest("quick unit, script and cluster smoke tests", "unit", "smoke")];
  const slow = vitest("slow unit and property tests", ...slowKinds);
  const inProcess = vitest("unit, script and property tests", "unit", ...slowKinds);
  const system = vitest("core system tests", "system");
  const campaigns = vitest("campaigns", "campaign");
  const boundaries = vitest("boundary tests", "boundary");
  const remaining = vitest("boundary and extended tests", "boundary", "extended");
  // The tests start the same programs many times. Node 20 ignores this variable.
  const cached = { NODE_COMPILE_CACHE: join(folder, "compile-cache") };
  const withAllReleases = (tests: Check): Check =>
    live({ ...tests, env: { ...cached, ALL_RELEASES: "1" } });
  // The simulator needs no build, and uses the core that the build leaves idle for much of its time.
  const core = [
    [BUILD, simulation("stack", 1, 2, "--twice")],
    [slow, system],
  ];
  const gateSeeds = [simulation("stack", 1, 90), simulation("engine", 1, 25)];
  const shortChecks = [COSTS, PROGRAMS, ...STATIC, FUZZ_SMOKE];
  // Tests with real processes are subject to timing, so a check beside them gets only the time in which they wait.
  const allSeeds = [simulation("engine", 1, 200), simulation("stack", 1, 260)].map(
    (seeds): Check => ({ ...seeds, isLowPriority: true }),
  );
  const full =
    paths.length > 0
      ? [[BUILD], [TOOLS, DOCS_SITE], [withAllReleases(vitest("selected tests"))]]
      : [
          quick,
          ...core,
          [TOOLS, PLANTED_BUGS, campaigns, OTHER_COSTS, EQUIVALENCE, DOCS_SITE, ...shortChecks],
          [withAllReleases(remaining), ...allSeeds],
        ];
  return new Map([
    ["check", [[BUILD], STATIC, [inProcess]]],
    ["quick", [quick]],
    ["core", core],
    [
      "gate",
      [[BUILD], [campaigns, ...gateSeeds, ...shortChecks], [live({ ...boundaries, env: cached })]],
    ],
    ["full", full],
  ]);
}

/** Runs the seeds from `first` to `last` on one thread, because each thread must compile the simulator again. */
function simulation(
  simulator: keyof typeof SIMULATORS,
  first: number,
  last: number,
  ...flags: readonly string[]
): Check {
  const seeds = ["--first", String(first), "--seeds", String(last - first + 1)];
  return check(`${simulator} simulation, seeds ${first} to ${last}`, [
    ...TSX,
    SIMULATORS[simulator],
    ...seeds,
    "--workers",
    "1",
    ...flags,
  ]);
}

function check(name: string, ...steps: (readonly string[])[]): Check {
  return { name, steps };
}

function live(quiet: Check): Check {
  return { ...quiet, live: true };
}

/** Defines the Vitest projects. `scripts/checks/suites.ts` says which command runs which. */
import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { V8_FLAGS } from "./packages/sim/src/campaign/v8-settings.ts";
import { BOUNDARY_TESTS, CORE_SYSTEM_TESTS, SMOKE_TEST } from "./scripts/checks/test-selection.ts";

/** By default `expect.poll` gives up after one second, which a busy machine can exceed. */
const POLLING = { poll: { timeout: 60_000 } };

const dev = { resolve: { conditions: ["dev"] }, ssr: { resolve: { conditions: ["dev"] } } };

/** The folders whose tests import the sources. The suffix of a file decides which project runs it. */
const SOURCE_FOLDERS =
  "{packages/*/{src,test,planted},test/*/src,scripts,examples/*/src,bench/src}";
const SUFFIXES = ["slow", "mock", "property", "campaign", "extended"] as const;
const withSuffix = (suffix: (typeof SUFFIXES)[number]): string =>
  `${SOURCE_FOLDERS}/**/*.${suffix}.test.ts`;

/**
 * The slowest files. If they started last, they would run alone while the other cores are idle. Keep the files of one
 * project together, because Vitest replaces a worker, with its loaded modules, when the next file has another project.
 */
const LONGEST = [
  SMOKE_TEST,
  "packages/stack/test/endings/endings.test.ts",
  "/quick-seed.test.ts",
  "packages/sim/test/disks/uneven-disks.extended.test.ts",
  "packages/server/src/api/sqs/cluster-conformance.extended.test.ts",
  "packages/sim/test/saved-plans.extended.test.ts",
  "packages/sim/src/run.property.campaign.test.ts",
  "test/system/formats/formats.test.ts",
  "test/system/versions/upgrade.test.ts",
  "test/system/versions/migration.test.ts",
  "test/system/sdk/terraform.test.ts",
  "test/system/guides/",
  "test/system/install/install.test.ts",
  "test/system/platforms/",
  "test/system/deploy/image.test.ts",
  "test/system/deploy/containers.test.ts",
  "test/system/deploy/operations.test.ts",
  "test/system/faults/",
  "test/system/console/",
  "test/system/sdk/",
  "test/system/cluster/",
];

/** Runs the slowest files first, then groups by project, because a worker is reused only within one project. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification): number => {
      const rank = LONGEST.findIndex((part) => moduleId.includes(part));
      return rank < 0 ? LONGEST.length : rank;
    };
    return (await super.sort(files)).toSorted(
      (a, b) => rankOf(a) - rankOf(b) || a.project.name.localeCompare(b.project.name),
    );
  }
}

/**
 * Many tests simulate clusters, so they run with the simulator's V8 settings: a young generation of three semi-spaces
 * of 64 MiB, and less inlining.
 */
const V8_SETTINGS = ["--min-semi-space-size=64", "--max-semi-space-size=64", ...V8_FLAGS];

const LOADER = new URL("scripts/typescript-loader.mjs", import.meta.url).href;

/**
 * Lets Node load the modules itself. Vite's module runner turns every use of an import into a call, which makes hot
 * code two to three times slower.
 */
const NATIVE = {
  experimental: { viteModuleRunner: false, nodeLoader: false },
  execArgv: [...V8_SETTINGS, "--conditions=dev", "--import", LOADER],
  setupFiles: ["scripts/property-seed.ts", "scripts/writer-ranges.ts"],
  // Like the timeouts of tests, this one catches hangs and must hold on a busy machine.
  hookTimeout: 180_000,
  expect: POLLING,
};

const UNIT = {
  ...NATIVE,
  // Reloading all modules for each file would take as long as the tests.
  isolate: false,
  testTimeout: 180_000,
};

const globOf = (path: string): string => (path.endsWith("/") ? `${path}**/*.test.ts` : path);
const CORE_SYSTEM = CORE_SYSTEM_TESTS.map(globOf);
const BOUNDARY = BOUNDARY_TESTS.map(globOf);

/** These extended tests start so many nodes that they would starve another test file, so they run last, one by one. */
const LARGE = [
  "test/system/cli/dev-scale.test.ts",
  "test/system/cluster/scale-out.test.ts",
  "test/system/rehearsal/operator-year.test.ts",
];

/** System tests need the build anyway, so Node loads the built packages, which is faster than Vite's module runner. */
const BUILT = { server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } } };

/** Settings for tests with real processes. The timeouts catch hangs and must hold on a slow machine. */
const SYSTEM = {
  testTimeout: 300_000,
  hookTimeout: 300_000,
  expect: POLLING,
  // Each file runs several processes, so a third file on two cores only makes all of them stall.
  maxWorkers: Math.min(3, Math.max(2, availableParallelism())),
  sequence: { groupOrder: 1 },
};

export default defineConfig({
  test: {
    // By default Vitest reserves a core for itself, which would leave one of two cores idle.
    maxWorkers: "100%",
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        ...dev,
        test: {
          name: "unit",
          ...UNIT,
          include: [`${SOURCE_FOLDERS}/**/*.test.ts`],
          exclude: [...SUFFIXES.map(withSuffix), "**/node_modules/**"],
        },
      },
      { ...dev, test: { name: "smoke", ...UNIT, include: [SMOKE_TEST] } },
      { ...dev, test: { name: "slow-unit", ...UNIT, include: [withSuffix("slow")] } },
      {
        ...dev,
        test: {
          name: "mock",
          testTimeout: 180_000,
          // These files mock modules, so they need Vite's module runner.
          include: [withSuffix("mock")],
        },
      },
      {
        ...dev,
        test: {
          name: "property",
          ...NATIVE,
          isolate: false,
          include: [withSuffix("property")],
          testTimeout: 300_000,
        },
      },
      {
        ...dev,
        test: {
          name: "campaign",
          ...NATIVE,
          isolate: false,
          include: [withSuffix("campaign")],
          testTimeout: 300_000,
        },
      },
      {
        test: {
          name: "system",
          ...BUILT,
          include: CORE_SYSTEM,
          ...SYSTEM,
        },
      },
      { test: { name: "boundary", ...BUILT, include: BOUNDARY, ...SYSTEM } },
      {
        test: {
          name: "extended",
          ...BUILT,
          include: ["test/system/**/*.test.ts"],
          exclude: [SMOKE_TEST, ...CORE_SYSTEM, ...BOUNDARY, ...LARGE, "**/node_modules/**"],
          ...SYSTEM,
        },
      },
      {
        ...dev,
        test: {
          name: "extended-packages",
          ...NATIVE,
          // Loading the sources takes about ten seconds, which each file would otherwise repeat.
          isolate: false,
          include: [withSuffix("extended")],
          ...SYSTEM,
        },
      },
      {
        test: {
          name: "extended-large",
          ...BUILT,
          include: LARGE,
          ...SYSTEM,
          maxWorkers: 1,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
});

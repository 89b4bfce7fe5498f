import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

const dev = { resolve: { conditions: ["dev"] }, ssr: { resolve: { conditions: ["dev"] } } };

/**
 * They put modules of their own in the place of ours, which other files in the same process would get, too; or take a
 * text for a module, as the console's build does.
 */
const LOADED_BY_VITE = [
  "packages/console/src/words/conditions.test.ts",
  "packages/raft/test/planted-older-term.test.ts",
  "packages/sim/test/newer-format.test.ts",
];

/** Begun last, they would run alone on an idle machine. */
const LONGEST = [
  "packages/sim/planted/gate.property.test.ts",
  "packages/sim/src/run.property.test.ts",
  "test/system/install/install.test.ts",
  "test/system/faults/",
  "test/system/console/",
  "test/system/sdk/",
  "test/system/cluster/",
];

/** The longest first, then one project after the other: a process goes on with files of its own project alone. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const placeOf = ({ moduleId }: TestSpecification): number => {
      const place = LONGEST.findIndex((part) => moduleId.includes(part));
      return place < 0 ? LONGEST.length : place;
    };
    return (await super.sort(files)).toSorted(
      (a, b) => placeOf(a) - placeOf(b) || a.project.name.localeCompare(b.project.name),
    );
  }
}

/**
 * Node loads the modules itself, with tsx: in Vite's wrapping each look at something imported is a call, which makes
 * hot code two to three times as slow.
 */
const NATIVE = {
  experimental: { viteModuleRunner: false, nodeLoader: false },
  execArgv: ["--conditions=dev", "--import", "tsx"],
  setupFiles: ["scripts/property-seed.ts"],
};

/** `unit`, `script` and `property` are the gate (`npm run check`); `system` runs real processes. */
export default defineConfig({
  ...dev,
  test: {
    // By default a core is left for vitest itself, which needs little of it: of two cores one stood idle.
    maxWorkers: "100%",
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        ...dev,
        test: {
          name: "unit",
          ...NATIVE,
          // Reading all modules anew for each file took as long as the tests.
          isolate: false,
          // For what hangs; a busy machine is no failure.
          testTimeout: 60_000,
          include: [
            "packages/*/src/**/*.test.ts",
            "packages/*/test/**/*.test.ts",
            "packages/sim/planted/**/*.test.ts",
            "test/{fuzz,mutation,soak}/src/**/*.test.ts",
            "scripts/**/*.test.ts",
          ],
          exclude: [
            ...LOADED_BY_VITE,
            "**/*.property.test.ts",
            "**/*.script.test.ts",
            "**/node_modules/**",
            "**/dist/**",
          ],
        },
      },
      {
        ...dev,
        test: {
          name: "script",
          testTimeout: 60_000,
          include: ["packages/**/*.script.test.ts", ...LOADED_BY_VITE],
          exclude: ["**/node_modules/**", "**/dist/**"],
        },
      },
      {
        ...dev,
        test: {
          name: "property",
          ...NATIVE,
          isolate: false,
          include: ["packages/**/*.property.test.ts"],
          exclude: ["**/node_modules/**", "**/dist/**"],
          testTimeout: 120_000,
        },
      },
      {
        ...dev,
        test: {
          name: "system",
          include: ["test/system/**/*.test.ts"],
          exclude: ["**/node_modules/**"],
          testTimeout: 120_000,
          hookTimeout: 60_000,
          // Much of their time is waiting for leases and elections.
          maxWorkers: 3,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
});

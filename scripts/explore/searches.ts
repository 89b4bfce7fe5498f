/** The random tests that `npm run explore` runs. Each program shrinks its own failures and says how to replay them. */
import { execFileSync } from "node:child_process";
import { ROOT } from "../bootstrap.mjs";
import type { Check } from "../checks/check.ts";

/** A random test that can run with any seed. */
export interface Search {
  readonly name: string;
  /** Its part of the time, relative to the other searches. */
  readonly weight: number;
  /** Returns a program that uses one core for about `ms`, or that does one fixed unit of work. */
  program(seed: number, ms: number): Pick<Check, "steps" | "env">;
}

const TSX = ["--conditions=dev", "--import", "tsx"] as const;
const PROPERTY_FILES_PER_RUN = 6;

/** Every search, starting with those that a short exploration must not miss. */
export const SEARCHES: readonly Search[] = [
  { name: "stack", weight: 9, program: campaign("packages/stack/src/main.ts", "--workers", "1") },
  { name: "engine", weight: 5, program: campaign("packages/sim/src/main.ts", "--workers", "1") },
  { name: "equivalence", weight: 3, program: campaign("test/fuzz/src/equivalence/main.ts") },
  { name: "properties", weight: 1, program: propertyTests },
  {
    name: "fuzz",
    weight: 1,
    program: (seed, ms) => ({
      steps: [[...TSX, "test/fuzz/src/main.ts", "all", "--seed", String(seed), ...timeLimit(ms)]],
    }),
  },
  {
    name: "nemesis",
    weight: 2,
    program: (seed) => ({
      steps: [
        ["--import", "tsx", "test/system/nemesis/main.ts", "--seed", String(seed), "--faults", "5"],
      ],
    }),
  },
];

function campaign(...command: readonly string[]): Search["program"] {
  return (seed, ms) => ({
    steps: [[...TSX, ...command, "--first", String(seed), ...timeLimit(ms)]],
  });
}

function timeLimit(ms: number): string[] {
  return ["--minutes", (ms / 60_000).toFixed(2)];
}

/** All property tests together take several minutes, so the seed also selects a few of their files. */
function propertyTests(seed: number): Pick<Check, "steps" | "env"> {
  const search = ["grep", "--files-with-matches", "fast-check", "--", "*.test.ts"];
  const files = execFileSync("git", search, { cwd: ROOT, encoding: "utf8" }).trim().split("\n");
  const parts = Math.ceil(files.length / PROPERTY_FILES_PER_RUN);
  const selected = files.filter((_, index) => index % parts === seed % parts);
  return {
    steps: [["node_modules/vitest/vitest.mjs", "run", "--maxWorkers=1", ...selected]],
    env: { PROPERTY_SEED: String(seed) },
  };
}

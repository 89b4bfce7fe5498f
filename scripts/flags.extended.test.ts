/** Checks that every developer tool prints help and rejects unknown flags. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "./bootstrap.mjs";

const PROGRAMS = [
  "bench/src/main.ts",
  "test/fuzz/src/main.ts",
  "test/fuzz/src/equivalence/main.ts",
  "packages/stack/src/main.ts",
  "packages/stack/cost/main.ts",
  "scripts/explore/main.ts",
  "packages/sim/planted/main.ts",
  "packages/sim/src/main.ts",
  "packages/sim/src/traffic/main.ts",
  "test/system/nemesis/soak/main.ts",
  "test/system/nemesis/main.ts",
];

/** Runs a tool and returns its exit code, standard output and standard error. */
function run(program: string, ...args: readonly string[]): Promise<[unknown, string, string]> {
  const nodeArgs = ["--conditions=dev", "--import", "tsx", join(ROOT, program), ...args];
  return new Promise((resolve) => {
    execFile(process.execPath, nodeArgs, (error, out, err) =>
      resolve([error?.code ?? 0, out, err]),
    );
  });
}

test.each(PROGRAMS)(
  "%s prints help, and rejects an unknown flag with status 2",
  async (program) => {
    const [[helpStatus, help], [errorStatus, , error]] = await Promise.all([
      run(program, "--help"),
      run(program, "--nonsense", "7"),
    ]);
    expect(helpStatus).toBe(0);
    expect(help).toMatch(/^ {2}(npm run|node scripts|--\w+ \w+ )/m);
    expect(errorStatus).toBe(2);
    expect(error.trim()).toMatch(/^.*--nonsense.*\n?.*Use --help to list the flags\.$/);
  },
);

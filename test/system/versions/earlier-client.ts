/**
 * Extracts the client tests of an earlier commit, and compiles and runs them against the current packages. The tests
 * import the client's modules by relative path, so each module with public exports is replaced by a re-export of the
 * current package. Tests that import any other module test internals and are left out. A file that differs from a
 * current one only in its location and imports is only compiled, because it already runs as a unit test.
 */
import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Corrections, withCorrectedResults } from "./corrected-results.ts";
import { TESTS_ALL } from "./releases.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const OUTPUT_BYTES_MAX = 64 * 1_048_576;

/** The modules of a release whose exports the tests use through the public API, and the packages that replace them. */
const PUBLIC_MODULES: Readonly<Record<string, string>> = {
  "index.ts": "@kqueuey/client",
  "client.ts": "@kqueuey/client",
  "api/client-types.ts": "@kqueuey/client",
  "api/deprecated-types.ts": "@kqueuey/client",
  "api/job-queue-types.ts": "@kqueuey/client",
  "api/new-message.ts": "@kqueuey/client",
  "api/standard-schema.ts": "@kqueuey/client",
  "api/transport.ts": "@kqueuey/client",
  "api/types.ts": "@kqueuey/client",
  "testing/index.ts": "@kqueuey/client/testing",
};

/** The arguments for the exported types whose parameters have no defaults. */
const TYPE_ARGUMENTS: Readonly<Record<string, string>> = {
  DataMessage: "<number>",
  InferredQueue: "<number, number, string, boolean>",
  SchemaResult: "<number>",
  WithDeadLetterQueue: "<{ delayMs: number }>",
};

/** This file tests only the wording of errors for invalid arguments, which no working program passes. */
const INVALID_ARGUMENTS_TEST = "arguments.test.ts";

/** The files that import this module, most of them worker tests, are slow. The gate only compiles them. */
const FULL_SUITE_IMPORT = "/deprecated-types.ts";

/** Writes the public-API tests of `commit` to `folder`. Returns the number of tests in files that have not changed. */
export function extractClientTests(
  commit: string,
  folder: string,
  corrections: Corrections,
): number {
  const release = join(folder, "src");
  const archive = execFileSync("git", ["archive", `${commit}:packages/client`], {
    cwd: ROOT,
    maxBuffer: OUTPUT_BYTES_MAX,
  });
  execFileSync("tar", ["-x", "-C", folder], { input: archive });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(folder, "tests", path)), { recursive: true });
    writeFileSync(join(folder, "tests", path), text);
  };
  for (const [path, name] of Object.entries(PUBLIC_MODULES))
    write(path, `export * from "${name}";\n`);
  const tests = readTests(release).filter(
    ([path, source]) =>
      basename(path) !== INVALID_ARGUMENTS_TEST && usesOnlyPublicApi(path, source),
  );
  const current = new Set(
    readTests(join(ROOT, "packages", "client", "src")).map(([, source]) => withoutImports(source)),
  );
  const changed: string[] = [];
  let unchangedTests = 0;
  for (const [path, source] of withCorrectedResults(new Map(tests), corrections)) {
    write(path, withTestData(source));
    if (current.has(withoutImports(source)))
      unchangedTests += source.match(/^ *(test|it)\b/gm)?.length ?? 0;
    else if (TESTS_ALL || !source.includes(FULL_SUITE_IMPORT)) changed.push(`tests/${path}`);
  }
  write("doubles.ts", doublesProgram(release));
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }\n');
  const compilerOptions = {
    composite: false,
    declarationMap: false,
    isolatedDeclarations: false,
    noEmit: true,
  };
  const tsconfig = {
    extends: join(ROOT, "tsconfig.node.json"),
    compilerOptions,
    include: ["tests"],
  };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(tsconfig));
  const vitest = {
    test: {
      include: changed,
      passWithNoTests: true,
      isolate: false,
      maxWorkers: 1,
      testTimeout: 180_000,
      experimental: { viteModuleRunner: false, nodeLoader: false },
      execArgv: ["--conditions=dev", "--import", "tsx"],
    },
  };
  writeFileSync(join(folder, "vitest.config.js"), `export default ${JSON.stringify(vitest)};\n`);
  return unchangedTests;
}

/** Compiles the extracted tests, and returns each error as `file: source line`. */
export async function compileErrors(folder: string): Promise<string[]> {
  const { output } = await run(folder, "typescript-native/bin/tsc", ["--pretty", "false"]);
  // The release's own sources are only read for their types. They need not compile with the current internal packages.
  const errors = output
    .split("\n")
    .filter((line) => /error TS/.test(line) && !line.startsWith("src/"));
  return errors.map((error) => {
    const [, path, line] = /^tests\/(.+?)\((\d+),/.exec(error) ?? [];
    if (path === undefined) return error;
    const source = readFileSync(join(folder, "tests", path), "utf8").split("\n")[Number(line) - 1];
    return `${path}: ${source?.trim()}`;
  });
}

/** Runs the extracted tests, and returns the number that passed and the details of each failure by its title. */
export async function runClientTests(
  folder: string,
): Promise<{ passed: number; failures: Map<string, string> }> {
  // Other system tests run at the same time, so this one uses a single worker.
  const args = ["run", "--reporter=tap-flat", "--maxWorkers=1"];
  const { output, failure } = await run(folder, "vitest/vitest.mjs", args);
  const failures = new Map<string, string>();
  for (const [, title = "", details = ""] of output.matchAll(
    /^not ok \d+ - tests\/(.*?)(?: # time=.*)?\n((?: .*\n)*)/gm,
  )) {
    failures.set(title, details);
  }
  // An unhandled error or a crashed worker fails the run without failing a test.
  if (failure !== undefined && failures.size === 0) failures.set("the test run", failure);
  return { passed: output.match(/^ok \d+/gm)?.length ?? 0, failures };
}

/** Returns the path and the source of each test file below `folder`. */
function readTests(folder: string): [path: string, source: string][] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".test.ts"))
    .map((path) => [path, readFileSync(join(folder, path), "utf8")]);
}

function withoutImports(source: string): string {
  return source.replaceAll(/^import [^;]*;\n/gm, "");
}

function usesOnlyPublicApi(path: string, source: string): boolean {
  const imports = source.matchAll(/from "(\.[^"]*)"/g);
  const modules = [...imports].map(([, relative = ""]) => join(path, "..", relative));
  return modules.length > 0 && modules.every((name) => name in PUBLIC_MODULES);
}

/** Points a test at the server's test data, which it cannot reach by a relative path from its temporary folder. */
function withTestData(source: string): string {
  const folder = new URL("../../../packages/server/testdata/", import.meta.url);
  return source.replaceAll("../../../server/testdata/", folder.href);
}

/**
 * Returns a program in which a value of each type that the release exported is used as the current type of that name.
 * It compiles only if hand-written test doubles and option objects from that release still compile.
 */
function doublesProgram(release: string): string {
  const index = readFileSync(join(release, "index.ts"), "utf8");
  const names = [...index.matchAll(/export type \{([^}]*)\}/g)]
    .flatMap(([, list = ""]) => list.match(/\w+/g) ?? [])
    // These take a schema as their type argument and have no values of their own.
    .filter((name) => !["InputOf", "OutputOf"].includes(name));
  const uses = names.map((name) => {
    const type = name + (TYPE_ARGUMENTS[name] ?? "");
    return `export const use${name} = (value: Old.${type}): New.${type} => value;`;
  });
  return [
    'import type * as New from "@kqueuey/client";',
    'import type * as Old from "../src/index.ts";',
    ...uses,
  ].join("\n");
}

/** Runs an installed script and returns its output. A failing exit code is expected, unless there is no output. */
function run(
  folder: string,
  script: string,
  args: readonly string[],
): Promise<{ output: string; failure: string | undefined }> {
  const options = { cwd: folder, maxBuffer: OUTPUT_BYTES_MAX };
  return new Promise((resolve, reject) => {
    execFile(
      process.execPath,
      [join(ROOT, "node_modules", script), ...args],
      options,
      (error, stdout) =>
        error !== null && stdout === ""
          ? reject(error)
          : resolve({ output: stdout, failure: error?.message }),
    );
  });
}

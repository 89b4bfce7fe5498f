/** Builds the `kqueuey` program and the client library of an earlier release from the repository's history. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { createClient } from "@kqueuey/client";
import { build } from "esbuild";
import { onTestFinished, type TestContext } from "vitest";
import { Program } from "../harness/node-process.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** The same banner as in scripts/bundle.mjs, which lets bundled CommonJS code call `require`. */
const REQUIRE =
  'import { createRequire as __createRequire } from "node:module";\n' +
  "const require = __createRequire(import.meta.url);";

/** An earlier release. */
export interface Release {
  readonly version: string;
  readonly commit: string;
  /** Its highest feature level, at which it also bootstraps a new cluster. */
  readonly level: number;
  /** Whether it has the commands `backup`, `verify` and `restore`. */
  readonly hasBackups: boolean;
}

/** The programs of an earlier release. */
export interface BuiltRelease {
  /** The entry file of its `kqueuey` program. */
  readonly program: string;
  /** Runs one of its commands to completion. Throws unless the exit code is `code`. */
  run(args: readonly string[], code?: number): Promise<Program>;
  /** Loads its client library. The result has the current type, so callers must use only what the release had. */
  loadClient(): Promise<{ readonly createClient: typeof createClient }>;
}

/** Every release so far. */
export const RELEASES: readonly Release[] = [
  { version: "0.1.0", commit: "ec621ad", level: 1, hasBackups: false },
  { version: "0.2.0", commit: "ac25d5c", level: 2, hasBackups: true },
];

/** Resolves a commit name. Returns undefined if the history does not contain it, as in a shallow clone. */
export function findCommit(name: string): string | undefined {
  try {
    return execFileSync("git", ["rev-parse", "--verify", `${name}^{commit}`], {
      cwd: ROOT,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    }).trim();
  } catch {
    return undefined;
  }
}

/**
 * Bundles a release with the currently installed dependencies, for the duration of the current test. Skips the test if
 * the clone lacks the release's commit.
 */
export async function buildRelease(
  release: Release,
  skip: TestContext["skip"],
): Promise<BuiltRelease> {
  const commit = findCommit(release.commit);
  if (commit === undefined) return skip(`commit ${release.commit} is not in this clone's history`);
  const folder = extract(commit);
  const program = await bundle(folder, "cli", "main");
  return {
    program,
    async run(args, code = 0) {
      const command = new Program(args, { program });
      const exit = await command.ended();
      if (exit.code === code) return command;
      throw new Error(`kqueuey ${args.join(" ")} exited with ${exit.code}: ${command.output}`);
    },
    loadClient: async () => await import(await bundle(folder, "client", "index")),
  };
}

/** Registers a function that deletes temporary files. By default it runs at the end of the current test. */
type OnFinished = (cleanUp: () => void) => void;

/** Bundles only the program of `commit`, and returns its entry file. */
export async function buildProgram(commit: string, onFinished?: OnFinished): Promise<string> {
  return await bundle(extract(commit, onFinished), "cli", "main");
}

/** Writes the packages of `commit` to a temporary folder, and returns that folder. */
function extract(commit: string, onFinished: OnFinished = onTestFinished): string {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-version-"));
  onFinished(() => rmSync(folder, { recursive: true, force: true }));
  const archive = execFileSync("git", ["archive", commit, "packages"], {
    cwd: ROOT,
    maxBuffer: 512 * 1_048_576,
  });
  execFileSync("tar", ["-x", "-C", folder], { input: archive });
  const scopeFolder = join(folder, "node_modules", "@kqueuey");
  mkdirSync(scopeFolder, { recursive: true });
  for (const name of readdirSync(join(folder, "packages"))) {
    symlinkSync(join(folder, "packages", name), join(scopeFolder, name));
  }
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }\n');
  return folder;
}

/** Bundles one module of a package in `folder`, and returns the path of the bundle. */
async function bundle(folder: string, name: string, module: string): Promise<string> {
  const outfile = join(folder, "packages", name, "dist", `${module}.js`);
  await build({
    absWorkingDir: folder,
    entryPoints: [`packages/${name}/src/${module}.ts`],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    // Resolve workspace packages to their sources, because the old commit has not been built.
    conditions: ["dev"],
    nodePaths: [join(ROOT, "node_modules")],
    banner: { js: REQUIRE },
    external: ["bufferutil", "utf-8-validate"],
    logLevel: "error",
  });
  return outfile;
}

/** Builds the `kqueuey` program and the client library of an earlier release from the repository's history. */
import { execFileSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { createClient } from "@kqueuey/client";
import type { TestContext } from "vitest";
import { Program } from "../harness/node-process.ts";
import { bundleSource } from "../harness/source-bundle.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
/** Holds one folder per built commit. `npm ci` deletes it together with the dependencies that were bundled. */
const CACHE = join(ROOT, "node_modules", ".cache", "kqueuey-releases");
const PROGRAM = "packages/cli/dist/main.js";
const EDGE = "packages/cli/dist/edge.js";
const CLIENT = "packages/client/dist/index.js";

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

/** The feature level from which a cluster has data groups, and its backup files have version 2. */
export const GROUPS_LEVEL = 3;

/** The feature level from which a queue can have partitions. */
export const PARTITIONS_LEVEL = 4;

/** The feature level from which job control is available. */
export const JOBS_LEVEL = 5;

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

/** Bundles a release with the installed dependencies. Skips the test if the clone lacks the release's commit. */
export async function buildRelease(
  release: Release,
  skip: TestContext["skip"],
): Promise<BuiltRelease> {
  const commit = findCommit(release.commit);
  if (commit === undefined) return skip(`commit ${release.commit} is not in this clone's history`);
  // A node starts its edges by their real path, which differs if the cache is a symbolic link.
  const folder = realpathSync(await buildOnce(commit));
  const program = join(folder, PROGRAM);
  return {
    program,
    async run(args, code = 0) {
      const command = new Program(args, { program });
      const exit = await command.ended();
      if (exit.code === code) return command;
      throw new Error(`kqueuey ${args.join(" ")} exited with ${exit.code}: ${command.output}`);
    },
    loadClient: async () => await import(join(folder, CLIENT)),
  };
}

/** Returns the folder with the bundles of `commit`. It appears atomically, because test files run in parallel. */
async function buildOnce(commit: string): Promise<string> {
  const folder = join(CACHE, commit);
  if (existsSync(folder)) return folder;
  mkdirSync(CACHE, { recursive: true });
  const staging = mkdtempSync(`${folder}-`);
  try {
    extract(commit, staging);
    // The first releases have no edges.
    const outputs = [PROGRAM, EDGE, CLIENT].filter((path) =>
      existsSync(join(staging, sourceOf(path))),
    );
    await Promise.all(
      outputs.map((path) => bundleSource(join(staging, sourceOf(path)), join(staging, path))),
    );
    renameSync(staging, folder);
  } catch (error) {
    rmSync(staging, { recursive: true, force: true });
    if (!existsSync(folder)) throw error;
  }
  return folder;
}

/** Writes the packages of `commit` to `folder`, and the deployment files that its commands read, if it has any. */
function extract(commit: string, folder: string): void {
  const listing = ["ls-tree", "--name-only", commit, "packages", "deploy"];
  const folders = execFileSync("git", listing, { cwd: ROOT, encoding: "utf8" }).trim().split("\n");
  const archive = execFileSync("git", ["archive", commit, ...folders], {
    cwd: ROOT,
    maxBuffer: 512 * 1_048_576,
  });
  execFileSync("tar", ["-x", "-C", folder], { input: archive });
  const scopeFolder = join(folder, "node_modules", "@kqueuey");
  mkdirSync(scopeFolder, { recursive: true });
  for (const name of readdirSync(join(folder, "packages"))) {
    symlinkSync(join("..", "..", "packages", name), join(scopeFolder, name));
  }
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }\n');
}

function sourceOf(output: string): string {
  return output.replace(/dist\/(\w+)\.js$/, "src/$1.ts");
}

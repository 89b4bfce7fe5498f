/** Builds the `kqueuey` program of an earlier commit from the repository's history. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** The same banner as in scripts/bundle.mjs, which lets bundled CommonJS code call `require`. */
const REQUIRE =
  'import { createRequire as __createRequire } from "node:module";\n' +
  "const require = __createRequire(import.meta.url);";

/** Every release so far. `level` is its highest feature level, at which it also bootstraps a new cluster. */
export const RELEASES = [
  { version: "0.1.0", commit: "ec621ad", level: 1 },
  { version: "0.2.0", commit: "ac25d5c", level: 2 },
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
 * Bundles the program of `commit` with the currently installed dependencies, and returns the path of its entry file.
 */
export async function buildProgram(commit: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-version-"));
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
  const outfile = join(folder, "packages", "cli", "dist", "main.js");
  await build({
    absWorkingDir: folder,
    entryPoints: ["packages/cli/src/main.ts"],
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

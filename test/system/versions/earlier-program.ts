/** The program `kqueuey` of an earlier commit, made from the repository's history. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** As scripts/bundle.mjs has it. */
const REQUIRE =
  'import { createRequire as __createRequire } from "node:module";\n' +
  "const require = __createRequire(import.meta.url);";

/** Undefined where the history does not reach so far back, as in a shallow clone. */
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

/** Gives the path of its main file. Libraries are those of today: versions of the program differ, not theirs. */
export async function buildProgram(commit: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-version-"));
  const archive = execFileSync("git", ["archive", commit, "packages"], {
    cwd: ROOT,
    maxBuffer: 512 * 1_048_576,
  });
  execFileSync("tar", ["-x", "-C", folder], { input: archive });
  const own = join(folder, "node_modules", "@kqueuey");
  mkdirSync(own, { recursive: true });
  for (const name of readdirSync(join(folder, "packages"))) {
    symlinkSync(join(folder, "packages", name), join(own, name));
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
    // Sources, not what a build would have made of them.
    conditions: ["dev"],
    nodePaths: [join(ROOT, "node_modules")],
    banner: { js: REQUIRE },
    external: ["bufferutil", "utf-8-validate"],
    logLevel: "error",
  });
  return outfile;
}

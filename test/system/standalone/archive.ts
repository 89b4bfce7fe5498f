/**
 * Provides the standalone archive to tests. The first test that needs it builds and unpacks it, and all test files then
 * share that result until the bundle or the packaging changes.
 */
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, type TestContext } from "vitest";
import { HOST_PLATFORM } from "../../../scripts/release/node-runtime.ts";
import { NODE_MODULES, ROOT } from "../install/installed.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { run, succeeds } from "../tools/run.ts";

/** An unpacked archive that belongs to the current test. */
export interface Standalone {
  /** The path of the archive. SHA256SUMS and the SBOM are beside it. */
  readonly archive: string;
  /** A temporary folder that contains `root`, and which the test may write to. */
  readonly folder: string;
  /** The archive's top folder. */
  readonly root: string;
  /** The path of `bin/kqueuey`, for the `program` option of `Program` and of clusters. */
  readonly launcher: string;
  /** An environment whose `PATH` has no program other than `kqueuey`. */
  readonly env: Readonly<Record<string, string>>;
}

const CACHE = join(NODE_MODULES, ".cache", "kqueuey-standalone");

/** Runs under a file lock, because test files run in parallel processes. The marker file is written last. */
const BUILD_ONCE = `
  set -e
  [ ! -e "$CACHE/$FINGERPRINT" ] || exit 0
  rm -rf "$CACHE"
  "$NODE" --import tsx scripts/release/main.ts "$PLATFORM" --dirty --to "$CACHE"
  tar -xzf "$CACHE"/*.tar.gz -C "$CACHE"
  touch "$CACHE/$FINGERPRINT"`;

/** Installs the archive for the current test, or skips the test if the archive cannot be built on this machine. */
export async function requireStandalone(
  skip: TestContext["skip"],
  platform: string = HOST_PLATFORM,
): Promise<Standalone> {
  // The image uses the same runtime, so its installation has put the package into npm's cache.
  requireTool(TOOLS.imageNode, skip);
  if (!(await succeeds("flock", "--version"))) skip("flock is not installed");
  mkdirSync(CACHE, { recursive: true });
  const cache = join(CACHE, platform);
  const { ok, output } = await run("flock", [`${cache}.lock`, "sh", "-c", BUILD_ONCE], {
    cwd: ROOT,
    env: { CACHE: cache, PLATFORM: platform, FINGERPRINT: fingerprint(), NODE: process.execPath },
  });
  if (!ok) throw new Error(`the standalone archive could not be built:\n${output}`);
  const archive = join(cache, readdirSync(cache).find((name) => name.endsWith(".tar.gz")) ?? "");
  // Inside the repository, a library that the bundle lacks would be found in node_modules.
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-standalone-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const root = join(folder, "kqueuey");
  cpSync(archive.replace(/\.tar\.gz$/, ""), root, { recursive: true });
  const bin = join(root, "bin");
  return { archive, folder, root, launcher: join(bin, "kqueuey"), env: { PATH: bin } };
}

function fingerprint(): string {
  const folders = ["packages/cli/bundle", "scripts/release", "deploy"];
  const files = folders
    .flatMap((folder) => readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  const hash = createHash("sha256");
  for (const path of files.sort()) hash.update(readFileSync(path));
  return hash.digest("hex");
}

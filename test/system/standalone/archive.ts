/**
 * Provides the standalone archive to tests. The first test that needs it builds and unpacks it, and all test files then
 * share that result until its contents or the packaging change.
 */
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, type TestContext } from "vitest";
import { checksumsOf } from "../../../scripts/release/checksums.ts";
import { HOST_PLATFORM } from "../../../scripts/release/node-runtime.ts";
import { stageCommand } from "../../../scripts/release/staging.ts";
import { filesIn } from "../../../scripts/release/tarball.ts";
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

let currentFingerprint: string | undefined;

/** Installs the archive for the current test, or skips the test if the archive cannot be built on this machine. */
export async function requireStandalone(
  skip: TestContext["skip"],
  platform: string = HOST_PLATFORM,
): Promise<Standalone> {
  // The image uses the same runtime, so its installation has put the package into npm's cache.
  requireTool(TOOLS.imageNode, skip);
  if (!(await succeeds("flock", "--version"))) skip("flock is not installed");
  mkdirSync(CACHE, { recursive: true });
  currentFingerprint ??= fingerprint();
  const cache = join(CACHE, platform);
  const { ok, output } = await run("flock", [`${cache}.lock`, "sh", "-c", BUILD_ONCE], {
    cwd: ROOT,
    env: {
      CACHE: cache,
      PLATFORM: platform,
      FINGERPRINT: currentFingerprint,
      NODE: process.execPath,
    },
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

/** Covers all contents of the archive, because a test compares the cached archive with a new one. */
function fingerprint(): string {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-fingerprint-"));
  try {
    stageCommand(folder);
    const hash = createHash("sha256");
    for (const source of [folder, join(ROOT, "scripts/release")]) {
      hash.update(checksumsOf(source, filesIn(source)));
    }
    return hash.update(process.version).digest("hex");
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

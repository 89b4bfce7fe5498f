/**
 * Builds the standalone archive, which has the contents of the `kqueuey` package, a Node.js runtime and a launcher. The
 * archive gets its final name only when it is complete, so a failed build leaves an earlier archive untouched.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { ROOT } from "../bootstrap.mjs";
import { readManifest } from "./manifest.ts";
import { runtimeFor, stageRuntime } from "./node-runtime.ts";
import { stageCommand } from "./staging.ts";

const LAUNCHER = "bin/kqueuey";

/** Writes the archive for this platform and its checksum file to `folder`, and returns their paths. */
export function packStandalone(folder: string): readonly string[] {
  const platform = `${process.platform}-${process.arch}`;
  const runtime = runtimeFor(platform);
  const name = `kqueuey-${String(readManifest(".")["version"])}-${platform}`;
  mkdirSync(folder, { recursive: true });
  const scratch = mkdtempSync(join(folder, ".standalone-"));
  try {
    const root = join(scratch, name);
    stageProgram(root);
    stageRuntime(runtime, join(root, "runtime"));
    const files = pathsIn(root).filter((path) => statSync(join(root, path)).isFile());
    writeFileSync(join(root, "SHA256SUMS"), checksumsOf(root, files));
    normalizeModes(root);
    checkThatItStarts(root);
    const archive = compress(scratch, name);
    writeFileSync(join(scratch, `${archive}.sha256`), checksumsOf(scratch, [archive]));
    const results = [archive, `${archive}.sha256`];
    for (const file of results) renameSync(join(scratch, file), join(folder, file));
    return results.map((file) => join(folder, file));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Stages the `kqueuey` package, and replaces the parts that assume an installed Node.js. */
function stageProgram(root: string): void {
  stageCommand(root);
  rmSync(join(root, "bin", "kqueuey.js"));
  cpSync(join(ROOT, "scripts/release/launcher.sh"), join(root, LAUNCHER));
  chmodSync(join(root, LAUNCHER), 0o755);
  cpSync(join(ROOT, "scripts/release/standalone-readme.txt"), join(root, "README.txt"));
  rmSync(join(root, "README.md"));
  // The console's files are stored compressed, where neither a reader nor a licence scanner would look.
  const notices = gunzipSync(readFileSync(join(root, "bundle/console/licenses.txt.gz")));
  writeFileSync(join(root, "bundle/CONSOLE-LICENSES.txt"), notices);
  const { version, type, license } = readManifest(".");
  const manifest = { name: "kqueuey", private: true, version, type, license };
  writeFileSync(join(root, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
}

function pathsIn(root: string): string[] {
  return readdirSync(root, { recursive: true, encoding: "utf8" }).sort();
}

/** Returns checksums in the format of `sha256sum`. */
function checksumsOf(folder: string, files: readonly string[]): string {
  const lines = files.map((file) => {
    const hash = createHash("sha256").update(readFileSync(join(folder, file)));
    return `${hash.digest("hex")}  ${file}\n`;
  });
  return lines.join("");
}

/** Makes every file readable by a service account and writable only by its owner, regardless of the builder's umask. */
function normalizeModes(root: string): void {
  for (const path of [".", ...pathsIn(root)]) {
    const isExecutable = (statSync(join(root, path)).mode & 0o100) !== 0;
    chmodSync(join(root, path), isExecutable ? 0o755 : 0o644);
  }
}

/** The name of a platform does not reveal its C library, so only a trial shows whether the runtime works on it. */
function checkThatItStarts(root: string): void {
  try {
    execFileSync(join(root, LAUNCHER), ["--version"], { stdio: ["ignore", "ignore", "inherit"] });
  } catch (cause) {
    throw new Error(
      "the standalone program does not start on this machine; see the supported systems in docs/operate/install.md",
      { cause },
    );
  }
}

/** Archives the folder `name` in `parent`, and returns the archive's file name. */
function compress(parent: string, name: string): string {
  const archive = `${name}.tar.gz`;
  // When root unpacks an archive, tar restores the owners, and the builder's user id may belong to anyone there.
  const isGnu = execFileSync("tar", ["--version"], { encoding: "utf8" }).includes("GNU tar");
  const owner = isGnu ? ["--owner=0", "--group=0"] : ["--uid", "0", "--gid", "0"];
  execFileSync("tar", ["-czf", archive, ...owner, "--numeric-owner", name], {
    cwd: parent,
    // Without this variable, the tar of macOS adds a metadata file for each file with extended attributes.
    env: { ...process.env, COPYFILE_DISABLE: "1" },
  });
  return archive;
}

/** Builds a standalone archive, which has the contents of the `kqueuey` package, a Node.js runtime and a launcher. */
import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { ROOT } from "../bootstrap.mjs";
import { checksumsOf } from "./checksums.ts";
import { readManifest, VERSION } from "./manifest.ts";
import { HOST_PLATFORM, runtimeFor, stageRuntime } from "./node-runtime.ts";
import { type Artefact, commandComponents, runtimeComponent } from "./sbom.ts";
import { stageCommand } from "./staging.ts";
import { filesIn, writeTarball } from "./tarball.ts";

const LAUNCHER = "bin/kqueuey";

/** Writes the archive for `platform` to `folder`. The bundle has no native modules, so any machine can build it. */
export function packStandalone(folder: string, platform: string): Artefact {
  const runtime = runtimeFor(platform);
  const name = `kqueuey-${VERSION}-${platform}`;
  const root = join(folder, name);
  stageProgram(root);
  stageRuntime(runtime, join(root, "runtime"));
  writeFileSync(join(root, "SHA256SUMS"), checksumsOf(root, filesIn(root)));
  if (platform === HOST_PLATFORM) checkThatItStarts(root);
  const file = `${name}.tar.gz`;
  writeTarball(root, join(folder, file), { top: name, folders: true });
  return { file, components: [...commandComponents(root), runtimeComponent(runtime)] };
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

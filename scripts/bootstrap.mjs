/**
 * Installs dependencies and builds the packages. It runs before anything is installed, so it is plain JavaScript and
 * imports only `node:` modules. The npm scripts use it, so that a fresh clone needs only Node and npm.
 */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { hasNpmExited } from "./parent-watch.mjs";

/** The folder of the root package.json. */
export const ROOT = fileURLToPath(new URL("..", import.meta.url));

/** Exits with a clear message, instead of a stack trace, when the build tools cannot run on this Node version. */
export function requireNode() {
  if (canBuildOn(process.versions.node)) return;
  console.error(
    `KQueuey cannot be built on Node ${process.versions.node}. ` +
      "Use Node 22.12 or later, or a Node 20 release from 20.19 on. Node 24 is recommended.",
  );
  process.exit(1);
}

/** Whether the bundler supports a Node version. On other versions, npm silently omits the bundler's native binary. */
export function canBuildOn(version) {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return (major === 20 && minor >= 19) || (major === 22 && minor >= 12) || major > 22;
}

/**
 * Whether node_modules matches package-lock.json. npm writes its list of installed packages last, so an interrupted
 * installation counts as not installed.
 */
export function isInstalled(root) {
  const wanted = readLock(join(root, "package-lock.json"));
  const present = readLock(join(root, "node_modules", ".package-lock.json"));
  if (wanted === undefined || present === undefined) return false;
  for (const [path, entry] of Object.entries(wanted)) {
    // Optional packages may be for other platforms.
    if (path === "" || entry.optional === true || entry.devOptional === true) continue;
    const found = present[path];
    if (found === undefined) return false;
    // A workspace is linked, so a change of its version needs no installation.
    if (path.includes("node_modules/") && found.version !== entry.version) return false;
    if (lacksNativeBinary(entry, wanted, present)) return false;
  }
  return true;
}

/**
 * Whether a package has optional binaries for this machine, of which none is installed. That happens when it was
 * installed on an unsupported Node version or another platform. One is enough, because each C library has its own.
 */
function lacksNativeBinary(entry, wanted, present) {
  const binaries = Object.keys(entry.optionalDependencies ?? {})
    .map((name) => `node_modules/${name}`)
    .filter((path) => wanted[path]?.os?.includes(process.platform))
    .filter((path) => wanted[path].cpu?.includes(process.arch));
  return binaries.length > 0 && binaries.every((path) => present[path] === undefined);
}

function readLock(path) {
  try {
    return JSON.parse(readFileSync(path, "utf8")).packages;
  } catch {
    return undefined;
  }
}

/**
 * Installs the dependencies in the lock file of `root`, unless they are already installed.
 *
 * `npm ci` is not used, because it rejects a lock file that lacks the optional binaries of other platforms, and npm
 * omits those when they were not available as it wrote the file. `--no-save` leaves the lock file unchanged.
 */
export async function ensureInstalled(root = ROOT) {
  if (isInstalled(root)) return;
  console.log("Installing dependencies (npm install), once. This can take a few minutes …");
  // Include the build tools even if NODE_ENV or the user's npm settings would omit them.
  const all = ["--include=dev", "--include=optional"];
  const status = await runNpm([
    "install",
    "--prefix",
    root,
    "--no-save",
    "--no-fund",
    "--no-audit",
    ...all,
  ]);
  if (status !== 0) {
    console.error("npm install failed; its output is above.");
    process.exit(status);
  }
}

/** Compiles every package into its dist folder and bundles the CLI. A repeated build takes about a second. */
export async function build() {
  const tsc = join(ROOT, "node_modules", "typescript-native", "bin", "tsc");
  for (const step of [[tsc, "-b"], [join(ROOT, "scripts", "bundle.mjs")]]) {
    const status = await run(process.execPath, step);
    if (status !== 0) {
      console.error("The build failed; its output is above.");
      process.exit(status);
    }
  }
}

function runNpm(args) {
  // npm passes its own path to the scripts that it starts. Otherwise it is looked up on PATH.
  const npm = process.env.npm_execpath;
  if (npm?.endsWith(".js")) return run(process.execPath, [npm, ...args]);
  if (process.platform !== "win32") return run("npm", args);
  // Node starts npm.cmd only through a shell, so this runs the copy of npm that is installed with Node.
  const bundled = join(dirname(process.execPath), "node_modules", "npm", "bin", "npm-cli.js");
  return run(process.execPath, [bundled, ...args]);
}

/**
 * Runs a program with this process's standard streams, and returns its exit status.
 *
 * In a terminal, Ctrl-C already reaches every process of the foreground group, so it is not forwarded and the child
 * sees it once. A signal sent to this process alone is forwarded. If npm exits, the child is terminated and this
 * process exits without starting another step.
 */
export function run(command, args) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd: ROOT, stdio: "inherit" });
    const onInterrupt = () => {
      // On Windows, SIGINT always comes from the console, and forwarding it would end the child at once.
      if (process.stdin.isTTY !== true && process.platform !== "win32") child.kill("SIGINT");
    };
    const onTerminate = () => child.kill("SIGTERM");
    const parentWatch = setInterval(() => {
      if (hasNpmExited()) onTerminate();
    }, 1_000);
    process.on("SIGINT", onInterrupt);
    process.on("SIGTERM", onTerminate);
    process.on("SIGHUP", onTerminate);
    const cleanUp = () => {
      clearInterval(parentWatch);
      process.off("SIGINT", onInterrupt);
      process.off("SIGTERM", onTerminate);
      process.off("SIGHUP", onTerminate);
    };
    child.once("error", (error) => {
      cleanUp();
      reject(error);
    });
    child.once("exit", (code, signal) => {
      cleanUp();
      if (hasNpmExited()) process.exit(1);
      resolve(code ?? (signal === "SIGINT" ? 130 : 1));
    });
  });
}

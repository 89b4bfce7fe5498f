/**
 * Installs dependencies and builds the packages. It runs before anything is installed, so it is plain JavaScript and
 * imports only `node:` modules. The npm scripts use it, so that a fresh clone needs only Node and npm.
 */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { hasNpmExited } from "./parent-watch.mjs";

/** The folder of the root package.json. */
export const ROOT = fileURLToPath(new URL("..", import.meta.url));

const NODE_MINIMUM = [20, 19];

/** Exits with a clear message, instead of a stack trace, when this Node version is too old. */
export function requireNode() {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  const [majorMinimum, minorMinimum] = NODE_MINIMUM;
  if (major > majorMinimum || (major === majorMinimum && minor >= minorMinimum)) return;
  console.error(
    `KQueuey needs Node ${NODE_MINIMUM.join(".")} or later; this is ${process.versions.node}.`,
  );
  process.exit(1);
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
    if (found === undefined || found.version !== entry.version) return false;
  }
  return true;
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
  console.log("Installing dependencies (npm install), once …");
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
  return run(process.platform === "win32" ? "npm.cmd" : "npm", args);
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
      if (process.stdin.isTTY !== true) child.kill("SIGINT");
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

/** Tests the Node version check, the decision to install dependencies, and that build steps stop when npm is killed. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { canBuildOn, isInstalled } from "./bootstrap.mjs";

test.each(["18.20.8", "20.18.3", "21.7.3", "22.11.0"])(
  "a build on Node %s is refused",
  (version) => {
    expect(canBuildOn(version)).toBe(false);
  },
);

test.each(["20.19.0", "22.12.0", "23.0.0", "24.0.0"])(
  "a build on Node %s is allowed",
  (version) => {
    expect(canBuildOn(version)).toBe(true);
  },
);

describe("isInstalled", () => {
  let root = "";
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "kqueuey-bootstrap-"));
    mkdirSync(join(root, "node_modules"));
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  function write(path: string, packages: Readonly<Record<string, unknown>>): void {
    writeFileSync(join(root, path), JSON.stringify({ packages }));
  }
  const ws = { "node_modules/ws": { version: "8.23.0" } };

  test("an empty node_modules is not installed", () => {
    write("package-lock.json", ws);
    expect(isInstalled(root)).toBe(false);
  });

  test("missing packages for other platforms do not require an installation", () => {
    const other = { "node_modules/other-platform": { version: "1.0.0", optional: true } };
    write("package-lock.json", { "": { name: "root" }, ...ws, ...other });
    write("node_modules/.package-lock.json", ws);
    expect(isInstalled(root)).toBe(true);
  });

  test("a native binary that npm omitted on an unsupported Node version requires an installation", () => {
    const optionalDependencies = { glibc: "1.0.0", musl: "1.0.0" };
    const bundler = { "node_modules/bundler": { version: "1.0.0", optionalDependencies } };
    const binary = {
      version: "1.0.0",
      optional: true,
      os: [process.platform],
      cpu: [process.arch],
    };
    const complete = { ...bundler, "node_modules/glibc": binary };
    write("package-lock.json", { ...complete, "node_modules/musl": binary });
    write("node_modules/.package-lock.json", bundler);
    expect(isInstalled(root)).toBe(false);
    write("node_modules/.package-lock.json", complete);
    expect(isInstalled(root)).toBe(true);
  });

  test("a changed version of a workspace requires no installation", () => {
    write("package-lock.json", { "packages/base": { version: "2.1.0" } });
    write("node_modules/.package-lock.json", { "packages/base": { version: "2.0.0" } });
    expect(isInstalled(root)).toBe(true);
  });

  test("a changed version in the lock file requires an installation", () => {
    write("package-lock.json", { "node_modules/ws": { version: "8.24.0" } });
    write("node_modules/.package-lock.json", ws);
    expect(isInstalled(root)).toBe(false);
  });
});

test.runIf(process.platform === "linux")(
  "a running build step stops when npm is killed, although the shell between them survives",
  async () => {
    const bootstrap = new URL("bootstrap.mjs", import.meta.url).href;
    const step = "console.log('building'); setInterval(() => {}, 1000)";
    const script = `const { run } = await import("${bootstrap}");
      await run(process.execPath, ["-e", ${JSON.stringify(step)}]); console.log("next step");`;
    const inShell = ["sh", "-c", '"$@"; exit'];
    const asNpm = [...inShell, "npm", "env", "npm_lifecycle_event=start", ...inShell, "sh"];
    const [shell = "", ...words] = [
      ...asNpm,
      process.execPath,
      "--input-type=module",
      "-e",
      script,
    ];
    const npm = spawn(shell, words, { stdio: ["ignore", "pipe", "inherit"] });
    let out = "";
    npm.stdout.on("data", (chunk) => {
      out += chunk;
      npm.kill("SIGKILL");
    });
    // The output closes once every process that could write to it has exited.
    await once(npm, "close");
    expect(out).toBe("building\n");
  },
);

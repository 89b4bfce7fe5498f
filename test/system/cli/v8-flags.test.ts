/** Checks, in real processes, that the flags which a node sets at run time have their effect on this version of V8. */
import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import nodeModule from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";

const PACKAGES = new URL("../../../packages/", import.meta.url).href;
const CLI = fileURLToPath(`${PACKAGES}cli/bin/kqueuey.js`);
const MIB = 1_048_576;

/** Allocates objects that survive one collection, so that V8 grows the young generation, and prints its size. */
const ALLOCATE = `
  import { getHeapSpaceStatistics } from "node:v8";
  import { tuneV8 } from "${PACKAGES}server/dist/host/v8-tuning.js";
  const kept = [];
  tuneV8();
  for (let n = 0; n < 2_500; n++) {
    kept[n % 32] = Array.from({ length: 2_000 }, (_, at) => ({ at, n }));
    await new Promise(setImmediate);
  }
  const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
  console.log(young.space_used_size + young.space_available_size);`;

/** Runs Node without the runner's own options, and expects no complaint about a flag. */
async function outputOf(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env });
  expect(stderr).toBe("");
  return stdout;
}

function scriptOf(source: string): string {
  const file = join(temporaryFolder(), "script.mjs");
  writeFileSync(file, source);
  return file;
}

/** Rounds to a power of two, because the headers of a space's pages are not counted as available. */
function nominalMib(bytes: string): number {
  return 2 ** Math.round(Math.log2(Number(bytes) / MIB));
}

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-v8-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

test("a semi-space stops growing at 16 MiB, unless the user has chosen its size", async () => {
  // The large old space prevents full collections, which would lift the limit.
  const args = ["--initial-old-space-size=512", scriptOf(ALLOCATE)];
  expect(nominalMib(await outputOf(args))).toBe(16);
  const env = { NODE_OPTIONS: "--max_semi_space_size=32" };
  expect(nominalMib(await outputOf(args, env))).toBe(32);
});

test("the memory reducer stays off although its flag is restored, which keeps Node's precompiled code valid", async () => {
  const script = scriptOf(`
    import { cachedDataVersionTag, setFlagsFromString } from "node:v8";
    import { keepCompiledCode } from "${PACKAGES}cli/dist/process/compiled-code.js";
    const tag = cachedDataVersionTag();
    if (process.argv[2] === "keep") keepCompiledCode();
    console.log(tag === cachedDataVersionTag() ? "valid" : "rejected");
    setFlagsFromString("--gc-memory-reducer-start-delay-ms=1");
    const kept = Array.from({ length: 500_000 }, (_, at) => ({ at }));
    setTimeout(() => kept.pop(), 500);`);
  const hasOwnTrace = (await outputOf(["--v8-options"])).includes("--trace-memory-reducer");
  const trace = hasOwnTrace ? "--trace-memory-reducer" : "--trace-gc-verbose";
  expect(await outputOf([trace, script])).toContain("Memory reducer");
  const output = await outputOf([trace, script, "keep"]);
  expect(output).toContain("valid");
  expect(output).not.toContain("Memory reducer");
});

test("serve prints the same with a new, a filled and an unusable compile cache", async () => {
  const HOME = temporaryFolder();
  const args = [CLI, "serve", "--help"];
  const help = await outputOf([CLI, "help", "serve"], { HOME });
  expect(readdirSync(HOME)).toEqual([]);
  for (const home of [HOME, HOME, "/dev/null"])
    expect(await outputOf(args, { HOME: home })).toBe(help);
  const hasCache = "flushCompileCache" in nodeModule && process.platform !== "win32";
  expect(readdirSync(HOME, { recursive: true }).length > 10).toBe(hasCache);
});

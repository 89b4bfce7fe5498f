/** Checks that V8's memory reducer, which discards compiled code, never runs in a node. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";

const CLI = fileURLToPath(new URL("../../../packages/cli/bin/kqueuey.js", import.meta.url));
/** Keeps the process alive for half a second after its command, which is longer than the reducer's shortened delay. */
const LINGER = "data:text/javascript,process.once('beforeExit', () => setTimeout(() => {}, 500))";

async function outputOf(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, args)).stdout;
}

test("the memory reducer's timer fires in other commands, but not in serve", async () => {
  const hasOwnTrace = (await outputOf("--v8-options")).includes("--trace-memory-reducer");
  const trace = hasOwnTrace ? "--trace-memory-reducer" : "--trace-gc-verbose";
  const node = [trace, "--gc-memory-reducer-start-delay-ms=1", "--import", LINGER, CLI];
  expect(await outputOf(...node, "backup", "--help")).toContain("Memory reducer");
  expect(await outputOf(...node, "serve", "--help")).not.toContain("Memory reducer");
});

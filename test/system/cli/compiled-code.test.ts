/** Checks that V8's memory reducer, which discards compiled code, never runs in a node. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";

const CLI = fileURLToPath(new URL("../../../packages/cli/bin/kqueuey.js", import.meta.url));
/** Keeps the process alive for half a second after its command, which is longer than the reducer's shortened delay. */
const LINGER = "data:text/javascript,process.once('beforeExit', () => setTimeout(() => {}, 500))";
/** A flag on the command line would take precedence over the node's own setting, so a module sets it instead. */
const SHORTEN =
  "data:text/javascript,import v8 from 'node:v8'; v8.setFlagsFromString(process.env.DELAY)";
const DELAY = "--gc-memory-reducer-start-delay-ms=1";

async function outputOf(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, args, { env: { ...process.env, DELAY } }))
    .stdout;
}

test("the memory reducer's timer fires in other commands, but in serve only with the user's own delay", async () => {
  const hasOwnTrace = (await outputOf("--v8-options")).includes("--trace-memory-reducer");
  const trace = hasOwnTrace ? "--trace-memory-reducer" : "--trace-gc-verbose";
  const node = [trace, "--import", SHORTEN, "--import", LINGER, CLI];
  expect(await outputOf(...node, "backup", "--help")).toContain("Memory reducer");
  expect(await outputOf(...node, "serve", "--help")).not.toContain("Memory reducer");
  expect(await outputOf(DELAY, ...node, "serve", "--help")).toContain("Memory reducer");
});

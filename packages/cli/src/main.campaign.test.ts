/** Tests the `kqueuey` entry point as a real process. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("./main.ts", import.meta.url));

test("a failing command sets its exit code even when standard error is closed", async () => {
  const words = ["--conditions=dev", "--import", "tsx", MAIN, "nonsense"];
  const child = spawn(process.execPath, words, { stdio: ["ignore", "ignore", "pipe"] });
  child.stderr.destroy();
  expect(await once(child, "exit")).toEqual([2, null]);
});

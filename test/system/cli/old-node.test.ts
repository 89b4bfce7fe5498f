/** Checks what the command says on a version of Node.js that it does not support. */
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const CLI = fileURLToPath(new URL("../../../packages/cli/bin/kqueuey.js", import.meta.url));

test("a Node.js without getBuiltinModule is reported as too old, without a stack trace", () => {
  const args = ["--import", "data:text/javascript,delete process.getBuiltinModule", CLI, "--help"];
  expect(spawnSync(process.execPath, args, { encoding: "utf8", env: {} })).toMatchObject({
    status: 2,
    stdout: "",
    stderr: `kqueuey: Node.js ${process.versions.node} is too old. Install version 24 or later.\n`,
  });
});

/** Checks the GitHub workflow, which cannot run outside GitHub. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { ROOT } from "./installed.ts";

test("actionlint finds no problem in the GitHub workflow", async ({ skip }) => {
  const actionlint = join(requireTool(TOOLS.actionlint, skip), "env/bin/actionlint");
  const result = await run(actionlint, [".github/workflows/ci.yml"], { cwd: ROOT });
  expect(result).toEqual({ ok: true, output: "" });
});

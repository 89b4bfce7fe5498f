/** Runs a boto3 program that uses the job control of docs/guides/python.md, and checks the output of each print. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { clientEnv, startProgram } from "./scenario.ts";

test("every job control feature works from a program that uses boto3", async ({ skip }) => {
  const python = join(requireTool(TOOLS.boto3, skip), "bin", "python");
  const source = readFileSync(sourceFolder("sdk/python/job_control.py"), "utf8");
  const expected = [...source.matchAll(/^ *print\(.*\) {2}# (.*)$/gm)].map(([, line]) => line);
  expect(expected.length).toBeGreaterThan(0);

  const cluster = await startCluster();
  const url = cluster.url(await cluster.leader());
  const program = startProgram([python, "-W", "ignore", "-c", source], {
    cwd: sourceFolder("sdk/python"),
    env: { ...clientEnv(url), KQUEUEY_ENDPOINT: url },
  });
  const code = await program.ended();
  expect({ code, lines: program.output.trimEnd().split("\n") }).toEqual({
    code: 0,
    lines: expected,
  });
});

/** Checks the GitHub workflow, which cannot run outside GitHub. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { at } from "../harness/rpc.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { ROOT } from "./installed.ts";

test("actionlint finds no problem in the GitHub workflow", async ({ skip }) => {
  const actionlint = join(requireTool(TOOLS.actionlint, skip), "env/bin/actionlint");
  const result = await run(actionlint, [".github/workflows/ci.yml"], { cwd: ROOT });
  expect(result).toEqual({ ok: true, output: "" });
});

test("a job can write only after a tag has been pushed and the tests and the Compose file have run", () => {
  const jobs = at(parse(readFileSync(join(ROOT, ".github/workflows/ci.yml"), "utf8")), "jobs");
  const field = (job: string, name: string): unknown => at(at(jobs, job), name);
  /** Returns the job and all jobs that must succeed before it. */
  const chainOf = (job: string): string[] => [
    job,
    ...[field(job, "needs") ?? []].flat().map(String).flatMap(chainOf),
  ];
  const writers = Object.keys(jobs ?? {}).filter((job) => field(job, "permissions") !== undefined);
  expect(writers).toContain("publish-files");
  for (const job of writers) {
    const chain = chainOf(job);
    expect(chain, job).toEqual(expect.arrayContaining(["test", "gate", "long-tests", "compose"]));
    expect(
      chain.map((each) => field(each, "if")),
      job,
    ).toContain("github.event_name == 'push' && github.ref_type == 'tag'");
  }
});

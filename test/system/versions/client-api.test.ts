/**
 * Tests that programs written for the previous release still compile and work with the current client. If a change
 * makes this fail, restore the compatibility, unless the changelog lists the break with its upgrade step.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { CORRECTIONS } from "./corrected-results.ts";
import { compileErrors, extractClientTests, runClientTests } from "./earlier-client.ts";
import { findCommit } from "./earlier-program.ts";
import { PREVIOUS_RELEASE } from "./releases.ts";

/** The previous release has more tests than this. Fewer would mean that they were not found or not run. */
const PASSED_MIN = 80;

test("the client's public-API tests of the previous release compile and pass with the current packages", {
  timeout: 900_000,
}, async ({ skip }) => {
  const commit = findCommit(PREVIOUS_RELEASE.commit);
  if (commit === undefined)
    return skip(`commit ${PREVIOUS_RELEASE.commit} is not in this clone's history`);
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-client-api-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const unchanged = extractClientTests(commit, folder, CORRECTIONS);

  expect.soft(await compileErrors(folder)).toEqual([]);

  const { passed, failures } = await runClientTests(folder);
  expect([...failures]).toEqual([]);
  expect(passed + unchanged).toBeGreaterThan(PASSED_MIN);
});

/**
 * Tests that programs written for each earlier release still compile and work with the current client. If a change
 * makes this fail, restore the compatibility. Do not add a correction for the failure.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { CORRECTIONS } from "./corrected-results.ts";
import { compileErrors, extractClientTests, runClientTests } from "./earlier-client.ts";
import { findCommit } from "./earlier-program.ts";
import { TESTED_RELEASES } from "./releases.ts";

/** The types whose hand-written doubles no longer compile, by release. */
const BROKEN_DOUBLES: Readonly<Record<string, readonly string[]>> = {
  // Release 0.2.0 added required members to these types. Making them optional would break the programs that use them.
  "0.1.0": ["Client", "ClusterStatus", "Message", "NodeStatus", "Queue"],
};
/** Each release has more tests than this. Fewer would mean that they were not found or not run. */
const PASSED_MIN = 80;

test.for(TESTED_RELEASES)(
  "the client's public-API tests of release $version compile and pass with the current packages",
  { timeout: 900_000 },
  async (release, { skip }) => {
    const commit = findCommit(release.commit);
    if (commit === undefined)
      return skip(`commit ${release.commit} is not in this clone's history`);
    const folder = mkdtempSync(join(tmpdir(), "kqueuey-client-api-"));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const unchanged = extractClientTests(commit, folder, CORRECTIONS[release.version] ?? {});

    const broken = (await compileErrors(folder)).map(
      (error) => /^doubles\.ts: .*\(value: Old\.(\w+)\)/.exec(error)?.[1] ?? error,
    );
    expect.soft(broken.toSorted()).toEqual(BROKEN_DOUBLES[release.version] ?? []);

    const { passed, failures } = await runClientTests(folder);
    expect([...failures]).toEqual([]);
    expect(passed + unchanged).toBeGreaterThan(PASSED_MIN);
  },
);

/**
 * Tests that programs written for each earlier release still compile and work with the current client. If a change
 * makes this fail, restore the compatibility. Do not add the failure to the known differences.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { compileErrors, extractClientTests, runClientTests } from "./earlier-client.ts";
import { findCommit } from "./earlier-program.ts";
import { TESTED_RELEASES } from "./releases.ts";

interface KnownDifferences {
  /** The types whose hand-written doubles no longer compile. */
  readonly doubles: readonly string[];
  /** The tests that fail, each as its file and a part of its title. */
  readonly tests: readonly (readonly [file: string, title: string])[];
}

/** This test expects an error for a retry delay of one hour, which is within the limit from feature level 5. */
const RETRY_DELAY_LIMIT = ["worker/containment.test.ts", "a retry delay beyond the limit"] as const;

const KNOWN: Readonly<Record<string, KnownDifferences>> = {
  "0.1.0": {
    // Release 0.2.0 added required members to these types. Making them optional would break the programs that use them.
    doubles: ["Client", "ClusterStatus", "Message", "NodeStatus", "Queue"],
    // Release 0.1.0 finished stopping one second after stopTimeoutMs. Later releases keep to the timeout.
    tests: [["worker.test.ts", "handlers are aborted when"]],
  },
  "0.2.0": {
    doubles: [],
    tests: [
      // These compare the wording of an error, of a `lastError` or of the test cluster's history.
      ["typed-queue.test.ts", "is not sent"],
      ["worker.test.ts", "delays of retries"],
      ["handler-results.test.ts", "what a deployment cuts off"],
      ["testing/start-test-cluster.test.ts", "under faults nothing is lost"],
      // This sends FIFO messages without a deduplication id, which only that release's test cluster accepted.
      ["sending.test.ts", "on a FIFO queue nothing is stored"],
    ],
  },
  "0.3.0": { doubles: [], tests: [RETRY_DELAY_LIMIT] },
  "0.4.0": { doubles: [], tests: [RETRY_DELAY_LIMIT] },
};
/** `client.queue()` returns a subtype of `Queue`. Only this assertion of the exact type can tell the difference. */
const EXACT_QUEUE_TYPE = 'expectTypeOf(client.queue("orders")).toEqualTypeOf<Queue>()';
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
    const unchanged = extractClientTests(commit, folder);
    const { doubles = [], tests = [] } = KNOWN[release.version] ?? {};

    const errors = await compileErrors(folder);
    const isKnownError = (error: string): boolean =>
      error.includes(EXACT_QUEUE_TYPE) ||
      doubles.some((type) => error.includes(`(value: Old.${type})`));
    expect.soft(errors.filter((error) => !isKnownError(error))).toEqual([]);

    const { passed, failures } = await runClientTests(folder);
    const isKnownFailure = (name: string): boolean =>
      tests.some(([file, title]) => name.startsWith(`${file} >`) && name.includes(title));
    expect([...failures].filter(([name]) => !isKnownFailure(name))).toEqual([]);
    expect(passed + unchanged).toBeGreaterThan(PASSED_MIN);
  },
);

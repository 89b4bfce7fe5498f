/** Tests a rolling upgrade from the previous release and a rollback to it, on nodes that have edges. */
import { test } from "vitest";
import { buildRelease } from "./earlier-program.ts";
import { PREVIOUS_RELEASE } from "./releases.ts";
import { expectUpgradeAndRollback } from "./upgrade-and-rollback.ts";

test("a cluster of the previous release loses no message in a rolling upgrade and a rollback under load", {
  timeout: 600_000,
}, async ({ skip }) => {
  await expectUpgradeAndRollback(await buildRelease(PREVIOUS_RELEASE, skip), { edges: 1 });
});

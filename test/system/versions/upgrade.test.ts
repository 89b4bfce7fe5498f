/** Tests a rolling upgrade from an earlier release and a rollback to it, on nodes that have edges. */
import { test } from "vitest";
import { buildRelease } from "./earlier-program.ts";
import { ROLLING_RELEASES } from "./releases.ts";
import { expectUpgradeAndRollback } from "./upgrade-and-rollback.ts";

test.for(ROLLING_RELEASES)(
  "a cluster of release $version loses no message in a rolling upgrade and a rollback under load",
  { timeout: 600_000 },
  async (release, { skip }) => {
    const earlier = await buildRelease(release, skip);
    await expectUpgradeAndRollback(earlier, { level: release.level, edges: 1 });
  },
);

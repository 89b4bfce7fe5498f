/** Restores a backup onto one node of a running cluster, which is an operator's mistake that must do no harm. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { identityFlags, run } from "../harness/commands.ts";
import { call } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { removeDirectory } from "../nemesis/corruption.ts";
import { startFaultTest } from "../nemesis/fixture.ts";

test("a leader that returns with a restored backup takes part in no group until its directory is wiped", async () => {
  const { testbed, load, finish } = await startFaultTest();
  const { cluster } = testbed;
  const file = join(cluster.folder, "backup.kq");
  await run(["backup", file, "--endpoint", cluster.url(1)]);
  const restored = await testbed.findLeader();
  const other = cluster.otherThan(restored);
  const { directory } = cluster.node(restored);
  await testbed.kill([restored]);
  removeDirectory(directory);
  await run(["restore", file, ...identityFlags(cluster, restored)]);
  const program = testbed.start(restored);
  await until(() => program.output.includes("peer.lineage_differs"), {
    what: "the restored node to report its lineage",
  });

  const request = { queue: load.workload().queue, messages: [{ text: "must not be stored" }] };
  const sending = call(cluster.url(restored), "QueueService/Send", request, { timeoutMs: 60_000 });
  await expect(sending).rejects.toMatchObject({ code: "UNAVAILABLE" });
  await load.waitForSends(50);
  expect(await cluster.ready(restored)).toBe(false);
  const { groups } = await cluster.status(other);
  expect(groups.map(({ leader }) => leader)).not.toContain(restored);

  await testbed.kill([restored]);
  removeDirectory(directory);
  testbed.start(restored);
  await testbed.waitUntilHealthy();
  // With another node down, every group needs the rebuilt node for its quorum.
  await testbed.kill([other]);
  await load.waitForSends(100);
  testbed.start(other);
  await testbed.waitUntilHealthy();
  expect(await finish()).toEqual([]);
});

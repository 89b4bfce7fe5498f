/** Tests migrations that are interrupted, or that only some nodes take part in. The old data is from the fixtures. */
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { checkContents, notesOf } from "../formats/contents.ts";
import { DATA_FOLDER } from "../formats/directories.ts";
import { prepareFixture } from "../formats/recorded-cluster.ts";
import type { Cluster } from "../harness/cluster.ts";
import { until } from "../harness/until.ts";
import {
  BOTH_WAYS_FORWARD,
  expectLevel,
  expectLowestLevel,
  waitForGroups,
} from "./cluster-checks.ts";
import { buildRelease } from "./earlier-program.ts";
import { expectFanOut, expectJobControl } from "./queue-checks.ts";
import { LOWEST_LEVEL, LOWEST_LEVEL_RELEASE, releaseOf } from "./releases.ts";
import { rollTo, startWith, stopNode } from "./rolling-restart.ts";

const DEAD_NODE = 3;

test.for([
  { version: "0.1.0", file: "0.1.0.br" },
  { version: "0.5.0", file: "0.5.0-jobs.br" },
])(
  "a cluster of release $version migrates despite two crashes and a dead member, which catches up later",
  async ({ version, file }, { skip }) => {
    const earlier = await buildRelease(releaseOf(version), skip);
    const { cluster, notes } = await prepareFixture(new URL(file, DATA_FOLDER), 3);
    const survivors = cluster.nodes.map(({ id }) => id).filter((id) => id !== DEAD_NODE);
    // One node has no quorum, so the first crash is always before the level rises. The second comes as soon as one node
    // has raised it in group 0, which is when the data groups begin to follow and to hand over their schedules.
    await crashAt(cluster, [1], /migration\.started/);
    await crashAt(cluster, survivors, /migration\.finished/);
    for (const id of survivors) cluster.start(id);
    await expectLowestLevel(cluster);
    await using client = createClient({
      endpoints: survivors.map((id) => cluster.url(id)),
      timeoutMs: 60_000,
    });
    await checkContents({ client, url: cluster.url(1) }, notesOf(notes));
    await client.createQueue("new");

    // The member first returns with its old release. The others keep serving, and can even restart.
    await cluster.kill(1);
    await startWith(cluster, DEAD_NODE, earlier.program).waitForOutput(/node\.started/);
    await cluster.start(1).waitForOutput(BOTH_WAYS_FORWARD);
    await cluster.leader({ ids: survivors });
    for (const queue of ["orders", "new"]) await expectJobControl(client, queue);
    expect(await cluster.ready(DEAD_NODE)).toBe(false);

    await cluster.kill(DEAD_NODE);
    startWith(cluster, DEAD_NODE, undefined);
    await expectLowestLevel(cluster);
    // A data group is founded with all its replicas, so the first groups of three nodes had to wait for this member.
    await waitForGroups(client, cluster.nodes.length);
    await until(async () => (await client.clusterStatus()).failuresTolerated === 1, {
      what: "every Raft group to tolerate a failure",
    });
    await cluster.kill(1);
    await expectFanOut(client, ["orders", "new"]);
  },
);

test("a cluster that runs the release of the lowest served level at an older level migrates when one follower is upgraded", async ({
  skip,
}) => {
  const earlier = await buildRelease(LOWEST_LEVEL_RELEASE, skip);
  const { cluster, notes } = await prepareFixture(new URL("0.5.0-jobs.br", DATA_FOLDER), 3);
  for (const { id } of cluster.nodes) startWith(cluster, id, earlier.program);
  const follower = cluster.otherThan(await cluster.leader());
  await expectLevel(cluster, LOWEST_LEVEL - 1);

  await stopNode(cluster, follower);
  await startWith(cluster, follower, undefined).waitForOutput(/migration\.finished/);
  const endpoints = [cluster.url(follower)];
  await using client = createClient({ endpoints, discover: false, timeoutMs: 60_000 });
  await checkContents({ client, url: cluster.url(follower) }, notesOf(notes));
  await expectFanOut(client, ["orders"]);
  await expectLowestLevel(cluster);
  await rollTo(cluster, undefined, () => expectLowestLevel(cluster));
  await expectFanOut(client, ["orders"]);
});

/** Starts the nodes `ids`, and kills them all as soon as one of them logs `event`. */
async function crashAt(cluster: Cluster, ids: readonly number[], event: RegExp): Promise<void> {
  await Promise.race(ids.map((id) => cluster.start(id).waitForOutput(event)));
  await Promise.all(ids.map((id) => cluster.kill(id)));
}

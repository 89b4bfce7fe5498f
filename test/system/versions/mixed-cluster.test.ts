/** Tests new clusters in which only some nodes run the current version. */
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { HttpQueue } from "../harness/http-queue.ts";
import { expectLevel, waitForGroups } from "./cluster-checks.ts";
import { buildRelease } from "./earlier-program.ts";
import { PREVIOUS_RELEASE } from "./releases.ts";
import { startWith } from "./rolling-restart.ts";

test.for([{ ids: [1] }, { ids: [2, 3] }])(
  "a new cluster whose nodes $ids run the previous release serves every queue through every node",
  async ({ ids }, { skip }) => {
    const earlier = await buildRelease(PREVIOUS_RELEASE, skip);
    const cluster = await prepareCluster();
    for (const { id } of cluster.nodes) {
      startWith(cluster, id, ids.includes(id) ? earlier.program : undefined);
    }
    await expectLevel(cluster, PREVIOUS_RELEASE.level);
    await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    await waitForGroups(client, 3);
    await expectForwarding(cluster);
    await expectParents(cluster);
  },
);

/** Expects that every node serves a queue of every group, so that each version forwards calls to the other. */
async function expectForwarding(cluster: Cluster): Promise<void> {
  for (const name of ["one", "two", "three"]) {
    for (const url of cluster.endpoints) {
      const queue = await HttpQueue.create(url, name);
      await queue.send(1);
      expect(await queue.depth()).toMatchObject({ available: 1 });
      expect(await queue.tombstone(await queue.receive())).toEqual(["effective"]);
    }
  }
  for (const url of cluster.endpoints) {
    await using caller = createClient({ endpoints: [url], discover: false, timeoutMs: 60_000 });
    expect((await caller.listQueueStats({ omitManaged: true })).queues).toHaveLength(3);
  }
}

/** Expects that every node stores a parent, which is not delivered before its child in another group has ended. */
async function expectParents(cluster: Cluster): Promise<void> {
  for (const url of cluster.endpoints) {
    await using caller = createClient({ endpoints: [url], discover: false, timeoutMs: 60_000 });
    const parent = { queue: "one", body: "parent", key: url };
    await caller.fanOut({ parent, children: [{ queue: "two", body: "child" }] });
    expect(await caller.queue("one").receive()).toEqual([]);
    for (const [name, text] of Object.entries({ two: "child", one: "parent" })) {
      const messages = await caller.queue(name).receive({ waitMs: 20_000 });
      expect(messages).toMatchObject([{ text }]);
      await caller.queue(name).tombstone(messages);
    }
  }
}

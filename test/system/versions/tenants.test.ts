/** Tests the calls for message groups and costs on a cluster that cannot store them yet. */
import { type ClusterClient, createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { expectLevel } from "./cluster-checks.ts";
import { buildRelease } from "./earlier-program.ts";
import { releaseOf } from "./releases.ts";
import { startWith, stopNode } from "./rolling-restart.ts";

const RELEASE = releaseOf("2.0.0");

test("on a node of 2.0.0 and on a current node at its level, groups can be listed and ensured, and the new calls are refused", async ({
  skip,
}) => {
  const { program } = await buildRelease(RELEASE, skip);
  const cluster = await startCluster({ nodes: 1, program });
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  await expectOnlyEarlierFeatures(client, "earlier-node");

  await stopNode(cluster, 1);
  startWith(cluster, 1, undefined);
  await cluster.leader();
  await expectLevel(cluster, RELEASE.level);
  await expectOnlyEarlierFeatures(client, "current-node");
});

/** Expects that the listing and `ensureQueue` work, and that the other calls are refused without an effect. */
async function expectOnlyEarlierFeatures(client: ClusterClient, name: string): Promise<void> {
  const [acme, bakery] = [{ inFlight: 2 }, { inFlight: 3 }];
  for (const groupOverrides of [{ acme }, { bakery }])
    await client.ensureQueue(name, { attributes: { groupOverrides } });
  const queue = client.queue(name);
  await queue.send({ body: "kept", groupId: "acme" });
  const limit = { rate: { count: 100, unit: "cost" } } as const;
  const calls = {
    pauseGroup: () => client.pauseGroup(name, "acme"),
    resumeGroup: () => client.resumeGroup(name, "acme"),
    setGroupLimit: () => client.setGroupLimit(name, "acme", { inFlight: 9 }),
    cancelAll: () => queue.cancelAll({ groupId: "acme" }),
    "a cost": () => queue.send({ body: "refused", groupId: "acme", cost: 5 }),
    "a rate of costs": () => client.setQueueAttributes(name, { limit }),
    "an ensured rate of costs": () =>
      client.ensureQueue(name, { attributes: { groupOverrides: { acme: limit } } }),
  };
  for (const [what, call] of Object.entries(calls))
    await expect.soft(call(), what).rejects.toMatchObject({
      code: "UNSUPPORTED",
      message: expect.stringContaining("kqueuey cluster upgrade"),
    });
  const { attributes } = await client.describeQueue(name);
  expect([attributes.limit, attributes.groupOverrides]).toEqual([undefined, { acme, bakery }]);
  const { groups } = await client.listGroups(name);
  expect(groups.find(({ groupId }) => groupId === "acme")).toMatchObject({
    messages: 1,
    isPaused: false,
  });
}

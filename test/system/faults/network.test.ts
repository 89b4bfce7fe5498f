/** Injects partitions and flapping, slow and lossy links into a cluster under load. */
import { describe, expect, test } from "vitest";
import { PARTITION_SHAPES } from "../nemesis/fault.ts";
import { shareTestbed, startFaultTest } from "../nemesis/fixture.ts";

const startThreeNodeTest = shareTestbed();

describe("network faults", () => {
  test("a five-node cluster keeps its guarantees under every partition shape", {
    timeout: 600_000,
  }, async () => {
    const { load, nemesis, finish } = await startFaultTest({ nodes: 5 });
    for (const shape of PARTITION_SHAPES) {
      await nemesis.inject({ kind: "partition", shape, durationMs: 1_500 });
      await load.waitForSends(20);
    }
    expect(await finish()).toEqual([]);
  });

  test("the cluster keeps its guarantees when the leader's links flap, slow down and lose packets", async () => {
    const { load, nemesis, finish } = await startThreeNodeTest();
    await nemesis.inject({ kind: "flap", target: "leader", times: 4, everyMs: 400 });
    await nemesis.inject({
      kind: "slow-link",
      target: "leader",
      delayMs: 200,
      kilobitsPerSecond: 500,
      durationMs: 2_000,
    });
    await nemesis.inject({ kind: "lossy-links", lossRate: 0.1, durationMs: 3_000 });
    await load.waitForSends(20);
    expect(await finish()).toEqual([]);
  });

  test("the cluster keeps its guarantees when a partition heals while the new leader is paused", async () => {
    const { testbed, load, finish } = await startThreeNodeTest();
    const oldLeader = await testbed.findLeader();
    for (const to of testbed.ids.filter((id) => id !== oldLeader)) {
      await testbed.links.setLink({ from: oldLeader, to }, { cut: true });
    }
    const next = await testbed.cluster.leader({
      group: testbed.group,
      ids: testbed.ids.filter((id) => id !== oldLeader),
    });
    await load.waitForSends(50);
    testbed.cluster.pause(next);
    await testbed.links.heal();
    await testbed.cluster.leader({
      group: testbed.group,
      ids: testbed.ids.filter((id) => id !== next),
    });
    await load.waitForSends(50);
    testbed.cluster.resume(next);
    await testbed.waitUntilHealthy();
    expect(await finish()).toEqual([]);
  });
});

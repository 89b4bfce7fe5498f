/** Injects partitions and flapping, slow and lossy links into a cluster under load. */
import { describe, expect, test } from "vitest";
import { PARTITION_SHAPES } from "../nemesis/fault.ts";
import { shareTestbed, startFaultTest } from "../nemesis/fixture.ts";

const startThreeNodeTest = shareTestbed();

describe("network faults", () => {
  test("a five-node cluster keeps its guarantees under every partition shape", {
    timeout: 240_000,
  }, async () => {
    const { load, nemesis, finish } = await startFaultTest({ nodes: 5 });
    for (const shape of PARTITION_SHAPES) {
      await nemesis.inject({ kind: "partition", shape, lastsMs: 1_500 });
      await load.waitForSends(20);
    }
    expect(await finish()).toEqual([]);
  });

  test("the cluster keeps its guarantees when the leader's links flap, slow down and lose packets", async () => {
    const { load, nemesis, finish } = await startThreeNodeTest();
    await nemesis.inject({ kind: "flap", who: "leader", times: 4, everyMs: 400 });
    await nemesis.inject({
      kind: "slow-link",
      who: "leader",
      delayMs: 200,
      kilobitsPerSecond: 500,
      lastsMs: 2_000,
    });
    await nemesis.inject({ kind: "lossy-links", lost: 0.1, lastsMs: 3_000 });
    await load.waitForSends(20);
    expect(await finish()).toEqual([]);
  });

  test("the cluster keeps its guarantees when a partition heals while the new leader is paused", async () => {
    const { arena, load, finish } = await startThreeNodeTest();
    const oldLeader = await arena.findLeader();
    for (const to of arena.ids.filter((id) => id !== oldLeader)) {
      await arena.links.setLink({ from: oldLeader, to }, { cut: true });
    }
    const next = await arena.cluster.leader({ ids: arena.ids.filter((id) => id !== oldLeader) });
    await load.waitForSends(50);
    arena.cluster.pause(next);
    await arena.links.heal();
    await arena.cluster.leader({ ids: arena.ids.filter((id) => id !== next) });
    await load.waitForSends(50);
    arena.cluster.resume(next);
    await arena.waitUntilHealthy();
    expect(await finish()).toEqual([]);
  });
});

/** Tests the founding and placement of data groups on real engines. */
import { groupId, LEVEL_MAX, must } from "@kqueuey/base";
import { DRAINED, LEAVING, ZONES } from "@kqueuey/replica";
import { describe, expect, it } from "vitest";
import { MemoryCluster } from "./memory-cluster.ts";

const PLACEMENT = { deadAfterMs: 5_000, handOverAfterMs: 1_000 };

/** Advances until the planner has no work left and each data group is led by its preferred node. */
function settle(cluster: MemoryCluster): void {
  cluster.advance(500);
  cluster.advanceUntil("the planner is idle", () => {
    const engine = cluster.nodes.find((node) => node.leads)?.engine;
    const plan = engine?.plan();
    const groups = engine?.layout?.groups ?? [];
    const isLed = groups.every(({ id, nodes }) => engine?.leaderOf(id) === nodes[0]);
    return plan?.running.length === 0 && plan.next.length === 0 && isLed;
  });
}

/** Returns the voters of each group according to its leader, starting with group 0. */
function voters(cluster: MemoryCluster): number[][] {
  const ids = (cluster.leader.engine.layout?.groups ?? []).map(({ id }) => id);
  return [groupId(0), ...ids].map((group) => {
    const { raft } = must(cluster.leaderOf(group).engine.replica(group), "the leader's replica");
    const { members } = raft.membership.membership;
    return members.filter(({ role }) => role === "voter").map(({ id }) => id);
  });
}

describe("a new cluster with data groups", () => {
  it.each([
    [1, 3, 1],
    [2, 3, 2],
    [3, 3, 3],
    [5, 5, 5],
    [9, 5, 5],
  ])("of %i nodes has replication factor %i and one group per node", (nodes, replicas, size) => {
    const cluster = new MemoryCluster({ nodes });
    const { engine } = cluster.leader;
    const groups = engine.layout?.groups ?? [];
    expect(engine.layout?.replicas).toBe(replicas);
    expect(groups.map(({ id }) => cluster.leaderOf(id).id)).toEqual(
      cluster.nodes.map(({ id }) => id),
    );
    const secret = [...engine.replicas()][0]?.machine.secret;
    expect(secret).toBeDefined();
    for (const node of cluster.nodes) {
      const data = [...node.engine.replicas()].filter(({ group }) => group > 0);
      expect(data.map(({ machine }) => [machine.level, machine.secret])).toEqual(
        new Array(size).fill([LEVEL_MAX, secret]),
      );
    }
  });
});

describe("the planner on real engines", () => {
  it("grows one node to six in three zones, and replaces a node that stays down", async () => {
    const cluster = new MemoryCluster({ placement: PLACEMENT });
    for (let id = 1; id <= 6; id++) await cluster.leader.settings.put(ZONES + id, `zone-${id % 3}`);
    for (let id = 2; id <= 6; id++) cluster.addNode();
    settle(cluster);
    const [metadata = [], ...data] = voters(cluster);
    expect(metadata).toHaveLength(5);
    expect(data.map((nodes) => nodes.map((id) => id % 3).sort())).toEqual(
      new Array(6).fill([0, 1, 2]),
    );
    expect(cluster.nodes.map(({ id }) => data.flat().filter((node) => node === id).length)).toEqual(
      new Array(6).fill(3),
    );

    const lost = cluster.leader;
    cluster.crash(lost);
    cluster.advance(PLACEMENT.deadAfterMs + 2_000);
    settle(cluster);
    expect(voters(cluster).map((nodes) => nodes.length)).toEqual([5, 3, 3, 3, 3, 3, 3]);
    expect(voters(cluster).flat()).not.toContain(lost.id);
  });

  it("empties a leaving node, even if that node leads group 0", async () => {
    const cluster = new MemoryCluster({ nodes: 4, placement: PLACEMENT });
    const { id, settings } = cluster.leader;
    await settings.put(LEAVING + id, "yes");
    settle(cluster);
    const others = [1, 2, 3, 4].filter((node) => node !== id);
    expect(voters(cluster)).toEqual(new Array(5).fill(others));
  });

  it("fails over in the placement's order, and returns leadership after a restart or a drain", async () => {
    const cluster = new MemoryCluster({ nodes: 3, placement: PLACEMENT });
    const node = cluster.leaderOf(2);
    expect(node.engine.layout?.groups[1]?.nodes).toEqual([2, 3, 1]);
    cluster.advance(500);
    cluster.crash(node);
    cluster.advance(500);
    expect(cluster.leaderOf(2).id).toBe(3);
    cluster.restart(node);
    settle(cluster);
    expect(cluster.leaderOf(2)).toBe(node);

    await cluster.leader.settings.put(DRAINED + node.id, "yes");
    settle(cluster);
    expect([1, 2, 3].map((group) => cluster.leaderOf(group).id)).not.toContain(node.id);
  });

  it("takes concurrent settings from any node, and moves nothing while it is stopped", () => {
    const cluster = new MemoryCluster({ nodes: 4, placement: PLACEMENT });
    const { engine } = cluster.follower;
    const results: (string | undefined)[] = [];
    for (const settings of [{ replicas: 2 }, { isStopped: true }, { replicas: 4 }]) {
      engine.configurePlanner(settings, (failed) => results.push(failed?.code));
    }
    cluster.advanceUntil("every change has a result", () => results.length === 3);
    cluster.advance(1_000);
    expect(results).toEqual(["INVALID_ARGUMENT", undefined, undefined]);
    expect(engine.plan()).toMatchObject({ replicas: 4, isStopped: true, running: [] });
    expect(engine.plan()?.next.map(({ reason }) => reason)).toEqual(new Array(4).fill("restore"));

    engine.configurePlanner({ isStopped: false }, () => undefined);
    settle(cluster);
    expect(voters(cluster)).toEqual(new Array(5).fill([1, 2, 3, 4]));
  });
});

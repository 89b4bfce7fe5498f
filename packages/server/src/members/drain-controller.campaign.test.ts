/** Tests that drained nodes give up leadership, and that some node always stays in service. */

import { monotonic } from "@kqueuey/base";
import { DRAINED, REPLICA_BEHIND } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { DrainController } from "./drain-controller.ts";

/** Drains the given nodes and returns the leader after each of ten seconds, with one check per node and second. */
async function leadersWhile(...drained: readonly number[]): Promise<readonly number[]> {
  const cluster = new MemoryCluster({ nodes: 3 });
  const nodes = cluster.nodes.map(({ id, engine, settings }) => {
    return new DrainController(id, { engine, settings });
  });
  for (const id of drained) await cluster.leader.settings.put(DRAINED + id, "yes");
  return Array.from({ length: 10 }, () => {
    for (const node of nodes) node.check();
    cluster.advance(1_000);
    return cluster.leader.id;
  });
}

test("with two of three nodes drained, leadership moves to the third and stays there", async () => {
  for (const other of [1, 2, 3]) {
    const drained = [1, 2, 3].filter((id) => id !== other);
    const leaders = await leadersWhile(...drained);
    expect(new Set(leaders.slice(1))).toEqual(new Set([other]));
  }
});

test("the leader keeps its role if all nodes are drained", async () => {
  const leaders = await leadersWhile(1, 2, 3);
  expect(new Set(leaders).size).toBe(1);
});

test("drained nodes return to service while the only undrained node is down", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { id, engine, settings } = cluster.leader;
  const undrained = cluster.follower;
  for (const node of cluster.nodes) {
    if (node !== undrained) await settings.put(DRAINED + node.id, "yes");
  }
  const controller = new DrainController(id, { engine, settings });
  const peers = () => engine.peerReports(monotonic(cluster.time.nowMs));
  expect(controller.isOutOfService(peers)).toBe(true);
  undrained.crash();
  cluster.advance(5_000);
  expect(controller.isOutOfService(peers)).toBe(false);
});

test.each<[string, readonly string[], readonly number[], readonly number[]]>([
  ["another node is ready", ["behind", "behind", "ready"], [], []],
  ["all nodes are behind", ["behind", "behind", "behind"], [], [1]],
  ["the first node is not ready for another reason", ["unready", "behind", "behind"], [], [2]],
  ["the only node that has caught up is drained", ["ready", "behind", "behind"], [1], [2]],
  ["all nodes are drained and behind", ["behind", "behind", "behind"], [1, 2, 3], [1]],
])(
  "the lagging node with the lowest id stays ready only if no other would be: %s",
  async (_, states, drained, expected) => {
    const cluster = new MemoryCluster({ nodes: 3 });
    for (const id of drained) await cluster.leader.settings.put(DRAINED + id, "yes");
    cluster.advance(1_000);
    const conditions: Record<string, string[]> = {
      behind: [REPLICA_BEHIND],
      unready: ["node.unready"],
    };
    const staying = cluster.nodes.filter(({ id, engine, settings }) => {
      const peers = engine
        .peerReports(monotonic(cluster.time.nowMs))
        .map((peer) => ({ ...peer, conditions: conditions[states[peer.id - 1] ?? ""] }));
      const controller = new DrainController(id, { engine, settings });
      return states[id - 1] === "behind" && controller.isLastResort(peers);
    });
    expect(staying.map(({ id }) => id)).toEqual(expected);
  },
);

/** Tests the founding of data groups on real engines. */
import { describe, expect, it } from "vitest";
import { MemoryCluster } from "./memory-cluster.ts";

describe("a new cluster with data groups", () => {
  it.each([
    [1, 3, 1],
    [2, 3, 2],
    [3, 3, 3],
    [5, 5, 5],
    [9, 5, 5],
  ])("of %i nodes has replication factor %i and one group per node", (nodes, replicas, size) => {
    const cluster = new MemoryCluster({ nodes, groups: true });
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
        new Array(size).fill([3, secret]),
      );
    }
  });

  it("founds another group when a node joins", () => {
    const cluster = new MemoryCluster({ nodes: 3, groups: true });
    const node = cluster.addNode();
    cluster.advanceUntil(
      "group 4 is active",
      () => node.engine.layout?.groups[3]?.state === "active",
    );
    expect(cluster.leaderOf(4)).toBe(node);
  });
});

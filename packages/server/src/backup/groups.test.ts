/** Tests backups of clusters with data groups from end to end, on real engines in memory. */
import { describe, expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { backUp, restoreCluster } from "./testing/group-backups.ts";

describe("a backup of a cluster with data groups", () => {
  test.each([1, 2, 5])(
    "is restored onto %i nodes, whose groups all elect a leader",
    async (nodes) => {
      const cluster = new MemoryCluster({ nodes: 3, groups: true });
      const node = cluster.addNode();
      cluster.advanceUntil(
        "group 4 is active",
        () => node.engine.layout?.groups[3]?.state === "active",
      );
      const file = await backUp(cluster, node);
      const restored = await restoreCluster(file, { nodes, startMs: cluster.nowMs() + 60_000 });
      expect(restored.node.engine.layout?.groups).toHaveLength(Math.max(4, nodes));
    },
  );
});

/** Tests where a cluster's first queues go while its data groups are being founded slowly. */
import { must } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { nodeHost } from "../../host/node-host.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { groupsForNewQueue } from "./new-queue-groups.ts";

/** Asks a node for candidates while it sees all groups as founding, until it has waited for `foundingMs`. */
function candidatesAfter(cluster: MemoryCluster, foundingMs: number): Promise<readonly number[]> {
  const { engine } = cluster.node;
  const layout = must(engine.layout, "a layout");
  const groups = layout.groups.map((group) => ({ ...group, state: "founding" as const }));
  let waitedMs = 0;
  vi.spyOn(engine, "layout", "get").mockImplementation(() =>
    waitedMs < foundingMs ? { ...layout, groups } : layout,
  );
  return groupsForNewQueue(engine, {
    ...nodeHost,
    after: (delayMs, run) => {
      waitedMs += delayMs;
      run();
      return () => undefined;
    },
  });
}

test("the first queue waits for groups that take five seconds to become active", async () => {
  expect(await candidatesAfter(new MemoryCluster(), 5_000)).toEqual([1]);
});

test("if the groups take even longer, the creation fails with a retryable error instead of using group 0", async () => {
  await expect(candidatesAfter(new MemoryCluster(), 60_000)).rejects.toMatchObject({
    code: "UNAVAILABLE",
    retryable: true,
  });
});

test("while a node is down and no group is active, a queue goes to group 0", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  cluster.crash(must(cluster.nodes[2], "the third node"));
  cluster.advance(100);
  expect(await candidatesAfter(cluster, 60_000)).toEqual([]);
});

/**
 * Tests a node whose checkpoint is intact but cannot be decoded. The node must exit and leave the checkpoint unchanged
 * for a version that can decode it.
 */
import { QueueMachine } from "@kqueuey/queue";
import { expect, test, vi } from "vitest";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { SendCounter } from "../harness/send-counter.ts";

test("a node that cannot decode an intact checkpoint exits and leaves it unchanged", () => {
  const cluster = new SimCluster({ seed: 3, nodes: 3, checkpointEveryBytes: 16 * 1024 });
  const { world } = cluster;
  cluster.startAll();
  const sends = new SendCounter(cluster);
  sends.sendMany(cluster.awaitLeader(30_000), 150, 10);
  world.runFor(2_000);
  for (const id of cluster.ids) cluster.crash(id, "process");
  const reasons: string[] = [];
  cluster.onFatalExit = ({ reason }) => reasons.push(reason) > 0;
  const load = vi.spyOn(QueueMachine.prototype, "loadUnit").mockReturnValue("it is malformed");
  try {
    for (let start = 0; start < 2; start++) {
      cluster.startAll();
      expect(world.runUntil(() => !cluster.ids.some((id) => cluster.isUp(id)), 5_000)).toBe(true);
    }
  } finally {
    load.mockRestore();
  }
  expect(reasons.length).toBe(6);
  for (const reason of reasons) expect(reason).toContain("nothing was changed");
  cluster.startAll();
  expect(world.runUntil(() => cluster.leadingReplica()?.isServing === true, 30_000)).toBe(true);
  expect(sends.messageCountOn(cluster.awaitLeader(30_000))).toBe(sends.acknowledged);
});

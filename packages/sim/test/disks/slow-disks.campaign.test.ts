/** Tests that the cluster stays available when every write to every disk takes most of a second. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { plainWorkload } from "../../src/workload/plan.ts";
import { Workload } from "../../src/workload/workload.ts";

const WRITE_MS = 700;

test("a cluster whose disks are all slow keeps its leader and fails over within two seconds", () => {
  const cluster = new SimCluster({ seed: 3, nodes: 3 });
  cluster.startAll();
  cluster.awaitLeader(30_000);
  const workload = new Workload(cluster, plainWorkload(1_000));
  workload.createQueues();
  workload.start();
  cluster.world.runFor(500);
  for (const id of cluster.ids) {
    const { faults } = cluster.disk(id);
    faults.slowSync = { of: 1, outOf: 1 };
    faults.slowSyncMs = WRITE_MS;
  }
  const first = must(cluster.leader(), "a leader");
  const { raft } = must(cluster.replica(first), "its replica");
  const { term } = raft.status();
  const before = workload.acknowledged;
  cluster.world.runFor(8_000);
  expect(workload.acknowledged).toBeGreaterThan(before + 10);
  expect(raft.status()).toMatchObject({ role: "leader", term });
  expect(cluster.trace.filter((line) => line.includes("disk.slow"))).toHaveLength(3);
  cluster.crash(first, "process");
  expect(cluster.world.runUntil(() => (cluster.leader() ?? first) !== first, 2_000)).toBe(true);
  const second = cluster.leader();
  cluster.world.runFor(5_000);
  expect(cluster.leader()).toBe(second);
});

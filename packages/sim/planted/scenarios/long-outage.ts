/**
 * Scenario: all nodes are down for 30 seconds, and one node's wall clock jumps ahead by an hour in the meantime.
 * Cluster time (the replicated clock that expires leases and delays) must advance by the true length of the outage.
 */
import { must } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { GROUP, type SimCluster } from "../../src/cluster/cluster.ts";
import { followersOf, NO_VIOLATIONS } from "./operations.ts";

const OFF_MS = 30_000;
const HOUR_MS = 3_600_000;
/** Enough time for a leader to be elected and to contact its followers. */
const SETTLING_MS = 1_500;
/** Allows for message delays and clock drift. */
const TOLERANCE_MS = 500;

/** Reports cluster time that does not account for the true length of the outage. */
export function longOutage(cluster: SimCluster): readonly Violation[] {
  const { world } = cluster;
  world.runFor(2_000);
  const before = readClocks(cluster);
  const [wrong] = followersOf(cluster, must(cluster.leader(), "a leader"));
  for (const id of cluster.ids) cluster.crash(id, "power");
  world.runFor(OFF_MS);
  cluster.jumpClock(must(wrong, "a follower"), HOUR_MS);
  cluster.startAll();
  cluster.awaitLeader(30_000);
  world.runFor(SETTLING_MS);
  const after = readClocks(cluster);
  const passedMs = after.clusterMs - before.clusterMs;
  const offMs = passedMs - (after.trueMs - before.trueMs);
  if (Math.abs(offMs) <= TOLERANCE_MS) return NO_VIOLATIONS;
  const what = `cluster time is ${Math.round(offMs)} ms off after an outage of ${OFF_MS} ms`;
  return [
    { checker: "scenario", promise: "cluster time advances by the length of an outage", what },
  ];
}

function readClocks(cluster: SimCluster): { readonly clusterMs: number; readonly trueMs: number } {
  const leader = must(cluster.leader(), "a leader");
  const clusterMs = must(cluster.engine(leader)?.clusterNow(GROUP), "its cluster time");
  return { clusterMs, trueMs: cluster.world.nowMs };
}

/** Scenarios without disk corruption. However a node crashes, it must not report corruption when it restarts. */
import type { NodeId } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import type { Scenario } from "../../src/run.ts";
import { followersOf, NO_VIOLATIONS, statusOf } from "./operations.ts";

const SLOW_ROUNDS = 8;
const KILLED_ROUNDS = 30;

/**
 * The leader's disk is occasionally slow, and the leader repeatedly loses power. A checkpoint that got ahead of the WAL
 * would look like corruption.
 */
export const slowDiskThenPowerLoss: Scenario = (cluster) => {
  for (let round = 0; round < SLOW_ROUNDS; round++) {
    const leader = cluster.awaitLeader(10_000);
    const { faults } = cluster.disk(leader);
    // Most fsyncs are fast, so that the few fsyncs of a checkpoint can overtake a WAL write.
    faults.slowSync = { of: 3, outOf: 10 };
    faults.slowSyncMs = 500;
    cluster.world.runFor(cluster.random.between(600, 1_200));
    cluster.crash(leader, "power");
    faults.slowSync = { of: 0, outOf: 1 };
    const seen = startAndCheck(cluster, leader);
    if (seen.length > 0) return seen;
    cluster.world.runFor(300);
  }
  return NO_VIOLATIONS;
};

/**
 * A follower is killed, recovers its last write from the page cache, and then loses power. Recovery must have made the
 * data that it read durable.
 */
export const crashThenPowerLoss: Scenario = (cluster) => {
  for (let round = 0; round < KILLED_ROUNDS; round++) {
    const [victim] = followersOf(cluster, cluster.awaitLeader(10_000));
    if (victim === undefined) return NO_VIOLATIONS;
    cluster.world.runFor(cluster.random.between(30, 120));
    cluster.crash(victim, "process");
    const first = startAndCheck(cluster, victim);
    if (first.length > 0) return first;
    cluster.crash(victim, "power");
    const second = startAndCheck(cluster, victim);
    if (second.length > 0) return second;
  }
  return NO_VIOLATIONS;
};

/** Starts the node and reports a violation unless it comes up without probation. */
function startAndCheck(cluster: SimCluster, id: NodeId): Violation[] {
  cluster.start(id);
  cluster.world.runUntil(() => statusOf(cluster, id) !== undefined, 3_000);
  if (statusOf(cluster, id)?.probation === false) return [];
  const promise = "a node trusts a disk that was never corrupted";
  return [{ checker: "scenario", promise, what: `node ${id} does not trust its disk` }];
}

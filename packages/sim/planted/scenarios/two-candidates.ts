/**
 * Scenario: two nodes campaign in the same term. The third votes for the first, restarts, and then receives the vote
 * request of the second, which a slow disk had delayed.
 */
import type { NodeId } from "@kqueuey/base";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import type { Scenario } from "../../src/run.ts";
import { followersOf, leads, NO_VIOLATIONS, partition, statusOf } from "./operations.ts";

/** Shorter than any election timeout. */
const SLOW_SYNC_MS = 500;
/** Election timeouts are random, so it takes several elections before two candidates race. */
const ELECTIONS_MAX = 12;

/** Forces elections until two candidates race in one term. */
export const twoCandidates: Scenario = (cluster) => {
  for (let election = 0; election < ELECTIONS_MAX; election++) {
    const voter = cluster.awaitLeader(10_000);
    const [fast, slow] = followersOf(cluster, voter);
    if (fast === undefined || slow === undefined) break;
    cluster.world.runFor(200);
    if (race(cluster, { voter, fast, slow })) break;
  }
  return NO_VIOLATIONS;
};

interface Racers {
  readonly voter: NodeId;
  readonly fast: NodeId;
  readonly slow: NodeId;
}

/** Returns false if the two nodes did not campaign in the same term. */
function race(cluster: SimCluster, { voter, fast, slow }: Racers): boolean {
  const { world } = cluster;
  const { faults } = cluster.disk(slow);
  const normalMs = faults.syncLatencyMs;
  const heal = partition(cluster, [fast], [slow]);
  faults.syncLatencyMs = { from: SLOW_SYNC_MS, to: SLOW_SYNC_MS };
  restart(cluster, voter);
  world.runUntil(() => leads(cluster, fast) || leads(cluster, slow), 5_000);
  const isRace = leads(cluster, fast) && statusOf(cluster, slow)?.role === "candidate";
  if (isRace) {
    // Cut the voter off from the first candidate, so that only its persisted vote can stop a second vote.
    partition(cluster, [fast], [voter]);
    restart(cluster, voter);
    world.runFor(2_000);
  }
  faults.syncLatencyMs = normalMs;
  heal();
  return isRace;
}

function restart(cluster: SimCluster, id: NodeId): void {
  cluster.crash(id, "process");
  cluster.world.runFor(1);
  cluster.start(id);
}

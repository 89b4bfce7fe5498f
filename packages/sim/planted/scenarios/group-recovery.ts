/** The steps that the scenarios of disaster recovery share. They use a separate cluster without checkers. */
import { assert, type GroupId, must } from "@kqueuey/base";
import type { NodeEngine } from "@kqueuey/replica";
import { SimCluster } from "../../src/cluster/cluster.ts";

const LIMIT_MS = 60_000;

/** With three of five nodes in each data group, group 0 outlives the quorum of any of them. */
export function startCluster(seed: number): SimCluster {
  const groups = { configOf: () => ({}), observersOf: () => [] };
  const cluster = new SimCluster({ seed, nodes: 5, groups });
  cluster.startAll();
  assert(
    cluster.world.runUntil(() => cluster.activeGroups.length > cluster.ids.length, LIMIT_MS),
    "the data groups are founded",
  );
  engineAtLeader(cluster).configurePlanner({ replicas: 3 }, () => undefined);
  const isPlaced = (): boolean =>
    cluster.layout?.groups.every(({ nodes, leaving }) => nodes.length + leaving.length === 3) ===
    true;
  assert(cluster.world.runUntil(isPlaced, LIMIT_MS), "every data group has three replicas");
  engineAtLeader(cluster).configurePlanner({ isStopped: true }, () => undefined);
  cluster.world.runFor(1_000);
  return cluster;
}

/** Stops one replica of a group, runs `missed`, loses the other replicas, and recovers the group from the first. */
export function recoverAfterLoss(cluster: SimCluster, group: GroupId, missed: () => void): void {
  const { world } = cluster;
  const { nodes } = must(
    cluster.layout?.groups.find(({ id }) => id === group),
    "a data group",
  );
  const survivor = must(
    nodes.find((id) => id !== cluster.leader()),
    "a follower of group 0",
  );
  cluster.crash(survivor, "process");
  missed();
  for (const id of nodes) cluster.crash(id, "process");
  cluster.start(survivor);
  for (let tries = 0; cluster.leader(group) === undefined; tries++) {
    assert(tries < 20, "the group is recovered");
    engineAtLeader(cluster).recovery.request({ group, from: survivor }, () => undefined);
    world.runFor(2_000);
  }
}

/** Returns the engine of the node that leads group 0. */
export function engineAtLeader(cluster: SimCluster): NodeEngine {
  return must(cluster.process(cluster.awaitLeader(LIMIT_MS)), "a running leader").engine;
}

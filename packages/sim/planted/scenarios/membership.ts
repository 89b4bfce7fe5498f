/** Scenarios for the edge cases of membership changes. Each needs five nodes. */
import type { NodeId } from "@kqueuey/base";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import type { Scenario } from "../../src/run.ts";
import { followersOf, leads, NO_VIOLATIONS, partition, statusOf } from "./operations.ts";

/**
 * Two of five nodes are learners. The leader and the learners are partitioned from the other two voters, so they are a
 * majority of the nodes but not of the voters. The two voters then elect their own leader.
 */
export const learnersOnly: Scenario = (cluster) => {
  const { world } = cluster;
  const leader = cluster.awaitLeader(10_000);
  const [one, two, ...voters] = followersOf(cluster, leader);
  if (one === undefined || two === undefined || voters.length < 2) return NO_VIOLATIONS;
  if (!demote(cluster, leader, [one, two])) return NO_VIOLATIONS;
  if (!world.runUntil(() => isSettled(cluster), 3_000)) return NO_VIOLATIONS;
  const heal = partition(cluster, [leader, one, two], voters);
  world.runFor(500);
  heal();
  partition(cluster, [leader], [one, two, ...voters]);
  world.runUntil(() => voters.some((id) => leads(cluster, id)), 5_000);
  world.runFor(500);
  return NO_VIOLATIONS;
};

/**
 * Two of five nodes are demoted in one joint change. The leader and one follower, a majority of the new voters, are
 * partitioned from the other three, a majority of the old voters.
 */
export const halfOfAJointChange: Scenario = (cluster) => {
  const { world } = cluster;
  const leader = cluster.awaitLeader(10_000);
  const [one, two, partner, last] = followersOf(cluster, leader);
  if (one === undefined || two === undefined || partner === undefined || last === undefined) {
    return NO_VIOLATIONS;
  }
  partition(cluster, [leader, partner], [one, two, last]);
  if (!demote(cluster, leader, [one, two])) return NO_VIOLATIONS;
  world.runUntil(() => [one, two, last].some((id) => leads(cluster, id)), 5_000);
  world.runFor(500);
  return NO_VIOLATIONS;
};

/**
 * Three of five nodes have the newest entries. One of them crashes and another loses its disk. The wiped node and the
 * two lagging nodes form a majority, but must not elect a leader.
 */
export const wipedMajority: Scenario = (cluster) => {
  const { world, network } = cluster;
  const leader = cluster.awaitLeader(10_000);
  const [wiped, , ...lagging] = followersOf(cluster, leader);
  if (wiped === undefined || lagging.length < 2) return NO_VIOLATIONS;
  for (const id of lagging) network.slow(leader, id, 4_000);
  world.runFor(300);
  cluster.crash(leader, "power");
  cluster.crash(wiped, "power");
  cluster.wipe(wiped);
  cluster.start(wiped);
  world.runUntil(() => cluster.ids.some((id) => leads(cluster, id)), 5_000);
  world.runFor(500);
  return NO_VIOLATIONS;
};

/**
 * Two of five nodes are removed without learning of it. One remaining node is then partitioned together with them,
 * which is a majority of the old membership but not of the new one.
 */
export const removedUnaware: Scenario = (cluster) => {
  const { world } = cluster;
  const leader = cluster.awaitLeader(10_000);
  const [alone, partner, ...removed] = followersOf(cluster, leader);
  if (alone === undefined || partner === undefined || removed.length < 2) return NO_VIOLATIONS;
  const healRemoved = partition(cluster, removed, [leader, alone, partner]);
  const change = removed.map((id) => ({ kind: "remove", id }) as const);
  if (cluster.replica(leader)?.raft.changeMembership(change).ok !== true) return NO_VIOLATIONS;
  const knowsAll = (id: NodeId): boolean => {
    const status = statusOf(cluster, id);
    const { members, outgoing } = status?.membership ?? { members: [], outgoing: [] };
    return status?.membershipCommitted === true && members.length === 3 && outgoing.length === 0;
  };
  if (!world.runUntil(() => [leader, alone, partner].every(knowsAll), 3_000)) return NO_VIOLATIONS;
  const healAlone = partition(cluster, [alone], [leader, partner]);
  world.runFor(300);
  healRemoved();
  healAlone();
  const heal = partition(cluster, [alone, ...removed], [leader, partner]);
  world.runUntil(() => leads(cluster, alone), 5_000);
  heal();
  world.runFor(500);
  return NO_VIOLATIONS;
};

function demote(cluster: SimCluster, leader: NodeId, ids: readonly NodeId[]): boolean {
  const raft = cluster.replica(leader)?.raft;
  return raft?.changeMembership(ids.map((id) => ({ kind: "demote", id }))).ok === true;
}

function isSettled(cluster: SimCluster): boolean {
  return cluster.ids.every((id) => {
    const status = statusOf(cluster, id);
    if (status === undefined || !status.membershipCommitted) return false;
    const { members, outgoing } = status.membership;
    return outgoing.length === 0 && members.some((member) => member.role === "learner");
  });
}

/**
 * Scenarios that check where leaders run under partial failures, and how soon. They need a cluster with data groups
 * whose leaders return to the preferred nodes after `HAND_OVER_AFTER_MS`.
 */
import { type GroupId, must, type NodeId } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { GROUP, type SimCluster } from "../../src/cluster/cluster.ts";
import type { Scenario } from "../../src/run.ts";
import { HAND_OVER_AFTER_MS } from "../leadership-tuning.ts";
import { followersOf, NO_VIOLATIONS, proposeFiller, violationOf } from "./operations.ts";

/** A change of leader that is going to happen does so within this time. */
const SETTLE_MS = HAND_OVER_AFTER_MS + 1_000;
/** A new process reports a steady load within this time. Until then, no overloaded leader would transfer to it. */
const WARM_UP_MS = 16_000;
const RECOVERY_MS = 4_000;
const KILLS = 12;
/** A new leader is elected within this time after the survivors have run again. */
const FAILOVER_MS = 100;
/** Long enough to count as a stall, and too short to start an election. */
const STALL_MS = 350;

/** Cuts a link of a leader in both directions and in each one. If possible, the other end has no replica. */
export const cutLink: Scenario = (cluster) => {
  const { world, network } = cluster;
  for (const group of [GROUP, firstDataGroup(cluster)]) {
    for (const direction of ["both", "outbound", "inbound"]) {
      world.runFor(SETTLE_MS);
      const leader = leaderOf(cluster, group);
      const others = followersOf(cluster, leader);
      const peer =
        others.find((id) => cluster.replica(id, group) === undefined) ??
        cluster.random.pick(others);
      if (direction !== "inbound") network.cut(leader, peer);
      if (direction !== "outbound") network.cut(peer, leader);
      const why = whyNotRecovered(cluster);
      network.heal();
      if (why === undefined) continue;
      return violationOf(
        "service continues with one cut link",
        `with ${leader}-${peer} cut (${direction}), ${why}`,
      );
    }
  }
  return NO_VIOLATIONS;
};

/** Calls every group from every node, as couriers do, and then watches the leaders. */
function whyNotRecovered(cluster: SimCluster): string | undefined {
  const { world, ids, activeGroups } = cluster;
  let unanswered = ids.length * activeGroups.length;
  for (const id of ids) {
    for (const group of activeGroups) {
      cluster.engine(id)?.call(group, { kind: "describe", queueId: queueId(1) }, ({ kind }) => {
        if (kind === "described") unanswered -= 1;
      });
    }
  }
  world.runFor(RECOVERY_MS);
  if (unanswered > 0) return `${unanswered} calls had no result after ${RECOVERY_MS} ms`;
  const [unready] = ids.flatMap((id) => cluster.process(id)?.engine.unreadyReason() ?? []);
  if (unready !== undefined) return `a node is not ready: ${unready}`;
  const elections = countElections(cluster, () => world.runFor(SETTLE_MS));
  return elections === 0 ? undefined : `${elections} more elections followed`;
}

/** Kills the leader of group 0 during a write, while the survivors get a processor only now and then. */
export const killedLeader: Scenario = (cluster) => {
  const { world, random, activeGroups } = cluster;
  for (let kill = 0; kill < KILLS; kill++) {
    world.runFor(SETTLE_MS);
    const victim = leaderOf(cluster, GROUP);
    const survivors = followersOf(cluster, victim);
    const led = activeGroups.filter((group) => cluster.leader(group) === victim);
    const heal = cluster.network.cut(victim, random.pick(survivors));
    if (random.chance(1, 2)) proposeFiller(cluster, victim, 1);
    world.runFor(5);
    heal();
    const failOver = (): void => {
      cluster.crash(victim, "process");
      for (let slice = 0; slice < 3; slice++) {
        if (random.chance(1, 2)) world.runFor(random.between(0, 2));
        stall(
          cluster,
          survivors.filter(() => random.chance(2, 3)),
          random.between(20, 80),
        );
      }
      world.runFor(FAILOVER_MS);
    };
    // Another group may be returning to its preferred leader, which the previous round killed.
    const elections = countElections(cluster, failOver, led);
    const leaderless = led.filter((group) => cluster.leader(group) === undefined);
    cluster.start(victim);
    if (leaderless.length === 0 && elections === led.length) continue;
    const what = `${leaderless.length} of ${led.length} groups had no leader after ${elections} elections`;
    return violationOf("one prompt election replaces a killed leader", what);
  }
  return NO_VIOLATIONS;
};

/** Injects the faults that no change of leader would improve. */
export const harmlessDelays: Scenario = (cluster) => {
  const { world, network, ids } = cluster;
  world.runFor(WARM_UP_MS);
  const leader = leaderOf(cluster, GROUP);
  const peer = cluster.random.pick(followersOf(cluster, leader));
  const faults = {
    "a slow link": () => {
      network.slow(leader, peer, 1_000);
      network.slow(peer, leader, 1_000);
      world.runFor(RECOVERY_MS);
      network.heal();
    },
    "one long garbage collection": () => stall(cluster, [leader], STALL_MS),
    "a pause of all nodes": () => stall(cluster, ids, 3_000),
    "overload of all nodes": () => {
      for (let round = 0; round < 6; round++) for (const id of ids) stall(cluster, [id], STALL_MS);
    },
  };
  for (const [name, inject] of Object.entries(faults)) {
    const elections = countElections(cluster, () => {
      inject();
      world.runFor(SETTLE_MS);
    });
    if (elections > 0)
      return violationOf(
        "delays cause no needless failovers",
        `${name} caused ${elections} elections`,
      );
  }
  return NO_VIOLATIONS;
};

/** Overloads whichever node leads one data group. Each replica may take its turn, but none may take a second. */
export const overloadedLeader: Scenario = (cluster) => {
  const group = firstDataGroup(cluster);
  const leaders: NodeId[] = [];
  cluster.world.runFor(WARM_UP_MS);
  for (let second = 0; second < 30; second++) {
    const leader = leaderOf(cluster, group);
    if (leader !== leaders.at(-1)) leaders.push(leader);
    stall(cluster, [leader], STALL_MS);
    cluster.world.runFor(1_000 - STALL_MS);
  }
  if (leaders.length > 1 && new Set(leaders).size === leaders.length) return NO_VIOLATIONS;
  return violationOf(
    "leadership leaves an overloaded node and does not return soon",
    `the leaders were ${leaders.join(", ")}`,
  );
};

function stall(cluster: SimCluster, nodes: readonly NodeId[], durationMs: number): void {
  for (const id of nodes) cluster.pause(id);
  cluster.world.runFor(durationMs);
  for (const id of nodes) cluster.resume(id);
}

/** Returns the number of terms that the groups together begin during `run`. */
function countElections(
  cluster: SimCluster,
  run: () => void,
  groups = cluster.activeGroups,
): number {
  const termOf = (group: GroupId): number =>
    Math.max(...cluster.views(group).map(({ replica }) => replica.role.term));
  const total = (): number => groups.reduce((sum, group) => sum + termOf(group), 0);
  const before = total();
  run();
  return total() - before;
}

function firstDataGroup(cluster: SimCluster): GroupId {
  return must(cluster.activeGroups[1], "a data group");
}

function leaderOf(cluster: SimCluster, group: GroupId): NodeId {
  cluster.world.runUntil(() => cluster.leader(group) !== undefined, RECOVERY_MS);
  return must(cluster.leader(group), "a leader");
}

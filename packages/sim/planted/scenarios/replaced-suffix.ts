/**
 * Scenario: a partitioned leader appends entries that no other node receives. After the partition heals, it loses power
 * while the new leader's entries overwrite its own. It must not treat its old entries as committed.
 */
import type { Scenario } from "../../src/run.ts";
import { followersOf, leads, NO_VIOLATIONS, partition, proposeFiller } from "./operations.ts";

const ROUNDS = 12;
const EFFECTS_MAX = 16;

/** Repeats the partition with the power loss at random points. */
export const replacedSuffix: Scenario = (cluster) => {
  const { world, random } = cluster;
  for (let round = 0; round < ROUNDS && cluster.fatalExits.length === 0; round++) {
    const old = cluster.awaitLeader(10_000);
    const others = followersOf(cluster, old);
    const heal = partition(cluster, [old], others);
    for (let i = 0; i < 20; i++) {
      proposeFiller(cluster, old, 100);
      world.runFor(10);
    }
    world.runUntil(() => others.some((id) => leads(cluster, id)), 5_000);
    world.runFor(500);
    cluster.crashAtEffect(old, random.between(1, EFFECTS_MAX), "power");
    heal();
    world.runUntil(() => !cluster.isUp(old), 1_000);
    cluster.crash(old, "power");
    cluster.start(old);
    world.runFor(500);
  }
  return NO_VIOLATIONS;
};

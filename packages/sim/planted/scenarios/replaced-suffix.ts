/**
 * Scenario: a partitioned leader appends entries that no other node receives. After the partition heals, it loses power
 * while the new leader's entries overwrite its own. It must not treat its old entries as committed.
 */
import type { Direction } from "../../src/run.ts";
import { followersOf, leads, NOTHING_SEEN, part, proposeBallast } from "./operations.ts";

const ROUNDS = 12;
const EFFECTS_MAX = 16;

/** Repeats the partition with the power loss at random points. */
export const replacedSuffix: Direction = (cluster) => {
  const { world, random } = cluster;
  for (let round = 0; round < ROUNDS && cluster.deaths.length === 0; round++) {
    const old = cluster.awaitLeader(10_000);
    const others = followersOf(cluster, old);
    const mend = part(cluster, [old], others);
    for (let i = 0; i < 20; i++) {
      proposeBallast(cluster, old, 100);
      world.runFor(10);
    }
    world.runUntil(() => others.some((id) => leads(cluster, id)), 5_000);
    world.runFor(500);
    cluster.crashAtEffect(old, random.between(1, EFFECTS_MAX), "power");
    mend();
    world.runUntil(() => !cluster.isUp(old), 1_000);
    cluster.crash(old, "power");
    cluster.start(old);
    world.runFor(500);
  }
  return NOTHING_SEEN;
};

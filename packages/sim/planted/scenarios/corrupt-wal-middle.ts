/**
 * Scenario: a bit flips in the middle of a stopped follower's WAL. The node must report the corruption when it starts.
 */
import type { NodeId } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import type { Scenario } from "../../src/run.ts";
import { followersOf, NO_VIOLATIONS, statusOf } from "./operations.ts";

const BLOCK_BYTES = 4_096;

/** Reports a node that silently truncates its WAL at the corruption. */
export const corruptWalMiddle: Scenario = (cluster) => {
  const { world } = cluster;
  const leader = cluster.awaitLeader(10_000);
  const [victim] = followersOf(cluster, leader);
  if (victim === undefined) return NO_VIOLATIONS;
  world.runFor(1_500);
  cluster.crash(victim, "process");
  if (!corruptWal(cluster, victim)) return NO_VIOLATIONS;
  cluster.start(victim);
  world.runUntil(() => statusOf(cluster, victim) !== undefined, 3_000);
  // The node must enter probation by itself. Whether its peers would notice the loss later is a separate property.
  const isReported = statusOf(cluster, victim)?.probation !== false;
  return isReported ? NO_VIOLATIONS : [silentTruncation(victim)];
};

/**
 * Flips a bit in the middle of the newest WAL segment that holds more than eight blocks. Returns false if none does.
 */
function corruptWal(cluster: SimCluster, id: NodeId): boolean {
  const disk = cluster.disk(id);
  const segments = disk.files().filter(({ path }) => path.endsWith(".seg"));
  const newest = segments.findLast(({ path }) => usedBlocks(disk.contents(path)) > 8);
  if (newest === undefined) return false;
  const middle = Math.floor(usedBlocks(disk.contents(newest.path)) / 2);
  disk.flipBit(newest.path, middle * BLOCK_BYTES + 20, 3);
  return true;
}

function usedBlocks(bytes: Uint8Array): number {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end -= 1;
  return Math.ceil(end / BLOCK_BYTES);
}

function silentTruncation(id: NodeId): Violation {
  const promise = "corruption is reported and never silently truncated";
  return {
    checker: "scenario",
    promise,
    what: `node ${id} continued with a WAL that was truncated in the middle`,
  };
}

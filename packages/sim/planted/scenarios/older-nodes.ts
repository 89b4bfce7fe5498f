/**
 * Scenario: a rolling upgrade, during which an operator keeps requesting the next feature level (the cluster-wide
 * version that enables new formats). The level must rise only after the last node has been upgraded.
 */
import { ByteWriter, type NodeId, nodeId, Prng } from "@kqueuey/base";
import { encodeRaiseLevel, NO_REQUEST_ID } from "@kqueuey/queue";
import type { Violation } from "../../src/checkers/checker.ts";
import { GROUP, SimCluster } from "../../src/cluster/cluster.ts";
import type { Scenario } from "../../src/run.ts";
import { violationOf } from "./operations.ts";

const LIMIT_MS = 60_000;

/** Chooses the nodes that start as the older version: at least one of the three. */
export function olderOf(seed: number): readonly NodeId[] {
  const random = new Prng(seed);
  return [1, 2, 3].map(nodeId).filter((id) => id === (seed % 3) + 1 || random.chance(1, 2));
}

/**
 * Runs the upgrade in a separate cluster. The given cluster started with only new nodes, so it is already at the newest
 * feature level.
 */
export function olderNodes(on: SimCluster): readonly Violation[] {
  const seed = on.random.nextU32();
  const cluster = new SimCluster({ seed, nodes: 3, checkpointEveryBytes: 16 * 1024 });
  const older = olderOf(seed);
  for (const id of older) cluster.older.add(id);
  cluster.startAll();
  return rollingUpgrade(seed, older)(cluster);
}

/** Upgrades the older nodes in sequence and reports a feature level that rises too early or never. */
export function rollingUpgrade(seed: number, older: readonly NodeId[]): Scenario {
  const random = new Prng(seed);
  return (cluster) => {
    const { world } = cluster;
    const seen: Violation[] = [];
    requestLevel(cluster);
    for (const id of older) {
      world.runFor(random.between(200, 1_500));
      const level = levelOf(cluster);
      if (level > 1) {
        const what = `the feature level is ${level} while node ${id} runs the older version`;
        seen.push(...violationOf("nothing is written that a member cannot read", what));
      }
      cluster.crash(id, random.chance(1, 2) ? "power" : "process");
      cluster.older.delete(id);
      world.runFor(random.between(1, 400));
      cluster.start(id);
    }
    if (!world.runUntil(() => levelOf(cluster) === 2, LIMIT_MS)) {
      seen.push(
        ...violationOf(
          "the feature level can be raised",
          "all nodes are upgraded, but the feature level did not rise",
        ),
      );
    }
    world.runFor(500);
    return seen;
  };
}

/** Repeatedly requests feature level 2 from the current leader. */
function requestLevel(cluster: SimCluster): void {
  const leader = cluster.leader();
  if (leader !== undefined && levelOf(cluster) < 2) {
    const writer = new ByteWriter(32);
    encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level: 2 });
    const request = { kind: "command", command: writer.take() } as const;
    cluster.engine(leader)?.call(GROUP, request, () => undefined);
  }
  cluster.world.schedule(200, () => requestLevel(cluster));
}

function levelOf(cluster: SimCluster): number {
  const leader = cluster.leader();
  return (leader === undefined ? undefined : cluster.replica(leader)?.machine.level) ?? 1;
}

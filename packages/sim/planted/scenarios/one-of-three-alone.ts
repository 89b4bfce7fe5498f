/**
 * Scenario: one of three nodes is started as a single-node cluster. It must not form a second cluster from the shared
 * data.
 */
import { must } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { HurtCluster } from "../../test/harness/corruptible-cluster.ts";
import { broken, NOTHING_SEEN } from "./operations.ts";

/** Longer than any election. */
const PATIENCE_MS = 10_000;

/** Reports a node that becomes leader on its own. */
export function oneOfThreeAlone(): readonly Violation[] {
  const hurt = new HurtCluster({ namesMembers: true });
  hurt.send(["message"]);
  hurt.stopAll();
  const alone = new SimCluster({ seed: 2, nodes: 1, namesMembers: true });
  const id = must(alone.ids[0], "a node");
  alone.disk(id).restore(hurt.cluster.image(id));
  alone.start(id);
  alone.world.runUntil(() => alone.leader() === id, PATIENCE_MS);
  if (alone.leader() === undefined) return NOTHING_SEEN;
  return broken(
    "a data directory cannot start a second cluster",
    `node ${id} leads a second cluster with the data of the first`,
  );
}

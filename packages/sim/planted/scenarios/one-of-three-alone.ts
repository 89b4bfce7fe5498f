/**
 * Scenario: one of three nodes is started as a single-node cluster. It must not form a second cluster from the shared
 * data.
 */
import { must } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { CorruptibleCluster } from "../../test/harness/corruptible-cluster.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

/** Longer than any election. */
const TIMEOUT_MS = 10_000;

/** Reports a node that becomes leader on its own. */
export function oneOfThreeAlone(): readonly Violation[] {
  const fixture = new CorruptibleCluster({ namesMembers: true });
  fixture.send(["message"]);
  fixture.stopAll();
  const alone = new SimCluster({ seed: 2, nodes: 1, namesMembers: true });
  const id = must(alone.ids[0], "a node");
  alone.disk(id).restore(fixture.cluster.image(id));
  alone.start(id);
  alone.world.runUntil(() => alone.leader() === id, TIMEOUT_MS);
  if (alone.leader() === undefined) return NO_VIOLATIONS;
  return violationOf(
    "a data directory cannot start a second cluster",
    `node ${id} leads a second cluster with the data of the first`,
  );
}

/** One of three nodes is started as if it were the only one: it must not begin a cluster of its own with their data. */
import { must } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { HurtCluster } from "../../test/hurt-cluster.ts";
import { broken, NOTHING_SEEN } from "./stage.ts";

/** An election takes less. */
const PATIENCE_MS = 10_000;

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
  return broken("there is one cluster", `node ${id} leads a second one, with data of the first`);
}

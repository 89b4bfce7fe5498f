/**
 * Scenario: a node that has joined a data group restarts with a copy of group 0 from before its admission. The layout
 * in that copy does not list the node, but the node must keep its replica.
 */

import { GROUP } from "../../src/cluster/cluster.ts";
import type { Scenario } from "../../src/run.ts";
import { NO_VIOLATIONS } from "./operations.ts";

const LIMIT_MS = 30_000;
const ADMISSION_MS = 1_000;

/** Adds a node, and cuts its power once it votes in a group that existed before. */
export const oldLayout: Scenario = (cluster) => {
  const { world, network } = cluster;
  const groups = cluster.activeGroups.slice(1);
  const id = cluster.addMachine();
  cluster.start(id);
  cluster.leadingReplica()?.raft.changeMembership([{ kind: "add-learner", id }]);
  const isPlaced = (): boolean =>
    cluster
      .process(id)
      ?.engine.layout?.groups.some(
        (each) => groups.includes(each.id) && each.nodes.includes(id),
      ) === true;
  world.runUntil(isPlaced, LIMIT_MS);
  // A node saves its commit index with later entries. Without them, it restarts with the previous layout.
  const heal = network.isolateInGroup(GROUP, id, cluster.ids);
  world.runFor(ADMISSION_MS);
  cluster.crash(id, "power");
  cluster.start(id);
  world.runFor(ADMISSION_MS);
  heal();
  return NO_VIOLATIONS;
};

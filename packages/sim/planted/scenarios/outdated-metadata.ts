/**
 * Scenario: a node is cut off from group 0 alone while the metadata changes, as when an access key is revoked. The node
 * still reaches the data groups, but must stop serving them, also if it was paused meanwhile. A restarted node must not
 * serve them with an older copy than it had before.
 */
import { must, type NodeId } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import type { Violation } from "../../src/checkers/checker.ts";
import { GROUP, type SimCluster } from "../../src/cluster/cluster.ts";
import type { Scenario } from "../../src/run.ts";
import { createSetting } from "../../src/workload/create-setting.ts";
import { followersOf, NO_VIOLATIONS, violationOf } from "./operations.ts";

/** The two seconds for which a node may lag, and the time in which it hears of the change. */
const LAG_MS = 3_000;
const LIMIT_MS = 30_000;

/** Cuts off a running node and a paused one, and then restarts the leader. */
export const outdatedMetadata: Scenario = (cluster) => [
  ...cutOff(cluster, "running"),
  ...cutOff(cluster, "paused"),
  ...restartLeader(cluster),
];

function cutOff(cluster: SimCluster, state: "running" | "paused"): readonly Violation[] {
  const { world, network, ids } = cluster;
  const leader = cluster.awaitLeader(LIMIT_MS);
  const victim = cluster.random.pick(followersOf(cluster, leader));
  const heal = network.isolateInGroup(GROUP, victim, ids);
  if (state === "paused") cluster.pause(victim);
  let isChanged = false;
  createSetting(cluster, `revoked/${state}`, () => {
    isChanged = true;
  });
  world.runUntil(() => isChanged, LIMIT_MS);
  world.runFor(LAG_MS);
  cluster.resume(victim);
  const hasServed = serves(cluster, victim);
  heal();
  if (hasServed) {
    const what = `the ${state} node ${victim} served a call ${LAG_MS} ms after a change that it lacks`;
    return violationOf("a node that is cut off from group 0 stops serving", what);
  }
  world.runFor(LAG_MS);
  if (serves(cluster, victim)) return NO_VIOLATIONS;
  return violationOf("a node serves again once it has caught up", `node ${victim} does not serve`);
}

/** Kills the leader as soon as it has applied a change, and restarts it while group 0 cannot elect a leader. */
function restartLeader(cluster: SimCluster): readonly Violation[] {
  const { world, network, ids } = cluster;
  const leader = cluster.awaitLeader(LIMIT_MS);
  const applied = (): number => cluster.replica(leader)?.machine.appliedIndex ?? 0;
  const before = applied();
  createSetting(cluster, "revoked/restarted", () => {});
  world.runUntil(() => applied() > before, LIMIT_MS);
  const changed = applied();
  const heals = ids.map((id) => network.isolateInGroup(GROUP, id, ids));
  cluster.crash(leader, "process");
  cluster.start(leader);
  world.runFor(LAG_MS);
  const isOutdated = serves(cluster, leader) && applied() < changed;
  for (const heal of heals) heal();
  if (!isOutdated) return NO_VIOLATIONS;
  const what = `node ${leader} served a call without entry ${changed}, which it had applied before its restart`;
  return violationOf("a restarted node catches up before it serves", what);
}

/** Whether the node passes a read on to a data group. */
function serves(cluster: SimCluster, id: NodeId): boolean {
  const group = must(cluster.activeGroups[1], "a data group");
  let kind: string | undefined;
  cluster.engine(id)?.call(group, { kind: "describe", queueId: queueId(1) }, (reply) => {
    kind = reply.kind;
  });
  cluster.world.runUntil(() => kind !== undefined, LIMIT_MS);
  return kind === "described";
}

/**
 * Tests the replacement of a permanently lost node under load and further faults: the leader crashes, all nodes lose
 * power, the new node goes down for a while, or the old node returns.
 */
import { type NodeId, Prng } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import { planOf } from "../../src/plan.ts";
import { execute, type Scenario } from "../../src/run.ts";

const RETRY_INTERVAL_MS = 50;
const LIMIT_MS = 60_000;

function isMember(cluster: SimCluster, id: NodeId, role?: string): boolean {
  const leader = cluster.leader();
  const status = leader === undefined ? undefined : cluster.replica(leader)?.raft.status();
  if (status?.membershipCommitted !== true) return false;
  return status.membership.members.some(
    (member) => member.id === id && (role === undefined || member.role === role),
  );
}

function cutPowerFor(cluster: SimCluster, id: NodeId | undefined, forMs: number): void {
  if (id === undefined || !cluster.isUp(id)) return;
  cluster.crash(id, "power");
  cluster.world.schedule(forMs, () => {
    if (!cluster.isUp(id)) cluster.start(id);
  });
}

/** The faults that may occur during the replacement. */
const FAULTS: readonly ((
  cluster: SimCluster,
  nodes: { readonly old: NodeId; readonly newcomer: NodeId },
) => void)[] = [
  (cluster) => cutPowerFor(cluster, cluster.leader(), 700),
  (cluster) => {
    for (const id of cluster.ids) cutPowerFor(cluster, id, 300);
  },
  (cluster, { newcomer }) => cutPowerFor(cluster, newcomer, 1_500),
  (cluster, { old }) => {
    if (cluster.isUp(old)) return;
    cluster.start(old);
    cluster.world.schedule(3_000, () => cluster.crash(old, "process"));
  },
];

function replaceOne(seed: number): Scenario {
  const random = new Prng(seed);
  return (cluster) => {
    const { world } = cluster;
    world.runFor(random.between(100, 900));
    cluster.awaitLeader(LIMIT_MS);
    const old = random.pick(cluster.ids);
    cluster.crash(old, "power");
    cluster.retire(old);
    const newcomer = cluster.addMachine();
    cluster.start(newcomer);
    for (let left = random.between(1, 3); left > 0; left--) {
      const fault = random.pick(FAULTS);
      world.schedule(random.between(1, 2_500), () => fault(cluster, { old, newcomer }));
    }
    // The operator repeats the membership change until it takes effect.
    const requestChange = (): void => {
      const leader = cluster.leader();
      const raft = leader === undefined ? undefined : cluster.replica(leader)?.raft;
      const isKnown = raft?.membership.membership.members.some(({ id }) => id === newcomer);
      if (isKnown === false) {
        raft?.changeMembership([
          { kind: "remove", id: old },
          { kind: "add", id: newcomer },
        ]);
      }
      world.schedule(RETRY_INTERVAL_MS, requestChange);
    };
    requestChange();
    const isReplaced = (): boolean =>
      isMember(cluster, newcomer, "voter") && !isMember(cluster, old);
    if (world.runUntil(isReplaced, LIMIT_MS)) return [];
    const what = `node ${newcomer} did not replace node ${old}`;
    return [{ checker: "replacement", promise: "a failed node can be replaced", what }];
  };
}

/** Set `PROPERTY_RUNS=20` to run 20 times as many seeds. */
const SEEDS = Array.from(
  { length: 15 * Number(process.env["PROPERTY_RUNS"] ?? 1) },
  (_, at) => at + 1,
);

test.each(SEEDS)("a failed node is replaced despite further faults (seed %i)", (seed) => {
  const plan = { ...planOf(seed, { faultyMs: 1_000 }), nodes: 3, faults: [], lastingMinority: [] };
  const result = execute(plan, replaceOne(seed));
  expect(result.violations).toEqual([]);
  expect(result.acknowledged).toBeGreaterThan(0);
});

/** Tests restoring a backup of a running cluster into a new cluster of any size, and into clusters with other data. */
import { must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { repeatedRestores, restoredNode } from "../../planted/scenarios/restore.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { restore } from "../../src/cluster/restore-node.ts";
import { backupOf, clusterFromBackup, restartFromBackup } from "../harness/backups.ts";
import { CorruptibleCluster } from "../harness/corruptible-cluster.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";

/** Returns a cluster with one message, and a backup of it. */
function backedUp() {
  const sim = new ScriptedCluster();
  sim.createQueue();
  sim.send(sim.leader, "a");
  return { sim, backup: backupOf(sim.cluster, sim.leader) };
}

/** Lets the cluster settle and returns why the node is not ready. */
function unreadyReason(cluster: SimCluster, node: NodeId): string | undefined {
  cluster.world.runFor(10_000);
  return must(cluster.process(node), "a running node").engine.unreadyReason();
}

test("a restored cluster has every message of the backup, and its fencing tokens keep increasing", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  for (const text of ["a", "b", "c"]) sim.send(sim.leader, text);
  const before = sim.receive(sim.leader, { leaseMs: 1_000 });
  const backup = backupOf(sim.cluster, must(sim.followers[0], "a follower"));
  sim.send(sim.leader, "later");

  const cluster = new SimCluster({ seed: 9, nodes: 5 });
  cluster.world.runFor(backup.madeAtMs + 5_000);
  for (const id of cluster.ids) expect(restore(cluster, id, backup)).toBe("done");
  const restored = ScriptedCluster.at(cluster);
  const tokens = [1, 2, 3].map(() => restored.receive(restored.leader).tokens[0] ?? 0);
  expect(restored.receive(restored.leader).count).toBe(0);
  for (const token of tokens) expect(token).toBeGreaterThan(before.tokens[0] ?? 0);
  restored.send(restored.leader, "new");
  restored.crashLeader();
  expect(restored.receive(restored.leader).count).toBe(1);
  const states = cluster.views().map(({ replica }) => replica.machine.checkInvariants());
  expect(states).toEqual(states.map(() => undefined));
});

test("a backup omits a message that is corrupt on every disk, but keeps the rest of its batch", () => {
  const fixture = new CorruptibleCluster({ nodes: 1 });
  fixture.sendTogether(["a", "lost", "c"]);
  fixture.stopAll();
  const [node] = fixture.cluster.ids;
  fixture.corruptBody(must(node, "a node"), "lost");
  fixture.cluster.startAll();
  const backup = backupOf(fixture.cluster, fixture.cluster.awaitLeader(30_000));

  const cluster = new SimCluster({ seed: 9, nodes: 1 });
  cluster.world.runFor(backup.madeAtMs);
  for (const id of cluster.ids) expect(restore(cluster, id, backup)).toBe("done");
  const restored = ScriptedCluster.at(cluster);
  const received = [1, 2, 3].flatMap(() => [...restored.receive(restored.leader).sequences]);
  expect(received).toEqual([1, 3]);
});

test("restoring into a non-empty directory fails and leaves the node usable", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  const backup = backupOf(sim.cluster, sim.leader);
  const node = must(sim.followers[0], "a follower");
  sim.cluster.crash(node, "process");
  expect(restore(sim.cluster, node, backup)).toContain("not empty");
  sim.cluster.start(node);
  sim.cluster.world.runFor(1_000);
  expect(sim.cluster.isUp(node)).toBe(true);
});

test("a node that is restored into a running cluster never follows it with a different state", () => {
  expect(restoredNode()).toEqual([]);
});

test("repeated restores of the same and of older backups never reuse a token or sequence number", () => {
  expect(repeatedRestores()).toEqual([]);
});

test("a node that is restored into a running cluster says why it is not ready, and rejoins once it is emptied", () => {
  const { sim, backup } = backedUp();
  const { cluster } = sim;
  const node = must(sim.followers[0], "a follower");
  restartFromBackup(cluster, node, backup);
  expect(unreadyReason(cluster, node)).toMatch(
    /this node was restored from backup .* was not restored from a backup.* empty data directory/,
  );
  expect(cluster.trace.filter((line) => line.includes("peer.lineage_differs"))).toHaveLength(4);
  cluster.crash(node, "process");
  cluster.wipe(node);
  cluster.start(node);
  expect(unreadyReason(cluster, node)).toBeUndefined();
});

test("a node that is restored from another backup than its peers reports both backups", () => {
  const { sim, backup } = backedUp();
  sim.send(sim.leader, "b");
  const newer = backupOf(sim.cluster, sim.leader);
  const restored = clusterFromBackup(backup, newer.madeAtMs);
  const node = must(restored.followers[0], "a follower");
  restartFromBackup(restored.cluster, node, newer);
  const backups = unreadyReason(restored.cluster, node)?.match(/backup state [\w-]+/g);
  expect(new Set(backups).size).toBe(2);
  expect(restored.receive(restored.leader).count).toBe(1);
  expect(restored.receive(restored.leader).count).toBe(0);
});

test("a node of an earlier restore of the same backup is refused", () => {
  const { backup } = backedUp();
  const restored = clusterFromBackup(backup, backup.madeAtMs);
  const { cluster, leader: leftover, followers } = restored;
  restored.send(leftover, "b");
  for (const id of cluster.ids) cluster.crash(id, "process");
  for (const id of followers) restartFromBackup(cluster, id, backup);
  cluster.world.runFor(10_000);
  cluster.start(leftover);
  expect(unreadyReason(cluster, leftover)).toContain("do not have the same data");
  expect(cluster.fatalExits).toEqual([]);
});

test.each(["late", "empty", "restored again"])(
  "a restored cluster admits a node that starts %s",
  (how) => {
    const { backup } = backedUp();
    const cluster = new SimCluster({ seed: 9, nodes: 3 });
    const node = must(cluster.ids[2], "a node");
    for (const id of cluster.ids) restore(cluster, id, backup);
    for (const id of cluster.ids) if (id !== node || how !== "late") cluster.start(id);
    cluster.world.runFor(10_000);
    if (how === "restored again") restartFromBackup(cluster, node, backup);
    else {
      cluster.crash(node, "process");
      if (how === "empty") cluster.wipe(node);
      cluster.start(node);
    }
    expect(unreadyReason(cluster, node)).toBeUndefined();
    const hashes = cluster.views().map(({ replica }) => replica.machine.stateHash());
    expect(hashes).toEqual([hashes[0], hashes[0], hashes[0]]);
    expect(cluster.trace.filter((line) => line.includes("peer.lineage_differs"))).toEqual([]);
  },
);

test("the nodes of a restored cluster can be restarted one at a time", () => {
  const { backup } = backedUp();
  const { cluster } = clusterFromBackup(backup, backup.madeAtMs);
  for (const id of cluster.ids) {
    expect(unreadyReason(cluster, id)).toBeUndefined();
    cluster.crash(id, "process");
    cluster.start(id);
    expect(unreadyReason(cluster, id)).toBeUndefined();
    // The node loaded a checkpoint from after the restore, so it did not have to complete the restore again.
    expect(cluster.replica(id)?.machine.restoreCompletedIndex).toBe(0);
  }
});

/**
 * Tests that no acknowledged message is lost when a node loses its state. Of five nodes, at most two are faulty at a
 * time. Two partitioned nodes return just as the leader loses power and another node loses its data, so only one of the
 * remaining nodes has the acknowledged messages.
 */
import { must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SimCluster } from "../src/cluster/cluster.ts";
import { Stored } from "./stored.ts";

interface Stage {
  readonly cluster: SimCluster;
  readonly stored: Stored;
  /** The old leader, which has lost power. */
  readonly leader: NodeId;
  /** One of the two followers that had all entries. It is down. */
  readonly hurt: NodeId;
  /** Heals the partition of the two lagging nodes. */
  mend(): void;
}

function stage(seed: number, bootstrap = false): Stage {
  const cluster = new SimCluster({ seed, nodes: 5, checkpointEveryBytes: 4 * 1024, bootstrap });
  const { world, network } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const [hurt, third, ...behind] = cluster.ids.filter((id) => id !== leader);
  const [b, c] = [must(hurt, "a follower"), must(third, "another one")];
  const stored = new Stored(cluster);
  const mends = behind.map((id) => network.isolate(id, [leader, b, c]));
  stored.sendMany(leader, 60, 20);
  world.runFor(500);
  expect(stored.acknowledged).toBe(60);
  cluster.crash(leader, "power");
  cluster.crash(b, "power");
  const mend = (): void => {
    for (const each of mends) each();
  };
  return { cluster, stored, leader, hurt: b, mend };
}

/** Restarts the old leader after a while and returns the number of messages that the cluster then has. */
function keptAtLast({ cluster, stored, leader }: Stage): number {
  const { world } = cluster;
  world.runFor(8_000);
  cluster.startAll();
  expect(cluster.isUp(leader)).toBe(true);
  world.runFor(8_000);
  return stored.keptBy(cluster.leader());
}

test.each([2, 3])("damage and a start cut short lose nothing (seed %i)", (seed) => {
  const scene = stage(seed);
  const { cluster, hurt } = scene;
  const disk = cluster.disk(hurt);
  for (const { path } of disk.files()) {
    if (path.endsWith("/manifest")) disk.overwrite(path, 16, new Uint8Array(64));
  }
  scene.mend();
  cluster.start(hurt);
  const wasCut = (): boolean => disk.files().some(({ path }) => path.includes("damaged-"));
  expect(cluster.world.runUntil(wasCut, 1_000)).toBe(true);
  cluster.crash(hurt, "power");
  cluster.start(hurt);
  expect(keptAtLast(scene)).toBe(scene.stored.acknowledged);
});

test.each([2])("a wiped disk under an old --bootstrap loses nothing (seed %i)", (seed) => {
  const scene = stage(seed, true);
  const { cluster, hurt } = scene;
  cluster.wipe(hurt);
  scene.mend();
  cluster.start(hurt);
  expect(keptAtLast(scene)).toBe(scene.stored.acknowledged);
});

test("two empty disks under --bootstrap wait beside the one that has everything", () => {
  const cluster = new SimCluster({ seed: 1, nodes: 3, bootstrap: true });
  const { world } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const stored = new Stored(cluster);
  stored.sendMany(leader, 20, 20);
  const emptied = cluster.ids.filter((id) => id !== leader);
  for (const id of cluster.ids) cluster.crash(id, "process");
  for (const id of emptied) cluster.wipe(id);
  for (const id of emptied) cluster.start(id);
  // The wiped nodes find each other first, but reach the third node before their discovery period ends.
  world.runFor(1_000);
  cluster.start(leader);
  world.runFor(20_000);
  expect(cluster.leader()).toBeUndefined();
  expect(cluster.replica(leader)?.raft.status().lastIndex).toBeGreaterThan(20);
});

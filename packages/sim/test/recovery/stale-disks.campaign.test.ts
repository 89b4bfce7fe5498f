/** Tests nodes that restart on stale copies of their data directories, and the readiness that they report. */
import { must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { SendCounter } from "../harness/send-counter.ts";

function isReady(cluster: SimCluster, id: NodeId): boolean {
  const engine = cluster.process(id)?.engine;
  return engine !== undefined && engine.unreadyReason() === undefined;
}

test.each([2])(
  "restoring stale disks on two followers in sequence, waiting for readiness, loses nothing (seed %i)",
  (seed) => {
    const cluster = new SimCluster({ seed, nodes: 3, checkpointEveryBytes: 16 * 1024 });
    const { world } = cluster;
    cluster.startAll();
    const leader = cluster.awaitLeader(30_000);
    const sends = new SendCounter(cluster);
    sends.sendMany(leader, 20, 20);
    const images = new Map(cluster.ids.map((id) => [id, cluster.image(id)]));
    sends.sendMany(leader, 150, 10);
    const [one, two] = cluster.ids.filter((id) => id !== leader);
    for (const id of [must(one, "a follower"), must(two, "a second follower")]) {
      cluster.crash(id, "process");
      cluster.disk(id).restore(must(images.get(id), "its disk image"));
      cluster.start(id);
      expect(world.runUntil(() => isReady(cluster, id), 60_000)).toBe(true);
    }
    world.runFor(10_000);
    expect(sends.acknowledged).toBe(170);
    expect(sends.messageCountOn(cluster.leader())).toBe(170);
  },
);

test("every node of an idle cluster becomes ready soon after it starts", () => {
  const cluster = new SimCluster({ seed: 3, nodes: 3 });
  const { world } = cluster;
  cluster.startAll();
  const allReady = (): boolean => cluster.ids.every((id) => isReady(cluster, id));
  expect(world.runUntil(allReady, 5_000)).toBe(true);
  for (const id of cluster.ids) {
    cluster.crash(id, "process");
    world.runFor(2_000);
    cluster.start(id);
    expect(world.runUntil(allReady, 2_000)).toBe(true);
  }
});

test("when a majority has stale disks, the leader logs which acknowledged entries were lost", () => {
  const cluster = new SimCluster({ seed: 5, nodes: 3 });
  const { world } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const sends = new SendCounter(cluster);
  sends.sendMany(leader, 20, 20);
  const images = new Map(cluster.ids.map((id) => [id, cluster.image(id)]));
  sends.sendMany(leader, 50, 10);
  const old = cluster.ids.filter((id) => id !== leader);
  for (const id of old) cluster.crash(id, "process");
  for (const id of old) cluster.disk(id).restore(must(images.get(id), "its disk image"));
  for (const id of old) cluster.start(id);
  const lines = (): string[] => cluster.trace.filter((line) => line.includes("raft.entries_lost"));
  expect(world.runUntil(() => lines().length > 0, 30_000)).toBe(true);
  expect(lines()[0]).toMatch(
    /"applied":\d+,"last":\d+,"next":"acknowledged entries \d+ to \d+ are missing/,
  );
});

test("when one follower is down and the other is wiped, the remaining node logs which peer is unreachable", () => {
  const cluster = new SimCluster({ seed: 4, nodes: 3 });
  const { world } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const [gone, wiped] = cluster.ids.filter((id) => id !== leader);
  cluster.crash(must(gone, "a follower"), "power");
  cluster.crash(must(wiped, "a second follower"), "power");
  cluster.wipe(must(wiped, "a second follower"));
  cluster.start(must(wiped, "a second follower"));
  world.runFor(20_000);
  const lines = cluster.trace.filter((line) => line.includes(` ${leader} node.unready`));
  expect(lines.length).toBe(1);
  expect(lines[0]).toContain(`node ${gone} is unreachable`);
});

test("nodes restored from disk images of different times stay unready, and the log names the nodes with stale data", () => {
  const cluster = new SimCluster({ seed: 6, nodes: 3 });
  const { world, ids } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const sends = new SendCounter(cluster);
  const images = ids.map((id) => {
    sends.sendMany(leader, 50, 50);
    return cluster.image(id);
  });
  for (const id of ids) cluster.crash(id, "process");
  for (const [at, id] of ids.entries())
    cluster.disk(id).restore(must(images[at], "its disk image"));
  for (const id of ids) cluster.start(id);
  world.runFor(20_000);
  const lines = cluster.trace.filter((line) => line.includes("node.unready"));
  expect(lines).toHaveLength(3);
  expect(lines.join("\n")).toContain(
    "node 1 has a stale copy of its data, node 2 has a stale copy of its data; start these nodes with",
  );
});

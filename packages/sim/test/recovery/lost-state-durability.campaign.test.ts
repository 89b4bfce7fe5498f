/**
 * Tests that no acknowledged message is lost when a node loses its state. Of five nodes, at most two are faulty at a
 * time. Two partitioned nodes return just as the leader loses power and another node loses its data, so only one of the
 * remaining nodes has the acknowledged messages.
 */
import { must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { SendCounter } from "../harness/send-counter.ts";

interface Fixture {
  readonly cluster: SimCluster;
  readonly sends: SendCounter;
  /** The old leader, which has lost power. */
  readonly leader: NodeId;
  /** One of the two followers that had all entries. It is down. */
  readonly victim: NodeId;
  /** Heals the partition of the two lagging nodes. */
  heal(): void;
}

function setUp(seed: number, bootstrap = false): Fixture {
  const cluster = new SimCluster({ seed, nodes: 5, checkpointEveryBytes: 4 * 1024, bootstrap });
  const { world, network } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const [victim, third, ...behind] = cluster.ids.filter((id) => id !== leader);
  const [b, c] = [must(victim, "a follower"), must(third, "a second follower")];
  const sends = new SendCounter(cluster);
  const heals = behind.map((id) => network.isolate(id, [leader, b, c]));
  sends.sendMany(leader, 60, 20);
  world.runFor(500);
  expect(sends.acknowledged).toBe(60);
  cluster.crash(leader, "power");
  cluster.crash(b, "power");
  const heal = (): void => {
    for (const each of heals) each();
  };
  return { cluster, sends, leader, victim: b, heal };
}

/** Restarts the old leader after a while and returns the number of messages that the cluster then has. */
function finalMessageCount({ cluster, sends, leader }: Fixture): number {
  const { world } = cluster;
  world.runFor(8_000);
  cluster.startAll();
  expect(cluster.isUp(leader)).toBe(true);
  world.runFor(8_000);
  return sends.messageCountOn(cluster.leader());
}

test.each([2, 3])(
  "a corrupt manifest followed by a crash during startup loses no acknowledged message (seed %i)",
  (seed) => {
    const fixture = setUp(seed);
    const { cluster, victim } = fixture;
    const disk = cluster.disk(victim);
    for (const { path } of disk.files()) {
      if (path.endsWith("/manifest")) disk.overwrite(path, 16, new Uint8Array(64));
    }
    fixture.heal();
    cluster.start(victim);
    const isQuarantined = (): boolean => disk.files().some(({ path }) => path.includes("damaged-"));
    expect(cluster.world.runUntil(isQuarantined, 1_000)).toBe(true);
    cluster.crash(victim, "power");
    cluster.start(victim);
    expect(finalMessageCount(fixture)).toBe(fixture.sends.acknowledged);
  },
);

test.each([2])(
  "a wiped disk with a leftover --bootstrap flag loses no acknowledged message (seed %i)",
  (seed) => {
    const fixture = setUp(seed, true);
    const { cluster, victim } = fixture;
    cluster.wipe(victim);
    fixture.heal();
    cluster.start(victim);
    expect(finalMessageCount(fixture)).toBe(fixture.sends.acknowledged);
  },
);

test("two wiped nodes with --bootstrap elect no leader while the third node has data", () => {
  const cluster = new SimCluster({ seed: 1, nodes: 3, bootstrap: true });
  const { world } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const sends = new SendCounter(cluster);
  sends.sendMany(leader, 20, 20);
  const wiped = cluster.ids.filter((id) => id !== leader);
  for (const id of cluster.ids) cluster.crash(id, "process");
  for (const id of wiped) cluster.wipe(id);
  for (const id of wiped) cluster.start(id);
  // The wiped nodes find each other first, but reach the third node before their discovery period ends.
  world.runFor(1_000);
  cluster.start(leader);
  world.runFor(20_000);
  expect(cluster.leader()).toBeUndefined();
  expect(cluster.replica(leader)?.raft.status().lastIndex).toBeGreaterThan(20);
});

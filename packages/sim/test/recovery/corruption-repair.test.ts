/** Tests that nodes repair corrupt messages from each other, without any node exiting or entering probation. */
import { must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { HurtCluster } from "../harness/corruptible-cluster.ts";

const NAMES = Array.from({ length: 40 }, (_, i) => `message-${i}`);

function nodesOf(hurt: HurtCluster): [NodeId, NodeId, NodeId] {
  const [a, b, c] = hurt.cluster.ids;
  return [must(a, "1"), must(b, "2"), must(c, "3")];
}

function expectHealthy({ cluster }: HurtCluster): void {
  expect(cluster.deaths).toEqual([]);
  for (const id of cluster.ids) {
    expect(cluster.replica(id)?.raft.status().probation, `node ${id}`).toBe(false);
  }
}

test("all messages are delivered when each of three nodes starts with a different corrupt message", () => {
  const hurt = new HurtCluster();
  hurt.send(NAMES);
  hurt.stopAll();
  const [a, b, c] = nodesOf(hurt);
  hurt.hurt(a, "message-3");
  hurt.hurt(b, "message-17");
  hurt.hurt(c, "message-30");
  hurt.cluster.startAll();
  hurt.cluster.awaitLeader(10_000);
  expect(hurt.drain()).toEqual(NAMES);
  expectHealthy(hurt);
});

test("two nodes with different corrupt messages deliver everything while the third stays down", () => {
  const hurt = new HurtCluster();
  hurt.send(NAMES);
  hurt.stopAll();
  const [a, b] = nodesOf(hurt);
  hurt.hurt(a, "message-3");
  hurt.hurtAround(a, "message-5");
  hurt.hurt(b, "message-17");
  hurt.hurtAround(b, "message-39");
  hurt.cluster.start(a);
  hurt.cluster.start(b);
  hurt.cluster.awaitLeader(10_000);
  expect(hurt.drain()).toEqual(NAMES);
  expect(hurt.cluster.deaths).toEqual([]);
});

test("a running leader repairs corrupt messages on reading them and keeps its leadership", () => {
  const hurt = new HurtCluster({ cacheBytesMax: 0 });
  hurt.send(NAMES);
  hurt.cluster.world.runFor(300);
  const leader = hurt.cluster.awaitLeader(10_000);
  for (const [at, id] of hurt.cluster.ids.entries()) hurt.hurt(id, `message-${3 + at}`);
  hurt.hurtAround(leader, "message-9");
  expect(hurt.drain()).toEqual(NAMES);
  expectHealthy(hurt);
  expect(hurt.cluster.leader()).toBe(leader);
});

test("corrupt bodies that were compacted out of the WAL are repaired", () => {
  const hurt = new HurtCluster({
    cacheBytesMax: 0,
    checkpointEveryBytes: 16 * 1024,
    walSegmentBytes: 64 * 1024,
    retainedBytesMax: 16 * 1024,
  });
  const kept = hurt.outlive(8);
  const [a, b] = nodesOf(hurt);
  hurt.hurt(a, must(kept[1], "a name"), /bodies-/);
  hurt.hurtAround(a, must(kept[2], "a name"), /bodies-/);
  hurt.hurt(b, must(kept[5], "a name"), /bodies-/);
  hurt.stopAll();
  hurt.cluster.start(a);
  hurt.cluster.start(b);
  hurt.cluster.awaitLeader(10_000);
  expect(hurt.drain().sort()).toEqual([...kept].sort());
  expect(hurt.cluster.deaths).toEqual([]);
});

test("a message that is corrupt on all nodes blocks nothing, is listed as lost and can be discarded", () => {
  const hurt = new HurtCluster();
  hurt.send(NAMES);
  hurt.stopAll();
  for (const id of hurt.cluster.ids) hurt.hurt(id, "message-12");
  hurt.cluster.startAll();
  const leader = hurt.cluster.awaitLeader(10_000);
  expect(hurt.drain()).toEqual(NAMES.filter((name) => name !== "message-12"));
  expectHealthy(hurt);
  expect(hurt.depth()).toBe(1);
  const lost = must(hurt.cluster.replica(leader), "a leader").lost.list(10);
  expect(lost).toMatchObject([{ queue: "q-5", messageId: expect.any(String) }]);
  // Discard on every node, so that the next leader knows about it too.
  for (const id of hurt.cluster.ids) hurt.cluster.replica(id)?.giveUpLost(lost, () => undefined);
  hurt.cluster.replica(leader)?.raft.stepDownFor("shutdown");
  hurt.cluster.world.runFor(60_000);
  expect(hurt.drain()).toEqual([]);
  hurt.cluster.world.runFor(1_000);
  expect(hurt.depth()).toBe(0);
});

test("a lost message that is discarded before any receive reaches it stays discarded after a restart", () => {
  const hurt = new HurtCluster();
  const { cluster } = hurt;
  hurt.send(NAMES);
  hurt.stopAll();
  for (const id of cluster.ids) hurt.hurt(id, "message-12");
  cluster.startAll();
  hurt.drain();
  const lost = must(cluster.replica(cluster.awaitLeader(10_000)), "a leader").lost.list(10);
  const restart = (): void => {
    hurt.stopAll();
    cluster.startAll();
    cluster.awaitLeader(10_000);
  };
  restart();
  for (const id of cluster.ids) cluster.replica(id)?.giveUpLost(lost, () => undefined);
  restart();
  cluster.world.runFor(60_000);
  expect(hurt.drain()).toEqual([]);
  cluster.world.runFor(1_000);
  expect(hurt.depth()).toBe(0);
});

test("every node reports a command that is corrupt on all disks, and restoring one disk image recovers it", () => {
  const hurt = new HurtCluster();
  const { cluster } = hurt;
  hurt.send(NAMES);
  hurt.stopAll();
  const [a] = nodesOf(hurt);
  const image = cluster.image(a);
  for (const id of cluster.ids) hurt.hurtAround(id, "message-12");
  cluster.startAll();
  cluster.world.runFor(20_000);
  for (const id of cluster.ids) {
    const reason = cluster.process(id)?.engine.unreadyReason();
    expect(reason).toMatch(
      /^entry \d+ of the log is damaged here and on nodes \d, \d: no node has it/,
    );
    const lines = cluster.trace.filter((line) => line.includes(` ${id} node.unready`));
    expect(lines.some((line) => line.includes("no node has it"))).toBe(true);
  }
  cluster.crash(a, "process");
  cluster.disk(a).restore(image);
  cluster.start(a);
  cluster.awaitLeader(120_000);
  expect(hurt.drain()).toEqual(NAMES);
  expectHealthy(hurt);
});

test("a leader with corrupt bodies sends a snapshot, and only the body that no node has is lost", () => {
  const hurt = new HurtCluster({
    cacheBytesMax: 0,
    checkpointEveryBytes: 16 * 1024,
    walSegmentBytes: 64 * 1024,
    retainedBytesMax: 16 * 1024,
  });
  const { cluster } = hurt;
  const kept = hurt.outlive(8);
  const leader = cluster.awaitLeader(10_000);
  const [behind, third] = cluster.ids.filter((id) => id !== leader);
  const late = must(behind, "a follower");
  for (const id of [leader, must(third, "a follower")]) hurt.hurt(id, must(kept[3], "a name"));
  hurt.hurt(leader, must(kept[5], "a name"));
  cluster.crash(late, "process");
  cluster.wipe(late);
  cluster.start(late);
  cluster.world.runUntil(() => cluster.replica(late)?.raft.status().probation === false, 60_000);
  expect(cluster.deaths).toEqual([]);
  expect(hurt.drain().sort()).toEqual(kept.filter((name) => name !== kept[3]).sort());
});

test("a corrupt body that a leader replicates is not delivered by the next leader", () => {
  const hurt = new HurtCluster({ cacheBytesMax: 64 * 1024 * 1024 });
  const { cluster } = hurt;
  const [a, b, c] = nodesOf(hurt);
  cluster.crash(c, "process");
  cluster.awaitLeader(10_000);
  hurt.send(NAMES);
  hurt.stopAll();
  hurt.hurt(a, "message-12");
  cluster.start(a);
  cluster.start(c);
  expect(cluster.awaitLeader(20_000)).toBe(a);
  cluster.world.runFor(2_000);
  cluster.replica(a)?.raft.stepDownFor("shutdown");
  cluster.world.runUntil(() => cluster.leader() === c, 10_000);
  // The new leader has the corrupt body in its cache. Only the stopped node has the intact message.
  expect(hurt.drain()).toEqual(NAMES.filter((name) => name !== "message-12"));
  cluster.start(b);
  cluster.world.runFor(60_000);
  expect(hurt.drain()).toEqual(["message-12"]);
  expect(cluster.deaths).toEqual([]);
});

test("a node that bootstrapped the cluster alone repairs from nodes that joined later", () => {
  const hurt = new HurtCluster({ nodes: 1, namesMembers: true });
  const { cluster } = hurt;
  const founder = must(cluster.ids[0], "1");
  const joined = cluster.enlist();
  cluster.start(joined);
  cluster.replica(founder)?.raft.changeMembership([{ kind: "add", id: joined }]);
  cluster.world.runFor(20_000);
  hurt.send(NAMES);
  cluster.world.runFor(2_000);
  hurt.stopAll();
  hurt.hurtAround(founder, "message-12");
  cluster.start(joined);
  cluster.start(founder);
  cluster.awaitLeader(10_000);
  expect(hurt.drain()).toEqual(NAMES);
  expectHealthy(hurt);
});

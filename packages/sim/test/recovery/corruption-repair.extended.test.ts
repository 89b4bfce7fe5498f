/**
 * Tests that nodes repair corrupt messages from each other's copies, without any node exiting or entering probation
 * (losing its vote until it is readmitted).
 */
import { must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CorruptibleCluster } from "../harness/corruptible-cluster.ts";

const NAMES = Array.from({ length: 40 }, (_, i) => `message-${i}`);

function nodesOf(fixture: CorruptibleCluster): [NodeId, NodeId, NodeId] {
  const [a, b, c] = fixture.cluster.ids;
  return [must(a, "1"), must(b, "2"), must(c, "3")];
}

function expectHealthy({ cluster }: CorruptibleCluster): void {
  expect(cluster.fatalExits).toEqual([]);
  for (const id of cluster.ids) {
    expect(cluster.replica(id)?.raft.status().probation, `node ${id}`).toBe(false);
  }
}

test("all messages are delivered when each of three nodes starts with a different corrupt message", () => {
  const fixture = new CorruptibleCluster();
  fixture.send(NAMES);
  fixture.stopAll();
  const [a, b, c] = nodesOf(fixture);
  fixture.corruptBody(a, "message-3");
  fixture.corruptBody(b, "message-17");
  fixture.corruptBody(c, "message-30");
  fixture.cluster.startAll();
  fixture.cluster.awaitLeader(10_000);
  expect(fixture.drain()).toEqual(NAMES);
  expectHealthy(fixture);
});

test("two nodes with different corrupt messages deliver everything while the third stays down", () => {
  const fixture = new CorruptibleCluster();
  fixture.send(NAMES);
  fixture.stopAll();
  const [a, b] = nodesOf(fixture);
  fixture.corruptBody(a, "message-3");
  fixture.corruptFraming(a, "message-5");
  fixture.corruptBody(b, "message-17");
  fixture.corruptFraming(b, "message-39");
  fixture.cluster.start(a);
  fixture.cluster.start(b);
  fixture.cluster.awaitLeader(10_000);
  expect(fixture.drain()).toEqual(NAMES);
  expect(fixture.cluster.fatalExits).toEqual([]);
});

test("a running leader repairs corrupt messages on reading them and keeps its leadership", () => {
  const fixture = new CorruptibleCluster({ cacheBytesMax: 0 });
  fixture.send(NAMES);
  fixture.cluster.world.runFor(300);
  const leader = fixture.cluster.awaitLeader(10_000);
  for (const [at, id] of fixture.cluster.ids.entries())
    fixture.corruptBody(id, `message-${3 + at}`);
  fixture.corruptFraming(leader, "message-9");
  expect(fixture.drain()).toEqual(NAMES);
  expectHealthy(fixture);
  expect(fixture.cluster.leader()).toBe(leader);
});

test("corrupt bodies that were compacted out of the WAL are repaired", () => {
  const fixture = new CorruptibleCluster({
    cacheBytesMax: 0,
    checkpointEveryBytes: 16 * 1024,
    walSegmentBytes: 64 * 1024,
    retainedBytesMax: 16 * 1024,
  });
  const kept = fixture.compactOutOfWal(8);
  const [a, b] = nodesOf(fixture);
  fixture.corruptBody(a, must(kept[1], "a name"), /bodies-/);
  fixture.corruptFraming(a, must(kept[2], "a name"), /bodies-/);
  fixture.corruptBody(b, must(kept[5], "a name"), /bodies-/);
  fixture.stopAll();
  fixture.cluster.start(a);
  fixture.cluster.start(b);
  fixture.cluster.awaitLeader(10_000);
  expect(fixture.drain().sort()).toEqual([...kept].sort());
  expect(fixture.cluster.fatalExits).toEqual([]);
});

test("a message that is corrupt on all nodes blocks nothing, is listed as lost and can be discarded", () => {
  const fixture = new CorruptibleCluster();
  fixture.send(NAMES);
  fixture.stopAll();
  for (const id of fixture.cluster.ids) fixture.corruptBody(id, "message-12");
  fixture.cluster.startAll();
  const leader = fixture.cluster.awaitLeader(10_000);
  expect(fixture.drain()).toEqual(NAMES.filter((name) => name !== "message-12"));
  expectHealthy(fixture);
  expect(fixture.depth()).toBe(1);
  const lost = must(fixture.cluster.replica(leader), "a leader").lost.list(10);
  expect(lost).toMatchObject([{ queue: "q-5", messageId: expect.any(String) }]);
  // Discard the message on every node, so that the next leader knows about the discard too.
  for (const id of fixture.cluster.ids)
    fixture.cluster.replica(id)?.discardLost(lost, () => undefined);
  fixture.cluster.replica(leader)?.raft.stepDownFor("shutdown");
  fixture.cluster.world.runFor(60_000);
  expect(fixture.drain()).toEqual([]);
  fixture.cluster.world.runFor(1_000);
  expect(fixture.depth()).toBe(0);
});

test("a lost message that is discarded before any receive reaches it stays discarded after a restart", () => {
  const fixture = new CorruptibleCluster();
  const { cluster } = fixture;
  fixture.send(NAMES);
  fixture.stopAll();
  for (const id of cluster.ids) fixture.corruptBody(id, "message-12");
  cluster.startAll();
  fixture.drain();
  const lost = must(cluster.replica(cluster.awaitLeader(10_000)), "a leader").lost.list(10);
  const restart = (): void => {
    fixture.stopAll();
    cluster.startAll();
    cluster.awaitLeader(10_000);
  };
  restart();
  for (const id of cluster.ids) cluster.replica(id)?.discardLost(lost, () => undefined);
  restart();
  cluster.world.runFor(60_000);
  expect(fixture.drain()).toEqual([]);
  cluster.world.runFor(1_000);
  expect(fixture.depth()).toBe(0);
});

test("every node reports a command that is corrupt on all disks, and restoring one disk image recovers it", () => {
  const fixture = new CorruptibleCluster();
  const { cluster } = fixture;
  fixture.send(NAMES);
  fixture.stopAll();
  const [a] = nodesOf(fixture);
  const image = cluster.image(a);
  for (const id of cluster.ids) fixture.corruptFraming(id, "message-12");
  cluster.startAll();
  cluster.world.runFor(20_000);
  for (const id of cluster.ids) {
    const reason = cluster.process(id)?.engine.unreadyReason();
    expect(reason).toMatch(
      /^log entry \d+ is corrupt on this node and on nodes \d, \d: no node has an intact copy/,
    );
    const lines = cluster.trace.filter((line) => line.includes(` ${id} node.unready`));
    expect(lines.some((line) => line.includes("no node has an intact copy"))).toBe(true);
  }
  cluster.crash(a, "process");
  cluster.disk(a).restore(image);
  cluster.start(a);
  cluster.awaitLeader(120_000);
  expect(fixture.drain()).toEqual(NAMES);
  expectHealthy(fixture);
});

test("a leader with corrupt bodies sends a snapshot, and only the body that is corrupt on every node is lost", () => {
  const fixture = new CorruptibleCluster({
    cacheBytesMax: 0,
    checkpointEveryBytes: 16 * 1024,
    walSegmentBytes: 64 * 1024,
    retainedBytesMax: 16 * 1024,
  });
  const { cluster } = fixture;
  const kept = fixture.compactOutOfWal(8);
  const leader = cluster.awaitLeader(10_000);
  const [behind, third] = cluster.ids.filter((id) => id !== leader);
  const late = must(behind, "a follower");
  for (const id of [leader, must(third, "a follower")])
    fixture.corruptBody(id, must(kept[3], "a name"));
  fixture.corruptBody(leader, must(kept[5], "a name"));
  cluster.crash(late, "process");
  cluster.wipe(late);
  cluster.start(late);
  cluster.world.runUntil(() => cluster.replica(late)?.raft.status().probation === false, 60_000);
  expect(cluster.fatalExits).toEqual([]);
  expect(fixture.drain().sort()).toEqual(kept.filter((name) => name !== kept[3]).sort());
});

test("a corrupt body that a leader replicates is not delivered by the next leader", () => {
  const fixture = new CorruptibleCluster({ cacheBytesMax: 64 * 1024 * 1024 });
  const { cluster } = fixture;
  const [a, b, c] = nodesOf(fixture);
  cluster.crash(c, "process");
  cluster.awaitLeader(10_000);
  fixture.send(NAMES);
  fixture.stopAll();
  fixture.corruptBody(a, "message-12");
  cluster.start(a);
  cluster.start(c);
  expect(cluster.awaitLeader(20_000)).toBe(a);
  cluster.world.runFor(2_000);
  cluster.replica(a)?.raft.stepDownFor("shutdown");
  cluster.world.runUntil(() => cluster.leader() === c, 10_000);
  // The new leader has the corrupt body in its cache. Only the stopped node has the intact message.
  expect(fixture.drain()).toEqual(NAMES.filter((name) => name !== "message-12"));
  cluster.start(b);
  cluster.world.runFor(60_000);
  expect(fixture.drain()).toEqual(["message-12"]);
  expect(cluster.fatalExits).toEqual([]);
});

test("a node that bootstrapped the cluster alone repairs from nodes that joined later", () => {
  const fixture = new CorruptibleCluster({ nodes: 1, namesMembers: true });
  const { cluster } = fixture;
  const founder = must(cluster.ids[0], "1");
  const joined = cluster.addMachine();
  cluster.start(joined);
  cluster.replica(founder)?.raft.changeMembership([{ kind: "add", id: joined }]);
  cluster.world.runFor(20_000);
  fixture.send(NAMES);
  cluster.world.runFor(2_000);
  fixture.stopAll();
  fixture.corruptFraming(founder, "message-12");
  cluster.start(joined);
  cluster.start(founder);
  cluster.awaitLeader(10_000);
  expect(fixture.drain()).toEqual(NAMES);
  expectHealthy(fixture);
});

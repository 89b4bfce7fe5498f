/**
 * Tests that the messages of stored batches survive corruption in the WAL, after compaction and in
 * backups, and what is lost when no replica is intact.
 */
import { expect, test } from "vitest";
import { backupOfAllGroups, restartFromBackup } from "../harness/backups.ts";
import { CorruptibleCluster, SMALL_FILES } from "../harness/corruptible-cluster.ts";

/** A batch record of 16 KiB holds this many of the harness's bodies. */
const PER_RECORD = 54;
const NAMES = Array.from({ length: 2 * PER_RECORD + 5 }, (_, i) => `message-${i}`);

function withBatch(): CorruptibleCluster {
  const fixture = new CorruptibleCluster(SMALL_FILES);
  fixture.sendBatch(NAMES);
  fixture.cluster.world.runFor(300);
  return fixture;
}

function expectDelivered(fixture: CorruptibleCluster, names: readonly string[]): void {
  const { cluster } = fixture;
  expect(fixture.drain(1_000)).toEqual(names);
  expect(cluster.fatalExits).toEqual([]);
  for (const id of cluster.ids) expect(cluster.replica(id)?.raft.status().probation).toBe(false);
}

test.each(["corruptBody", "corruptRows"] as const)(
  "a running leader repairs a batch when it reads it (%s)",
  (corrupt) => {
    const fixture = withBatch();
    fixture[corrupt](fixture.cluster.awaitLeader(10_000), "message-0");
    expectDelivered(fixture, NAMES);
  },
);

test("nothing is lost when each node starts with a different corrupt record of one batch", () => {
  const fixture = withBatch();
  fixture.stopAll();
  for (const [at, id] of fixture.cluster.ids.entries())
    fixture.corruptBody(id, `message-${at * PER_RECORD}`);
  fixture.cluster.startAll();
  expectDelivered(fixture, NAMES);
});

test("a batch record that is corrupt on every node loses its own messages and no others", () => {
  const fixture = withBatch();
  const { cluster } = fixture;
  fixture.stopAll();
  for (const id of cluster.ids) fixture.corruptBody(id, `message-${PER_RECORD + id}`);
  cluster.startAll();
  expectDelivered(fixture, NAMES.toSpliced(PER_RECORD, PER_RECORD));
  expect(cluster.leadingReplica()?.lost.list(1_000)).toHaveLength(PER_RECORD);
});

test("a compacted batch is repaired, and loses only a message that is corrupt on every node", () => {
  const fixture = withBatch();
  fixture.tombstone(fixture.receive(undefined, 100));
  fixture.compact("message-100");
  fixture.corruptBody(fixture.cluster.awaitLeader(10_000), "message-105", /bodies-/);
  for (const id of fixture.cluster.ids) fixture.corruptBody(id, "message-100", /bodies-/);
  expectDelivered(fixture, NAMES.slice(101));
});

test.each(["corruptBody", "corruptRows"] as const)(
  "a batch in the WAL is repaired by peers that have compacted it (%s)",
  (corrupt) => {
    const fixture = withBatch();
    const { cluster } = fixture;
    const node = fixture.aFollower();
    fixture[corrupt](node, `message-${PER_RECORD}`);
    // The node finds the corruption in its own compaction, which its slow disk delays until the peers have finished.
    const { faults } = cluster.disk(node);
    const { readLatencyMs } = faults;
    faults.readLatencyMs = { from: 3_000, to: 3_000 };
    fixture.tombstone(fixture.receive(undefined, 100));
    fixture.compact(
      "message-100",
      cluster.ids.filter((id) => id !== node),
    );
    faults.readLatencyMs = readLatencyMs;
    cluster.world.runFor(5_000);
    // No peer had the entry, so the node asked for single messages.
    const repairs = cluster.trace.filter((line) => line.includes(` ${node} storage.repaired`));
    expect(repairs[0]).toContain('"missing":1');
    for (const id of cluster.ids)
      if (id !== node) fixture.corruptBody(id, "message-100", /bodies-/);
    fixture.makeLeader(node);
    expectDelivered(fixture, NAMES.slice(100));
  },
);

test.each([false, true])(
  "a backup from a node with a corrupt batch restores every message (compacted: %s)",
  (isCompacted) => {
    const fixture = withBatch();
    const { cluster } = fixture;
    fixture.tombstone(fixture.receive(undefined, 100));
    cluster.world.runUntil(() => cluster.activeGroups.length > cluster.ids.length, 30_000);
    if (isCompacted) fixture.compact("message-100");
    const leader = cluster.awaitLeader(10_000);
    fixture.corruptBody(leader, "message-105");
    const backup = backupOfAllGroups(cluster, leader);
    for (const id of cluster.ids) restartFromBackup(cluster, id, backup);
    cluster.world.runFor(3_000);
    expectDelivered(fixture, NAMES.slice(100));
  },
);

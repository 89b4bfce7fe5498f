/**
 * Scenarios in which replication or repair from a peer could spread a corrupt or wrong message body, or in which
 * a missing repair could lose one. Each scenario creates its own cluster and corrupts specific bodies.
 */
import { must } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import { CorruptibleCluster, SMALL_FILES } from "../../test/harness/corruptible-cluster.ts";
import { SingleNode } from "../../test/harness/file-corruption.ts";
import { followersOf, NO_VIOLATIONS, violationOf } from "./operations.ts";

const NAMES = Array.from({ length: 20 }, (_, i) => `message-${i}`);
const PROMISE = "only messages that were sent are delivered";

/** A leader with a corrupt body replicates that entry to an empty follower, which then becomes leader. */
export function corruptEntryReplicated(): readonly Violation[] {
  const fixture = new CorruptibleCluster({ cacheBytesMax: 64 * 1024 * 1024 });
  const { cluster } = fixture;
  const [corrupt, intact, late] = cluster.ids;
  const next = must(late, "a third node");
  cluster.crash(next, "process");
  cluster.awaitLeader(10_000);
  fixture.send(NAMES);
  fixture.stopAll();
  const first = must(corrupt, "a first node");
  fixture.corruptBody(first, "message-12");
  cluster.start(first);
  cluster.start(next);
  cluster.awaitLeader(20_000);
  cluster.world.runFor(2_000);
  cluster.replica(first)?.raft.stepDownFor("shutdown");
  cluster.world.runUntil(() => cluster.leader() === next, 10_000);
  const names = fixture.drain();
  cluster.start(must(intact, "a second node"));
  const unexpected = names.filter((name) => !NAMES.includes(name));
  if (unexpected.length === 0 && !names.includes("message-12")) return NO_VIOLATIONS;
  return violationOf(PROMISE, `node ${next} delivered a corrupt message: ${unexpected.join(", ")}`);
}

/** The leader reads part of a batch record that is corrupt on its disk. The extracted part has a new checksum. */
export function corruptBatchRead(): readonly Violation[] {
  const fixture = new CorruptibleCluster({ cacheBytesMax: 0 });
  fixture.sendBatch(NAMES);
  fixture.cluster.world.runFor(300);
  fixture.corruptBody(fixture.cluster.awaitLeader(10_000), "message-12");
  const names = fixture.drain();
  if (names.join() === NAMES.join()) return NO_VIOLATIONS;
  return violationOf(PROMISE, `sent ${NAMES.join(", ")}, but delivered ${names.join(", ")}`);
}

/**
 * Timed so that the peer opens its file (two disk requests) before the second repair request and reads it afterwards.
 */
const SLOW_READ_MS = 400;
const LEASE_MS = 500;

/**
 * A node asks a peer for an intact copy of one message body and restarts before the response arrives. It then asks for
 * the body of a second message, and must not mistake the late response for that body.
 */
export function lateRepairResponse(on: SimCluster): readonly Violation[] {
  const fixture = new CorruptibleCluster({
    seed: on.random.nextU32(),
    cacheBytesMax: 0,
    checkpointEveryBytes: 16 * 1024,
    walSegmentBytes: 64 * 1024,
    retainedBytesMax: 16 * 1024,
  });
  const { cluster } = fixture;
  const { world } = cluster;
  const kept = fixture.compactOutOfWal(8);
  const [before, after] = [must(kept[1], "a name"), must(kept[5], "a name")];
  const requester = cluster.awaitLeader(10_000);
  const [peer, other] = followersOf(cluster, requester);
  if (peer === undefined || other === undefined) return NO_VIOLATIONS;
  for (const name of [before, after]) fixture.corruptBody(other, name, /bodies-/);
  fixture.corruptBody(requester, before, /bodies-/);
  const { faults } = cluster.disk(peer);
  const { readLatencyMs } = faults;
  faults.readLatencyMs = { from: SLOW_READ_MS, to: SLOW_READ_MS };
  fixture.beginReceive(requester, LEASE_MS);
  world.runFor(300);
  cluster.crash(requester, "process");
  // Flipping the same bit again restores the first message.
  fixture.corruptBody(requester, before, /bodies-/);
  fixture.corruptBody(requester, after, /bodies-/);
  cluster.start(requester);
  const leads = (): boolean => {
    const leader = cluster.leader();
    if (leader !== undefined) cluster.replica(leader)?.raft.transferLeadership(requester);
    return leader === requester;
  };
  if (!world.runUntil(leads, 5_000)) return NO_VIOLATIONS;
  world.runFor(LEASE_MS);
  fixture.beginReceive(requester, LEASE_MS);
  world.runFor(2_000);
  faults.readLatencyMs = readLatencyMs;
  world.runFor(60_000);
  const names = fixture.drain().sort();
  if (names.join() === [...kept].sort().join()) return NO_VIOLATIONS;
  return violationOf(PROMISE, `sent ${kept.join(", ")}, but delivered ${names.join(", ")}`);
}

/** An old body that no client reads becomes corrupt on each node in turn, with time for a scrub in between. */
export function unreadCorruption(): readonly Violation[] {
  const scrub = { delayMs: 0, intervalMs: 1_000 };
  const fixture = new CorruptibleCluster({ scrub, ...SMALL_FILES });
  const name = must(fixture.sendCoveredBacklog()[0], "a name");
  for (const id of fixture.cluster.ids) {
    fixture.corruptBody(id, name);
    fixture.cluster.world.runFor(2 * scrub.intervalMs);
  }
  if (fixture.drain(1_000).includes(name)) return NO_VIOLATIONS;
  return violationOf("a corrupt body that no client reads is repaired", `${name} was lost`);
}

/** The checkpoint and the WAL headers of a single node become corrupt, and the node loses power after a scrub. */
export function corruptRestartFiles(): readonly Violation[] {
  const node = new SingleNode();
  node.corruptFiles(/pages-|seg$/, 9);
  node.cluster.world.runFor(5_000);
  if (node.namesAfterCrash().join() === node.names.join()) return NO_VIOLATIONS;
  return violationOf("a node repairs the files that a restart needs", "messages were lost");
}

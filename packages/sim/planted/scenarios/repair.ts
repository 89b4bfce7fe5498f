/** Scenarios in which corrupt messages travel between nodes. Each creates its own cluster with targeted corruption. */
import { must } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { HurtCluster } from "../../test/harness/corruptible-cluster.ts";
import { broken, followersOf, NOTHING_SEEN } from "./operations.ts";

const NAMES = Array.from({ length: 20 }, (_, i) => `message-${i}`);
const PROMISE = "only messages that were sent are delivered";

/** A leader with a corrupt body replicates that entry to an empty follower, which then becomes leader. */
export function damagedOnItsWay(): readonly Violation[] {
  const hurt = new HurtCluster({ cacheBytesMax: 64 * 1024 * 1024 });
  const { cluster } = hurt;
  const [corrupt, intact, late] = cluster.ids;
  const next = must(late, "a third node");
  cluster.crash(next, "process");
  cluster.awaitLeader(10_000);
  hurt.send(NAMES);
  hurt.stopAll();
  const first = must(corrupt, "a first node");
  hurt.hurt(first, "message-12");
  cluster.start(first);
  cluster.start(next);
  cluster.awaitLeader(20_000);
  cluster.world.runFor(2_000);
  cluster.replica(first)?.raft.stepDownFor("shutdown");
  cluster.world.runUntil(() => cluster.leader() === next, 10_000);
  const names = hurt.drain();
  cluster.start(must(intact, "a second node"));
  const unexpected = names.filter((name) => !NAMES.includes(name));
  if (unexpected.length === 0 && !names.includes("message-12")) return NOTHING_SEEN;
  return broken(PROMISE, `node ${next} delivered a corrupt message: ${unexpected.join(", ")}`);
}

/**
 * Timed so that the peer opens its file (two disk requests) before the second repair request and reads it afterwards.
 */
const SLOW_READ_MS = 400;
const LEASE_MS = 500;

/**
 * A node requests the repair of one message and restarts before the response arrives. It then requests another message,
 * and must not accept the late response for it.
 */
export function lateAnswer(): readonly Violation[] {
  const hurt = new HurtCluster({
    cacheBytesMax: 0,
    checkpointEveryBytes: 16 * 1024,
    walSegmentBytes: 64 * 1024,
    retainedBytesMax: 16 * 1024,
  });
  const { cluster } = hurt;
  const { world } = cluster;
  const kept = hurt.outlive(8);
  const [before, after] = [must(kept[1], "a name"), must(kept[5], "a name")];
  const requester = cluster.awaitLeader(10_000);
  const [peer, other] = followersOf(cluster, requester);
  if (peer === undefined || other === undefined) return NOTHING_SEEN;
  for (const name of [before, after]) hurt.hurt(other, name, /bodies-/);
  hurt.hurt(requester, before, /bodies-/);
  const { faults } = cluster.disk(peer);
  const { readLatencyMs } = faults;
  faults.readLatencyMs = { from: SLOW_READ_MS, to: SLOW_READ_MS };
  hurt.beginReceive(requester, LEASE_MS);
  world.runFor(300);
  cluster.crash(requester, "process");
  // Flipping the same bit again restores the first message.
  hurt.hurt(requester, before, /bodies-/);
  hurt.hurt(requester, after, /bodies-/);
  cluster.start(requester);
  const leads = (): boolean => {
    const leader = cluster.leader();
    if (leader !== undefined) cluster.replica(leader)?.raft.transferLeadership(requester);
    return leader === requester;
  };
  if (!world.runUntil(leads, 5_000)) return NOTHING_SEEN;
  world.runFor(LEASE_MS);
  hurt.beginReceive(requester, LEASE_MS);
  world.runFor(2_000);
  faults.readLatencyMs = readLatencyMs;
  world.runFor(60_000);
  const names = hurt.drain().sort();
  if (names.join() === [...kept].sort().join()) return NOTHING_SEEN;
  return broken(PROMISE, `sent ${kept.join(", ")}, but delivered ${names.join(", ")}`);
}

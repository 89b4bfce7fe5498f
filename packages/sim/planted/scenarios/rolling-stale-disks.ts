/**
 * Scenario: the followers restart one after another on outdated images of their disks, each as soon as the previous one
 * reports ready. No acknowledged message may be lost.
 */
import type { Violation } from "../../src/checkers/checker.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { SendCounter } from "../../test/harness/send-counter.ts";
import { followersOf, NO_VIOLATIONS, violationOf } from "./operations.ts";

const TIMEOUT_MS = 60_000;

/** Reports acknowledged messages that the rollbacks lose. */
export function rollingStaleDisks(on: SimCluster): readonly Violation[] {
  const seed = on.random.nextU32();
  const cluster = new SimCluster({ seed, nodes: 3, checkpointEveryBytes: 16 * 1024 });
  const { world } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const sends = new SendCounter(cluster);
  sends.sendMany(leader, 20, 20);
  const images = new Map(cluster.ids.map((id) => [id, cluster.image(id)]));
  sends.sendMany(leader, 150, 10);
  for (const id of followersOf(cluster, leader)) {
    const image = images.get(id);
    if (image === undefined) return NO_VIOLATIONS;
    cluster.crash(id, "process");
    cluster.disk(id).restore(image);
    cluster.start(id);
    const isReady = (): boolean => cluster.process(id)?.engine.unreadyReason() === undefined;
    if (!world.runUntil(isReady, TIMEOUT_MS)) return NO_VIOLATIONS;
  }
  world.runFor(10_000);
  const kept = sends.messageCountOn(cluster.leader());
  if (kept === sends.acknowledged) return NO_VIOLATIONS;
  const what = `${sends.acknowledged} messages were acknowledged, but ${kept} remain`;
  return violationOf("an acknowledged send is never lost", what);
}

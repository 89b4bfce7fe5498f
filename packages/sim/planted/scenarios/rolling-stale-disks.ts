/** Scenario: each follower in sequence restarts on a stale disk image, as soon as the previous one reports ready. */
import type { Violation } from "../../src/checkers/checker.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { Stored } from "../../test/harness/send-counter.ts";
import { broken, followersOf, NOTHING_SEEN } from "./operations.ts";

const PATIENCE_MS = 60_000;

/** Reports acknowledged messages that the rollbacks lose. */
export function oldCopiesInTurn(on: SimCluster): readonly Violation[] {
  const seed = on.random.nextU32();
  const cluster = new SimCluster({ seed, nodes: 3, checkpointEveryBytes: 16 * 1024 });
  const { world } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const stored = new Stored(cluster);
  stored.sendMany(leader, 20, 20);
  const images = new Map(cluster.ids.map((id) => [id, cluster.image(id)]));
  stored.sendMany(leader, 150, 10);
  for (const id of followersOf(cluster, leader)) {
    const image = images.get(id);
    if (image === undefined) return NOTHING_SEEN;
    cluster.crash(id, "process");
    cluster.disk(id).restore(image);
    cluster.start(id);
    const isReady = (): boolean => cluster.process(id)?.engine.unreadyReason() === undefined;
    if (!world.runUntil(isReady, PATIENCE_MS)) return NOTHING_SEEN;
  }
  world.runFor(10_000);
  const kept = stored.keptBy(cluster.leader());
  if (kept === stored.acknowledged) return NOTHING_SEEN;
  const what = `${stored.acknowledged} messages were acknowledged, but ${kept} remain`;
  return broken("an acknowledged send is never lost", what);
}

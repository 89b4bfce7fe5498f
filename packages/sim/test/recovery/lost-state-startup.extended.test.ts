/**
 * Tests that a node durably records a loss of state before it discards anything, so that a power loss at any point of
 * its startup is safe.
 */
import { assert, must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SimCluster } from "../../src/cluster/cluster.ts";
import type { DiskImage, SimulatedDisk } from "../../src/disk/disk.ts";
import { SendCounter } from "../harness/send-counter.ts";

/** More than the number of effects (disk and network requests) in the startup of a node with a corrupt disk. */
const EFFECTS_MAX = 400;

interface CorruptNode {
  readonly cluster: SimCluster;
  readonly id: NodeId;
  readonly image: DiskImage;
  /** The last index that was durable before the corruption. */
  readonly durable: number;
}

/** Prepares a stopped follower with a log, a checkpoint and a corrupt disk. Its peers are down and cannot help it. */
function corruptFollower(corrupt: (disk: SimulatedDisk) => void): CorruptNode {
  const cluster = new SimCluster({ seed: 31, nodes: 3, checkpointEveryBytes: 4 * 1024 });
  const { world } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const id = must(
    cluster.ids.find((each) => each !== leader),
    "a follower",
  );
  new SendCounter(cluster).sendMany(leader, 60, 20);
  world.runFor(500);
  const durable = must(cluster.replica(id), "its replica").raft.status().durable;
  for (const each of cluster.ids) cluster.crash(each, "process");
  const disk = cluster.disk(id);
  assert(
    disk.files().some(({ path }) => path.endsWith("/manifest")),
    "the follower must have a checkpoint",
  );
  corrupt(disk);
  return { cluster, id, image: disk.image(), durable };
}

/**
 * Starts the node, cuts its power before `effect`, restarts it and returns its state. Returns undefined if the startup
 * has fewer effects.
 */
function startTwice(
  { cluster, id, image, durable }: CorruptNode,
  effect: number,
): string | undefined {
  const { world } = cluster;
  cluster.disk(id).restore(image);
  cluster.start(id);
  cluster.crashAtEffect(id, effect, "power");
  world.runUntil(() => !cluster.isUp(id), 300);
  const wasReached = !cluster.isUp(id);
  if (wasReached) {
    cluster.start(id);
    world.runFor(300);
  }
  const status = cluster.replica(id)?.raft.status();
  const phase = cluster.process(id)?.engine.phase;
  cluster.crash(id, "process");
  if (!wasReached) return undefined;
  // A node without any state first queries its peers, which know that it had state.
  if (status === undefined) return phase ?? "ended";
  if (status.probation) return "probation";
  return status.lastIndex >= durable ? "intact" : `trusts a log of ${status.lastIndex} entries`;
}

function corruptManifest(disk: SimulatedDisk): void {
  for (const { path } of disk.files()) {
    if (path.endsWith("/manifest")) disk.overwrite(path, 16, new Uint8Array(64));
  }
}

/** Flips a bit in the middle of the WAL. */
function corruptWal(disk: SimulatedDisk): void {
  const segment = must(
    disk.files().find(({ path }) => path.endsWith(".seg")),
    "a WAL segment",
  );
  disk.flipBit(segment.path, 4_096 + 20, 3);
}

test.each([
  ["a corrupt checkpoint", corruptManifest],
  ["a corrupt WAL", corruptWal],
  ["a lost WAL", (disk: SimulatedDisk): void => disk.wipe("wal")],
  ["a lost checkpoint", (disk: SimulatedDisk): void => disk.wipe("groups")],
])(
  "after %s a node is intact or in probation, wherever a power loss interrupts its startup",
  (_, corrupt) => {
    const node = corruptFollower(corrupt);
    const found = new Map<string, number>();
    let effect = 1;
    for (; effect <= EFFECTS_MAX; effect++) {
      const state = startTwice(node, effect);
      if (state === undefined) break;
      if (!found.has(state)) found.set(state, effect);
    }
    expect(effect, "the startup has a finite number of effects").toBeLessThan(EFFECTS_MAX);
    const wrong = [...found.keys()].filter((state) => state !== "probation" && state !== "intact");
    expect(wrong).toEqual([]);
  },
);

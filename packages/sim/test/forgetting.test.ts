/** That a node forgot is on its disk before anything is cut away, so the power may go at any point of its start. */
import { assert, must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SimCluster } from "../src/cluster/cluster.ts";
import type { DiskImage, SimulatedDisk } from "../src/disk/disk.ts";
import { Stored } from "./stored.ts";

/** More effects than the start of a damaged node has. */
const EFFECTS_MAX = 400;

interface Patient {
  readonly cluster: SimCluster;
  readonly id: NodeId;
  readonly image: DiskImage;
  /** The last entry that was on its disk. */
  readonly durable: number;
}

/** A follower with a log and a checkpoint, down, hurt, and cut off: what it becomes is its own doing. */
function hurtFollower(hurt: (disk: SimulatedDisk) => void): Patient {
  const cluster = new SimCluster({ seed: 31, nodes: 3, checkpointEveryBytes: 4 * 1024 });
  const { world } = cluster;
  cluster.startAll();
  const leader = cluster.awaitLeader(30_000);
  const id = must(
    cluster.ids.find((each) => each !== leader),
    "a follower",
  );
  new Stored(cluster).sendMany(leader, 60, 20);
  world.runFor(500);
  const durable = must(cluster.replica(id), "its replica").raft.status().durable;
  for (const each of cluster.ids) cluster.crash(each, "process");
  const disk = cluster.disk(id);
  assert(
    disk.files().some(({ path }) => path.endsWith("/manifest")),
    "it has a checkpoint",
  );
  hurt(disk);
  return { cluster, id, image: disk.image(), durable };
}

/** Starts the node, takes its power before the effect, starts it again. Undefined: its start had fewer effects. */
function startTwice({ cluster, id, image, durable }: Patient, effect: number): string | undefined {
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
  // One that has nothing at all asks the others first, and they know better.
  if (status === undefined) return phase ?? "ended";
  if (status.probation) return "probation";
  return status.lastIndex >= durable ? "whole" : `believes in ${status.lastIndex} entries`;
}

function damageManifest(disk: SimulatedDisk): void {
  for (const { path } of disk.files()) {
    if (path.endsWith("/manifest")) disk.overwrite(path, 16, new Uint8Array(64));
  }
}

/** A bit in the middle of what the log holds. */
function damageLog(disk: SimulatedDisk): void {
  const segment = must(
    disk.files().find(({ path }) => path.endsWith(".seg")),
    "a segment of the log",
  );
  disk.flipBit(segment.path, 4_096 + 20, 3);
}

test.each([
  ["a damaged checkpoint", damageManifest],
  ["a damaged log", damageLog],
  ["a lost log", (disk: SimulatedDisk): void => disk.wipe("wal")],
  ["a lost checkpoint", (disk: SimulatedDisk): void => disk.wipe("groups")],
])("after %s a node is whole or in probation, whenever its start was cut short", (_, hurt) => {
  const patient = hurtFollower(hurt);
  const found = new Map<string, number>();
  let effect = 1;
  for (; effect <= EFFECTS_MAX; effect++) {
    const became = startTwice(patient, effect);
    if (became === undefined) break;
    if (!found.has(became)) found.set(became, effect);
  }
  expect(effect, "the start has a last effect").toBeLessThan(EFFECTS_MAX);
  const wrong = [...found.keys()].filter((became) => became !== "probation" && became !== "whole");
  expect(wrong).toEqual([]);
});

/** Restores a backup onto the disk of a simulated node, with the code that `kqueuey restore` uses. */
import { assert, monotonic, must, type NodeId } from "@kqueuey/base";
import { DirectoryRestorer } from "@kqueuey/replica";
import { crc32, digest16 } from "../digests.ts";
import type { Backup } from "./backup.ts";
import { NodeClocks, TRUE_CLOCK } from "./clocks.ts";
import { GROUP, type SimCluster } from "./cluster.ts";

const TIMEOUT_MS = 60_000;
const TICK_MS = 10;

/** Restores the backup on a stopped node, which advances virtual time. Returns "done" or the error message. */
export function restore(cluster: SimCluster, nodeId: NodeId, backup: Backup): string {
  const { world } = cluster;
  const restorer = createRestorer(cluster, nodeId, backup);
  const chunks = restorer.groups.flatMap((group) => {
    const snapshot = group === GROUP ? backup : backup.dataGroups?.snapshots.get(group);
    return must(snapshot, "a snapshot").chunks.map((bytes, number) => ({ group, number, bytes }));
  });
  let result = "";
  const finish = (): void =>
    restorer.finish((failed) => {
      result = failed?.message ?? "done";
    });
  restorer.begin((failure) => {
    if (failure !== undefined) {
      result = failure.message;
      return;
    }
    let left = chunks.length;
    for (const { group, number, bytes } of chunks) {
      const done: Parameters<DirectoryRestorer["accept"]>[2] = (taken) => {
        assert(taken.ok && taken.value.accepted, "the chunk must be accepted");
        left -= 1;
        if (left === 0) world.schedule(0, finish);
      };
      restorer.accept(number, bytes, done, group);
    }
  });
  const tick = (): void => {
    if (result !== "") return;
    restorer.tick(monotonic(world.nowMs));
    world.schedule(TICK_MS, tick);
  };
  tick();
  world.runUntil(() => result !== "", TIMEOUT_MS);
  cluster.disk(nodeId).crash("process");
  return result;
}

function createRestorer(cluster: SimCluster, nodeId: NodeId, backup: Backup): DirectoryRestorer {
  const { dataGroups } = backup;
  const snapshots = [...(dataGroups?.snapshots ?? [])];
  const manifests = new Map(snapshots.map(([group, { manifest }]) => [group, manifest]));
  return new DirectoryRestorer(
    {
      clusterId: new Uint8Array(16).fill(7),
      nodeId,
      members: cluster.ids,
      manifest: backup.manifest,
      madeAtMs: new NodeClocks(TRUE_CLOCK).wall(backup.madeAtMs),
      ...(dataGroups !== undefined && { dataGroups: { manifests, replicas: dataGroups.replicas } }),
    },
    { disk: cluster.disk(nodeId).start(), crc32, digest: digest16, random: cluster.random.fork() },
  );
}

/** Backs up in-memory clusters with data groups, and restores the backups as new in-memory clusters. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { nodeId, wallTime } from "@kqueuey/base";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import { openLiveBackup } from "../live-backup.ts";
import { restoreOnto } from "../restore.ts";

const STEP_MS = 10;

/** Advances the cluster's time until `work` has settled. */
export async function settle<T>(cluster: MemoryCluster, work: Promise<T>): Promise<T> {
  const progress = { isSettled: false };
  const settled = (): void => {
    progress.isSettled = true;
  };
  work.then(settled, settled);
  for (await nextTurn(); !progress.isSettled; await nextTurn()) cluster.advance(STEP_MS);
  return work;
}

/** Returns the backup file that a node serves. */
export function backUp(cluster: MemoryCluster, node: MemoryNode = cluster.node): Promise<Buffer> {
  const download = async (): Promise<Buffer> => {
    const nowMs = () => wallTime(cluster.nowMs());
    const backup = await openLiveBackup(node.engine, { withKeys: true, nowMs });
    const file = await buffer(backup.stream()).finally(() => backup.release());
    if (file.length !== backup.length)
      throw new Error("the backup has another length than announced");
    return file;
  };
  return settle(cluster, download());
}

/** Restores a backup file on every node of a new cluster, and starts that cluster at the wall-clock time `startMs`. */
export async function restoreCluster(
  file: Buffer,
  { nodes, startMs }: { readonly nodes: number; readonly startMs: number },
): Promise<MemoryCluster> {
  const members = Array.from({ length: nodes }, (_, at) => nodeId(at + 1));
  const targets = members.map((id) => ({
    disk: new MemoryDisk(),
    clusterId: new Uint8Array(16),
    nodeId: id,
    members,
  }));
  const disks = targets.map(({ disk }) => disk);
  const running = setInterval(() => {
    for (const disk of disks) disk.run();
  });
  try {
    await Promise.all(
      targets.map((target) => restoreOnto(target, Readable.from([file]), () => undefined)),
    );
  } finally {
    clearInterval(running);
  }
  return new MemoryCluster({ nodes, groups: true, disks, startMs });
}

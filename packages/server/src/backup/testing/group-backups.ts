/** Backs up in-memory clusters, and restores the backups as new in-memory clusters. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { nodeId, Prng } from "@kqueuey/base";
import { DirectoryVerifier, type Salvage, type VerifyResult } from "@kqueuey/replica";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { nodeCrc32 } from "../../host/crc32.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { type MemoryNode, sha256 } from "../../testing/memory-node.ts";
import { salvageBackup } from "../directory-check.ts";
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
    const backup = await openLiveBackup(node.engine);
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
  const restores = targets.map((target) =>
    restoreOnto(target, Readable.from([file]), () => undefined),
  );
  await runDisks(disks, Promise.all(restores));
  return new MemoryCluster({ nodes, disks, startMs });
}

/** Crashes a node and reads its disk. */
export async function salvageOf(cluster: MemoryCluster, node: MemoryNode): Promise<Salvage> {
  cluster.crash(node);
  const ports = { disk: node.disk, crc32: nodeCrc32, digest: sha256, random: new Prng(1) };
  const verified = new Promise<VerifyResult>((resolve) =>
    new DirectoryVerifier(ports, () => undefined, resolve).begin(),
  );
  const result = await runDisks([node.disk], verified);
  if (result.kind !== "read") throw new Error("the directory cannot be read");
  return result.salvage;
}

/** Returns the backup file that `kqueuey recover` writes. */
export function salvagedFile(salvage: Salvage, ...nodes: readonly MemoryNode[]): Promise<Buffer> {
  return runDisks(
    nodes.map(({ disk }) => disk),
    buffer(salvageBackup(salvage)),
  );
}

async function runDisks<T>(disks: readonly MemoryDisk[], work: Promise<T>): Promise<T> {
  const running = setInterval(() => {
    for (const disk of disks) disk.run();
  });
  return await work.finally(() => clearInterval(running));
}

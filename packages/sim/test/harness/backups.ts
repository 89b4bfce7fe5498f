/** Takes backups of a simulated cluster and restores them onto simulated disks. */
import { assert, monotonic, must, type NodeId } from "@kqueuey/base";
import { DirectoryRestorer } from "@kqueuey/replica";
import type { SnapshotSender, StoreResult } from "@kqueuey/storage";
import { NodeClocks, TRUE_CLOCK } from "../../src/cluster/clocks.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { crc32, digest16 } from "../../src/digests.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";

const TIMEOUT_MS = 60_000;

/** A backup in memory. */
export interface Backup {
  readonly manifest: Uint8Array;
  readonly chunks: readonly Uint8Array[];
  /** In virtual time. */
  readonly madeAtMs: number;
}

/** Runs `request` in the engine's next loop iteration and waits for its result. */
function runInEngine<T>(
  cluster: SimCluster,
  node: NodeId,
  request: (done: (result: T) => void) => void,
): T {
  let result: T | undefined;
  must(cluster.process(node), "a running node").engine.schedule(() => {
    request((given) => {
      result = given;
    });
  });
  assert(
    cluster.world.runUntil(() => result !== undefined, TIMEOUT_MS),
    "the request did not complete in time",
  );
  return must(result, "a result");
}

/** Takes a backup from a running node. */
export function backupOf(cluster: SimCluster, node: NodeId): Backup {
  const replica = must(cluster.replica(node), "a running node");
  const made = runInEngine<StoreResult<SnapshotSender>>(cluster, node, (done) =>
    replica.snapshot(done),
  );
  assert(made.ok, "creating the snapshot must succeed");
  const { manifest, chunkCount } = made.value;
  const chunks = Array.from({ length: chunkCount }, (_, number) => {
    const read = runInEngine<StoreResult<Uint8Array>>(cluster, node, (done) =>
      made.value.readChunk(number, done),
    );
    assert(read.ok, "reading a chunk must succeed");
    return read.value.slice();
  });
  return { manifest: manifest.slice(), chunks, madeAtMs: cluster.world.nowMs };
}

/** Restores the backup on a stopped node. Returns "done" or the error message. */
export function restore(cluster: SimCluster, nodeId: NodeId, backup: Backup): string {
  const disk = cluster.disk(nodeId);
  const restoration = new DirectoryRestorer(
    {
      clusterId: new Uint8Array(16).fill(7),
      nodeId,
      members: cluster.ids,
      manifest: backup.manifest,
      madeAtMs: new NodeClocks(TRUE_CLOCK).wall(backup.madeAtMs),
    },
    { disk: disk.start(), crc32, digest: digest16, random: cluster.random.fork() },
  );
  let result = "";
  restoration.begin((failure) => {
    if (failure !== undefined) {
      result = failure.message;
      return;
    }
    let left = backup.chunks.length;
    backup.chunks.forEach((bytes, number) => {
      restoration.accept(number, bytes, (taken) => {
        assert(taken.ok && taken.value.accepted, "the chunk must be accepted");
        left -= 1;
        if (left > 0) return;
        cluster.world.schedule(0, () =>
          restoration.finish((failed) => {
            result = failed?.message ?? "done";
          }),
        );
      });
    });
  });
  const tick = (): void => {
    if (result !== "") return;
    restoration.tick(monotonic(cluster.world.nowMs));
    cluster.world.schedule(10, tick);
  };
  tick();
  cluster.world.runUntil(() => result !== "", TIMEOUT_MS);
  disk.crash("process");
  return result;
}

/** Replaces the data of a node with a backup, and starts the node again. */
export function restartFromBackup(cluster: SimCluster, node: NodeId, backup: Backup): void {
  cluster.crash(node, "process");
  cluster.wipe(node);
  assert(restore(cluster, node, backup) === "done", "the restore must succeed");
  cluster.start(node);
}

/** Starts a new three-node cluster from a backup, at the virtual time `atMs`. */
export function clusterFromBackup(backup: Backup, atMs: number): ScriptedCluster {
  const cluster = new SimCluster({ seed: 9, nodes: 3 });
  cluster.world.runFor(atMs);
  for (const id of cluster.ids) {
    assert(restore(cluster, id, backup) === "done", "the restore must succeed");
  }
  return ScriptedCluster.at(cluster);
}

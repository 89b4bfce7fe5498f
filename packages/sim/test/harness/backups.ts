/** Takes backups of a simulated cluster and restores them onto simulated disks. */
import { assert, must, type NodeId } from "@kqueuey/base";
import type { SnapshotSender, StoreResult } from "@kqueuey/storage";
import type { Backup } from "../../src/cluster/backup.ts";
import { GROUP, SimCluster } from "../../src/cluster/cluster.ts";
import { restore } from "../../src/cluster/restore-node.ts";
import { readSnapshots } from "../../src/nemesis/backups.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";

const TIMEOUT_MS = 60_000;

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

/** Takes a backup of a cluster that has data groups. */
export function backupOfAllGroups(cluster: SimCluster, node: NodeId): Backup {
  const { engine } = must(cluster.process(node), "a running node");
  return runInEngine<Backup>(cluster, node, (done) => {
    const end = engine.backups.take((taken) => {
      assert(taken.kind === "taken", "taking the backup must succeed");
      readSnapshots(
        engine,
        taken,
        () => false,
        (read) => {
          end();
          const snapshots = must(read, "readable snapshots");
          const metadata = must(snapshots.get(GROUP), "the snapshot of group 0");
          snapshots.delete(GROUP);
          const dataGroups = { snapshots, replicas: taken.replicas };
          done({ madeAtMs: cluster.world.nowMs, dataGroups, ...metadata });
        },
      );
    });
  });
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

/** Streams backups of an in-memory test cluster, in the format that real nodes serve over HTTP. */
import { must, wallTime } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { SnapshotSender, StoreDone } from "@kqueuey/storage";
import type { MemoryCluster } from "../../testing/memory-cluster.ts";
import { encodeBackupHead, encodeChunkLength } from "../backup-file.ts";

/** Longer than a checkpoint takes. */
const CHECKPOINT_MS = 5_000;

/** Streams a backup of the cluster's current state, as taken by a node whose clock shows `madeAtMs`. */
export async function* backupStreamOf(
  cluster: MemoryCluster,
  madeAtMs: number,
): AsyncGenerator<Uint8Array, void> {
  const replica = must(cluster.node.engine.replica(METADATA_GROUP), "the node is running");
  const snapshot = taken<SnapshotSender>(cluster, (done) => replica.snapshot(done));
  yield encodeBackupHead(snapshot.manifest, wallTime(madeAtMs));
  for (let number = 0; number < snapshot.chunkCount; number++) {
    const chunk = taken<Uint8Array>(cluster, (done) => snapshot.readChunk(number, done));
    yield encodeChunkLength(chunk.length);
    yield chunk;
  }
  snapshot.release();
}

function taken<T>(cluster: MemoryCluster, request: (done: StoreDone<T>) => void): T {
  let taken: T | undefined;
  cluster.node.engine.schedule(() =>
    request((result) => {
      if (result.ok) taken = result.value;
    }),
  );
  cluster.advance(CHECKPOINT_MS);
  return must(taken, "the node responded");
}

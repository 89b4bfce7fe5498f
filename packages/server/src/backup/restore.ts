/** Restores a backup into the data directory of one node of a new cluster. */
import { createHash } from "node:crypto";
import { groupId, nodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { DirectoryRestorer, encodeGeneration, generationPath } from "@kqueuey/replica";
import { type StoreFailure, writeWholeFile } from "@kqueuey/storage";
import { clusterIdBytes } from "../config/cluster-id.ts";
import type { ServerConfig } from "../config/spec.ts";
import { nodeClock } from "../host/clock.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { lockDirectory } from "../host/directory-lock.ts";
import { NodeDisk } from "../host/disk.ts";
import { nodeRandom } from "../host/random.ts";
import { StagedDirectory } from "../host/staged-directory.ts";
import { markRestored } from "../members/after-restore.ts";
import { type BackupHead, BackupReader } from "./backup-file.ts";
import { KeyFrameCollector } from "./dedup-frames.ts";

const TICK_MS = 5;

type RestoreConfig = Pick<ServerConfig, "clusterId" | "nodeId" | "peers" | "storageDirectory">;

/**
 * Restores a backup. `progress` receives the number of bytes restored so far. On failure it throws a KQueueyError and
 * leaves the directory empty.
 */
export async function restoreBackup(
  source: AsyncIterable<Uint8Array>,
  config: RestoreConfig,
  progress: (bytes: number, head: BackupHead) => void,
): Promise<BackupHead> {
  const { storageDirectory } = config;
  // Without the lock, a concurrent restore would mistake the files of this restore for an interrupted attempt and
  // delete them.
  const unlock = await lockDirectory(storageDirectory);
  try {
    const why = "the restore target must be an empty directory";
    const staged = new StagedDirectory(storageDirectory, why);
    try {
      const head = await fill(source, { ...config, storageDirectory: staged.path }, progress);
      staged.finish();
      return head;
    } catch (error) {
      staged.abandon();
      throw error;
    }
  } finally {
    await unlock();
  }
}

async function fill(
  source: AsyncIterable<Uint8Array>,
  config: RestoreConfig,
  progress: (bytes: number, head: BackupHead) => void,
): Promise<BackupHead> {
  const { storageDirectory, peers } = config;
  const reader = new BackupReader(source);
  const head = await reader.head();
  const disk = new NodeDisk(storageDirectory);
  const restoration = new DirectoryRestorer(
    {
      clusterId: clusterIdBytes(config),
      nodeId: nodeId(config.nodeId),
      members: peers.map(({ id }) => nodeId(id)),
      manifest: head.manifest,
      madeAtMs: head.madeAtMs,
    },
    {
      disk,
      crc32: nodeCrc32,
      digest: (bytes) => createHash("sha256").update(bytes).digest(),
      random: nodeRandom,
    },
  );
  const ticking = setInterval(() => restoration.tick(nodeClock.monotonicMs()), TICK_MS);
  try {
    await settled((done) => restoration.begin(done));
    let bytes = 0;
    for await (const chunk of reader.chunks(head)) {
      await new Promise<void>((resolve, reject) => {
        restoration.accept(chunk.number, chunk.bytes, (result) => {
          if (result.ok && result.value.accepted) resolve();
          else reject(failed(result.ok ? "a chunk was rejected" : result.failure.message));
        });
      });
      bytes += chunk.bytes.length;
      progress(bytes, head);
    }
    const keys = new KeyFrameCollector();
    for await (const frame of reader.keys()) keys.add(frame);
    await settled((done) => restoration.finish(done));
    for (const generation of keys.generations) {
      const bytes = Buffer.concat(encodeGeneration(generation, nodeCrc32));
      const path = generationPath(groupId(0), generation);
      await settled((done) => writeWholeFile(disk, { path, bytes }, done));
    }
    markRestored(storageDirectory);
    return head;
  } finally {
    clearInterval(ticking);
  }
}

function settled(step: (done: (failure: StoreFailure | undefined) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    step((failure) => {
      if (failure === undefined) resolve();
      else reject(failed(failure.message));
    });
  });
}

function failed(why: string): KQueueyError {
  return new KQueueyError("CONFIG_INVALID", `the backup could not be restored: ${why}`);
}

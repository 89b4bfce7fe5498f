/** Verifies the data directory of a stopped node and salvages a backup from it, without modifying the directory. */
import { createHash } from "node:crypto";
import { clusterTime, describeNewer, must, type WallTimeMs } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  DirectoryVerifier,
  type GroupSnapshot,
  groupSnapshotOf,
  type ReplicaFault,
  type Salvage,
  type VerifiedQueue,
  type VerifyResult,
} from "@kqueuey/replica";
import type { OpenRejection, SnapshotSender, StoreDone } from "@kqueuey/storage";
import { nodeClock } from "../host/clock.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { findLockHolder } from "../host/directory-lock.ts";
import { OverlayDisk } from "../host/overlay-disk.ts";
import { nodeRandom } from "../host/random.ts";
import { encodeBackupHead, encodeGroupsHead } from "./backup-file.ts";
import { encodeBackup } from "./live-backup.ts";

/** A snapshot is released after a minute without reads, so it is read at this interval to keep it alive. */
const KEEP_ALIVE_INTERVAL_MS = 20_000;

const TICK_MS = 5;

/** Verifies the directory. Throws CONFIG_INVALID if a node is using it. `progress` receives a fraction from 0 to 1. */
export async function checkDirectory(
  directory: string,
  progress: (part: number) => void,
  purpose: "verify" | "salvage" = "verify",
): Promise<VerifyResult> {
  await assertUnused(directory, "stop the node first, or query it with kqueuey cluster status");
  const read = (knownFaults: readonly ReplicaFault[]): Promise<VerifyResult> =>
    new Promise((resolve) => {
      const ports = {
        disk: new OverlayDisk(directory),
        crc32: nodeCrc32,
        digest: (bytes: Uint8Array) => createHash("sha256").update(bytes).digest(),
        random: nodeRandom,
      };
      const inspection = new DirectoryVerifier(ports, progress, (result) => {
        clearInterval(ticking);
        resolve(result);
      });
      const ticking = setInterval(() => inspection.tick(nodeClock.monotonicMs()), TICK_MS);
      inspection.begin(purpose, knownFaults);
    });
  let found = await read([]);
  // Each further run stops earlier in some group's log, so the loop ends.
  while (found.kind === "failed" && found.faults !== undefined) found = await read(found.faults);
  await assertUnused(directory, "a node was started during the check, so the result is not valid");
  return found.kind === "read" ? { ...found, queues: sumPartitions(found.queues) } : found;
}

/** Adds up the partitions of each queue, which have that queue's name. */
export function sumPartitions(queues: readonly VerifiedQueue[]): readonly VerifiedQueue[] {
  const sums = new Map<string, VerifiedQueue>();
  for (const { name, messages, damaged, ...kind } of queues) {
    const sum = sums.get(name) ?? { messages: 0, damaged: 0 };
    sums.set(name, {
      name,
      messages: sum.messages + messages,
      damaged: sum.damaged + damaged,
      ...kind,
    });
  }
  return [...sums.values()];
}

/** Returns when the node wrote its last entry in any group, according to its own wall clock. */
export async function lastWriteOf(salvage: Salvage): Promise<WallTimeMs | undefined> {
  let last: WallTimeMs | undefined;
  for (const group of salvage.groups) {
    const atMs = await new Promise<WallTimeMs | undefined>((done) =>
      salvage.writtenAt(done, group),
    );
    if (atMs !== undefined && atMs > (last ?? 0)) last = atMs;
  }
  return last;
}

/**
 * Streams a backup of everything in the directory, in the same format that a running cluster produces. The caller must
 * have checked `salvage.whyUnusable`.
 */
export async function* salvageBackup(salvage: Salvage): AsyncGenerator<Uint8Array, void> {
  const snapshots: GroupSnapshot[] = [];
  const senders: SnapshotSender[] = [];
  const ticking = setInterval(() => salvage.tick(nodeClock.monotonicMs()), TICK_MS);
  const keepAlive = setInterval(() => {
    for (const sender of senders) sender.readChunk(0, () => undefined);
  }, KEEP_ALIVE_INTERVAL_MS);
  try {
    // If the time of the last write is unknown, assume that no time has passed since.
    const atMs = (await lastWriteOf(salvage)) ?? nodeClock.nowMs();
    for (const group of salvage.groups) {
      const sender = await promised<SnapshotSender>((done) => salvage.createSnapshot(done, group));
      senders.push(sender);
      snapshots.push(groupSnapshotOf(group, { sender, time: clusterTime(0) }, []));
    }
    const replicas = salvage.layout?.replicas;
    const head =
      replicas === undefined
        ? encodeBackupHead(must(snapshots[0], "group 0 has a snapshot").manifest, atMs)
        : encodeGroupsHead({ atMs, replicas, snapshots });
    const contents = { head, snapshots, withKeys: replicas !== undefined };
    yield* encodeBackup(promised, contents).stream();
  } finally {
    clearInterval(ticking);
    clearInterval(keepAlive);
  }
}

function promised<T>(request: (done: StoreDone<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    request((result) => {
      if (result.ok) resolve(result.value);
      else reject(new KQueueyError("CONFIG_INVALID", result.failure.message));
    });
  });
}

async function assertUnused(directory: string, what: string): Promise<void> {
  const holder = await findLockHolder(directory);
  if (holder === undefined) return;
  const text = `the data directory ${directory} is in use by process ${holder}: ${what}`;
  throw new KQueueyError("CONFIG_INVALID", text, { details: { directory } });
}

/** Describes why the directory cannot be read. */
export function rejectionText(rejection: OpenRejection): string {
  switch (rejection.kind) {
    case "newer-format":
      return describeNewer(rejection);
    case "damaged-identity":
      return `${rejection.message}: these files identify the node and cluster that own the data`;
    case "disk":
      return rejection.failure.message;
    case "other-cluster":
    case "other-node":
    case "other-members":
      return "its files are inconsistent with each other";
  }
}

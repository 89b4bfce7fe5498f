/** Verifies the data directory of a stopped node and salvages a backup from it, without modifying the directory. */
import { createHash } from "node:crypto";
import { describeNewer, type WallTimeMs } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { type Inspected, Inspection, type Salvage } from "@kqueuey/replica";
import type { OpenRejection, SnapshotSender, StoreDone } from "@kqueuey/storage";
import { nodeClock } from "../host/clock.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { findLockHolder } from "../host/directory-lock.ts";
import { OverlayDisk } from "../host/overlay-disk.ts";
import { nodeRandom } from "../host/random.ts";
import { encodeBackupHead, encodePieceLength } from "./backup-file.ts";

const TICK_MS = 5;

/** Verifies the directory. Throws CONFIG_INVALID if a node is using it. `progress` receives a fraction from 0 to 1. */
export async function checkDirectory(
  directory: string,
  progress: (part: number) => void,
): Promise<Inspected> {
  await refuseUsed(directory, "stop it first, or ask it by kqueuey cluster status");
  const found = await new Promise<Inspected>((resolve) => {
    const ports = {
      disk: new OverlayDisk(directory),
      crc32: nodeCrc32,
      digest: (bytes: Uint8Array) => createHash("sha256").update(bytes).digest(),
      random: nodeRandom,
    };
    const inspection = new Inspection(ports, progress, (result) => {
      clearInterval(ticking);
      resolve(result);
    });
    const ticking = setInterval(() => inspection.tick(nodeClock.monotonicMs()), TICK_MS);
    inspection.begin();
  });
  await refuseUsed(directory, "it was started meanwhile, so nothing can be said");
  return found;
}

/** Returns when the node wrote its last entry, according to its own wall clock. */
export function lastWriteOf(salvage: Salvage): Promise<WallTimeMs | undefined> {
  return new Promise((resolve) => salvage.writtenAt(resolve));
}

/** Streams a backup of everything in the directory, in the same format that a running cluster produces. */
export async function* salvageCopy(salvage: Salvage): AsyncGenerator<Uint8Array, void> {
  const ticking = setInterval(() => salvage.tick(nodeClock.monotonicMs()), TICK_MS);
  try {
    // If the time of the last write is unknown, assume that no time has passed since.
    const madeAtMs = (await lastWriteOf(salvage)) ?? nodeClock.nowMs();
    const snapshot = await asked<SnapshotSender>((done) => salvage.copy(done));
    yield encodeBackupHead(snapshot.manifest, madeAtMs);
    for (let number = 0; number < snapshot.chunkCount; number++) {
      const piece = await asked<Uint8Array>((done) => snapshot.readChunk(number, done));
      yield encodePieceLength(piece.length);
      yield piece;
    }
  } finally {
    clearInterval(ticking);
  }
}

function asked<T>(ask: (done: StoreDone<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    ask((result) => {
      if (result.ok) resolve(result.value);
      else reject(new KQueueyError("CONFIG_INVALID", result.failure.message));
    });
  });
}

async function refuseUsed(directory: string, what: string): Promise<void> {
  const user = await findLockHolder(directory);
  if (user === undefined) return;
  const text = `the data directory ${directory} is in use by process ${user}: ${what}`;
  throw new KQueueyError("CONFIG_INVALID", text, { details: { directory } });
}

/** Describes why the directory cannot be read. */
export function refusalText(refusal: OpenRejection): string {
  switch (refusal.kind) {
    case "newer-format":
      return describeNewer(refusal);
    case "damaged-identity":
      return `${refusal.message}: it says whose data this is`;
    case "disk":
      return refusal.failure.message;
    case "other-cluster":
    case "other-node":
    case "other-members":
      return "its files contradict each other";
  }
}

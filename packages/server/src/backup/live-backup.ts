/**
 * Takes a backup of the running cluster through this node's engine, and streams it in the backup file format. It
 * captures all Raft groups at one instant.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { GroupSnapshot, NodeEngine } from "@kqueuey/replica";
import type { StoreDone, StoreResult } from "@kqueuey/storage";
import { requireMigrated } from "../members/feature-level.ts";
import { encodeChunkLength, encodeGroupsHead } from "./backup-file.ts";
import { encodeKeyFrame, KEYS_END, KEYS_HEAD_BYTES } from "./dedup-frames.ts";

const CHUNK_LENGTH_BYTES = 4;

/** A backup whose snapshots have been taken. */
export interface LiveBackup {
  /** The size of the stream. */
  readonly length: number;
  /** Reads the snapshots one chunk at a time, as the caller consumes the stream. */
  stream(): AsyncGenerator<Uint8Array, void>;
  /** Releases the snapshots. The caller must call it, whether or not it has read the stream. */
  release(): void;
}

/** The contents of a backup. */
export interface BackupContents {
  readonly head: Uint8Array;
  readonly snapshots: readonly GroupSnapshot[];
  readonly withKeys: boolean;
}

type Taken = BackupContents & Pick<LiveBackup, "release">;

/** Takes a backup that includes everything that this node has applied. Rejects with THROTTLED during another backup. */
export async function openLiveBackup(engine: NodeEngine): Promise<LiveBackup> {
  requireMigrated(engine);
  const taken = await takeAllGroups(engine);
  return { release: taken.release, ...encodeBackup((read) => runInEngine(engine, read), taken) };
}

/** Returns the stream of a backup and its size. `run` performs each read of a snapshot. */
export function encodeBackup(
  run: (read: (done: StoreDone<Uint8Array>) => void) => Promise<Uint8Array>,
  { head, snapshots, withKeys }: BackupContents,
): Omit<LiveBackup, "release"> {
  let length = head.length;
  for (const { bytes, chunkCount, keyBytes, keyCount } of snapshots) {
    length += bytes + CHUNK_LENGTH_BYTES * chunkCount;
    if (withKeys) length += keyBytes + KEYS_HEAD_BYTES * keyCount + KEYS_END.length;
  }
  async function* stream(): AsyncGenerator<Uint8Array, void> {
    yield head;
    for (const snapshot of snapshots) {
      const { chunkCount, keyCount } = snapshot;
      const read = (part: number): Promise<Uint8Array> => run((done) => snapshot.read(part, done));
      for (let part = 0; part < chunkCount; part++) {
        const chunk = await read(part);
        yield encodeChunkLength(chunk.length);
        yield chunk;
      }
      if (!withKeys) continue;
      for (let part = 0; part < keyCount; part++)
        yield encodeKeyFrame(await read(chunkCount + part));
      yield KEYS_END;
    }
  }
  return { length, stream };
}

function takeAllGroups(engine: NodeEngine): Promise<Taken> {
  return new Promise((resolve, reject) => {
    engine.schedule(() => {
      const end = engine.backups.take((result) => {
        if (result.kind === "failed") {
          reject(new KQueueyError(result.code, result.message));
          return;
        }
        const { snapshots } = result;
        const release = (): void => engine.schedule(end);
        resolve({ head: encodeGroupsHead(result), snapshots, withKeys: true, release });
      });
    });
  });
}

/** Runs `request` inside an engine iteration, the only place where replicas and their snapshots may be called. */
function runInEngine<T>(engine: NodeEngine, request: (done: StoreDone<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    const done = (result: StoreResult<T>): void => {
      if (result.ok) resolve(result.value);
      else reject(new Error(result.failure.message));
    };
    engine.schedule(() => request(done));
  });
}

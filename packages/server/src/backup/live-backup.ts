/**
 * Takes a backup of the running cluster through this node's engine, and streams it in the backup file format. Below
 * feature level 3, the backup is a snapshot of this node's replica. From that level on, it captures all groups at one
 * instant.
 */
import type { WallTimeMs } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { GROUPS_LEVEL } from "@kqueuey/queue";
import {
  type GroupSnapshot,
  groupSnapshotOf,
  METADATA_GROUP,
  type NodeEngine,
} from "@kqueuey/replica";
import type { SnapshotSender, StoreDone, StoreResult } from "@kqueuey/storage";
import { encodeBackupHead, encodeChunkLength, encodeGroupsHead } from "./backup-file.ts";
import { encodeKeyFrame, KEYS_END, KEYS_HEAD_BYTES } from "./dedup-frames.ts";

/** A snapshot is released after a minute without reads, so it is read at this interval to keep it alive. */
export const KEEP_ALIVE_INTERVAL_MS = 20_000;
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

/** How to take a backup. */
export interface LiveBackupOptions {
  /** Whether a backup of a single group includes the deduplication keys, which older clients do not expect. */
  readonly withKeys: boolean;
  nowMs(): WallTimeMs;
}

/** The contents of a backup. */
export interface BackupContents {
  readonly head: Uint8Array;
  readonly snapshots: readonly GroupSnapshot[];
  readonly withKeys: boolean;
}

type Taken = BackupContents & Pick<LiveBackup, "release">;

/** Takes a backup that includes everything that this node has applied. Rejects with THROTTLED during another backup. */
export async function openLiveBackup(
  engine: NodeEngine,
  options: LiveBackupOptions,
): Promise<LiveBackup> {
  const taken = (await takeSingleGroup(engine, options)) ?? (await takeAllGroups(engine));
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

/** Returns undefined if the cluster may have data groups. */
async function takeSingleGroup(
  engine: NodeEngine,
  { withKeys, nowMs }: LiveBackupOptions,
): Promise<Taken | undefined> {
  const replica = engine.replica(METADATA_GROUP);
  if (replica === undefined)
    throw new Error("this node is still starting: retry later or use another node");
  const mayHaveGroups = (): boolean => replica.machine.level >= GROUPS_LEVEL;
  if (mayHaveGroups()) return undefined;
  const madeAtMs = nowMs();
  let time = replica.machine.now;
  const sender = await runInEngine<SnapshotSender>(engine, (done) => {
    time = replica.machine.now;
    replica.snapshot(done);
  });
  // The level may have been raised before the snapshot was taken.
  if (mayHaveGroups()) {
    engine.schedule(() => sender.release());
    return undefined;
  }
  const keepAlive = setInterval(
    () => engine.schedule(() => sender.readChunk(0, () => undefined)),
    KEEP_ALIVE_INTERVAL_MS,
  );
  const generations = replica.machine.archivedGenerations();
  return {
    head: encodeBackupHead(sender.manifest, madeAtMs),
    snapshots: [groupSnapshotOf(METADATA_GROUP, { sender, time }, generations)],
    withKeys,
    release: () => {
      clearInterval(keepAlive);
      engine.schedule(() => sender.release());
    },
  };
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

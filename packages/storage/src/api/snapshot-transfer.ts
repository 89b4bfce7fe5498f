/** The interfaces through which a replica sends and installs a snapshot, which is a group's complete state. */

import type { StoreDone, StoreFailure } from "../io/store-result.ts";
import type { CheckpointMeta } from "./store-types.ts";

/** Maximum size of a snapshot chunk, in bytes. */
export const SNAPSHOT_CHUNK_BYTES_MAX: number = 1024 * 1024;

/**
 * A group's state at one log index, as a list of immutable chunks. The underlying files stay on disk until `release` is
 * called or the snapshot has been idle for the configured time.
 */
export interface SnapshotSender {
  readonly meta: CheckpointMeta;
  /** A 16-byte digest that identifies the snapshot's contents. */
  readonly id: Uint8Array;
  /** Describes the chunks, at about 16 bytes each. It is sent before the first chunk. */
  readonly manifest: Uint8Array;
  readonly chunkCount: number;
  /** Total size of all chunks. */
  readonly bytes: number;
  /**
   * Reads chunk `number` (0 … chunkCount - 1) and verifies its digest. A chunk has 1 … SNAPSHOT_CHUNK_BYTES_MAX bytes.
   * May complete synchronously. Fails with `closed` if the snapshot was released; the caller then creates a new one.
   */
  readChunk(number: number, done: StoreDone<Uint8Array>): void;
  release(): void;
}

/** Receives a snapshot's chunks in any order. Chunks that were received survive a restart. */
export interface SnapshotInstaller {
  readonly meta: CheckpointMeta;
  readonly id: Uint8Array;
  readonly chunkCount: number;
  /** Number of chunks that have not been received yet. */
  readonly missingCount: number;
  /** Returns the first missing chunk at or after `from`, or undefined if there is none. */
  nextMissing(from: number): number | undefined;
  /**
   * Writes one chunk. A duplicate is accepted. A chunk that does not match the manifest is rejected with `accepted:
   * false` and changes nothing. The caller must not modify the bytes until `done`, which may be called synchronously.
   */
  accept(number: number, bytes: Uint8Array, done: StoreDone<{ readonly accepted: boolean }>): void;
  /**
   * Makes the fully received snapshot durable, records it in the WAL and makes it the group's state. The caller then
   * loads it with `GroupStore.loadCheckpoint`. After a `no-space` failure some chunks may be missing again.
   */
  install(done: StoreDone<CheckpointMeta>): void;
  /** Cancels the transfer and deletes what was received. */
  abort(): void;
}

/** The failure of a snapshot whose checkpoint is corrupt. The request can be repeated after the next checkpoint. */
export const CHECKPOINT_CORRUPT: StoreFailure = {
  code: "closed",
  message: "the checkpoint is corrupt and has not been replaced yet: check the disk and try again",
};

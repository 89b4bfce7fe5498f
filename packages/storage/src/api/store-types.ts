/**
 * Types shared by the components of a group's store and by the replica that calls it. Every request has one completion
 * callback, which is called exactly once. Indexes are Raft log indexes; lengths and positions are in bytes.
 */
import type { BufferPool, Crc32, GroupId, LogIndex, Random, Term } from "@kqueuey/base";
import type { Entry, HardState } from "@kqueuey/raft";
import type { Disk } from "../io/disk.ts";
import type { StoreFailure } from "../io/store-result.ts";
import type { LogPoint, TermRun } from "../wal/types.ts";

/** A collision-resistant hash function that returns at least 16 bytes. Only the first 16 are used. */
export type Digest = (bytes: Uint8Array) => Uint8Array;

/** The I/O and hashing functions that the host supplies to the storage engine. */
export interface StoragePorts {
  readonly disk: Disk;
  readonly crc32: Crc32;
  /** Identifies snapshot chunks by content, so that a transfer can resume from a different leader. */
  readonly digest: Digest;
  /** Used to advance the boot counter and to salt WAL segments. */
  readonly random: Random;
  /** The pool that holds the data of log entries. If it is absent, their memory is never reused. */
  readonly buffers?: BufferPool | undefined;
}

/**
 * Describes how body records are framed inside an entry. The queue package owns the layout; the store only needs to
 * find the records and verify them.
 *
 * A *batch record* is a record that holds several messages. It directly follows one *row* for each of them, and the
 * offset of such a message is that of its row.
 */
export interface BodyFraming {
  /** Length of the record prefix, which is enough to determine the record's length: 1 … 64 bytes. */
  readonly prefixBytes: number;
  /** Returns the length of the record whose prefix starts at `at`, or 0 if the prefix is invalid. */
  recordLength(bytes: Uint8Array, at: number): number;
  /** Checks a complete record against its own checksum. */
  verify(record: Uint8Array, crc32: Crc32): boolean;
  /** Returns the CRC-32 stored in the prefix at `at`, which covers the rest of that record. */
  statedCrc(bytes: Uint8Array, at: number): number;
  /** Returns the offsets of the records in an entry's data, ascending, or undefined if the data is malformed. */
  records(entry: Uint8Array): readonly number[] | undefined;
  /** Counts the bodies in an intact entry. Returns undefined if it may hold other contents, such as a job's result. */
  countBodies(entry: Uint8Array): number | undefined;
  /**
   * Whether an entry's bodies are likely to be delivered out of the order of the log. The answer affects only the cost
   * of reads. The entry may be malformed.
   */
  mayScatter(entry: Uint8Array): boolean;
  /** Length of a row. */
  readonly rowBytes: number;
  /** Returns the offset of the batch record if a row starts at `at`, and undefined if a record starts there. */
  batchOffset(entry: Uint8Array, at: number): number | undefined;
  /** Returns the number of rows before the intact record at `at`, which is 0 unless it is a batch record. */
  rowCount(entry: Uint8Array, at: number): number;
  /**
   * Returns a record with the messages of `count` rows, whose batch record the caller has verified. The result is an
   * ordinary record for one row, a batch record for several, and undefined if the data is malformed.
   */
  extract(entry: Uint8Array, rowAt: number, count: number, crc32: Crc32): Uint8Array | undefined;
}

/** Identifies a message body by its log entry and the offset of its record or row in that entry's data. */
export interface BodyRef {
  readonly entry: LogIndex;
  readonly offset: number;
  /**
   * For a read, the number of consecutive rows of one batch record; 1 by default. The result has either one batch
   * record for all of them or one element for each.
   */
  readonly count?: number;
}

/** Placeholder for a body that no reachable replica has an intact copy of. A real record is never empty. */
export const LOST_BODY: Uint8Array = new Uint8Array(0);

/** Data to make durable: first the hard state, then the entries. */
export interface AppendRequest {
  readonly hardState: HardState | undefined;
  /** Consecutive entries. If the first index is already in the log, the log is truncated from that index. */
  readonly entries: readonly Entry[];
}

/** The point up to which a completed append made the log durable. */
export interface Appended {
  /** Last entry of the log when the append was accepted; 0 for an empty log. */
  readonly index: LogIndex;
  readonly term: Term;
}

/** The state of a Raft group that was recovered from disk at startup. */
export interface GroupRecovered {
  readonly group: GroupId;
  /** The latest durable hard state, or undefined if the group never wrote one. */
  readonly hardState: HardState | undefined;
  /** The checkpoint to load before replaying the log from `index + 1`. If undefined, the state starts empty. */
  readonly checkpoint: CheckpointMeta | undefined;
  /** The log starts after `base`. It may still hold entries at or below the checkpoint, for followers. */
  readonly base: LogPoint;
  /** Equal to `base` when the log is empty. */
  readonly last: LogPoint;
  /** The term runs (ranges of entries with the same term) that cover `base.index + 1 … last.index`, ascending. */
  readonly termRuns: readonly TermRun[];
  /** The entries of kind `membership` above the checkpoint, ascending. */
  readonly membershipEntries: readonly Entry[];
  /** Set if recovery found corruption. The replica must not vote; whatever is readable is still returned. */
  readonly corruption: StoreFailure | undefined;
}

/** Metadata of a checkpoint or snapshot. */
export interface CheckpointMeta {
  /** Index and term of the last entry that the state includes. */
  readonly index: LogIndex;
  readonly term: Term;
  /** Raft membership as of `index`, opaque to the store. */
  readonly membership: Uint8Array;
  /** The hard state that was durable when the checkpoint was taken. Undefined in a received snapshot. */
  readonly hardState: HardState | undefined;
}

/** A unit: an independently serialised part of the state machine's state. */
export interface CheckpointUnit {
  /** Stable identifier of the unit, 0 … 2^53 - 1. */
  readonly key: number;
  readonly bytes: Uint8Array;
}

/** The state machine as the checkpointer sees it. Its units are copied while it keeps applying entries. */
export interface CheckpointSource {
  /** Freezes the state to copy: all units (`full`), or those `changed` since the last successful checkpoint. */
  beginCheckpoint(mode: "changed" | "full"): void;
  /** Returns about `bytesMax` bytes of units, at least one unit unless done. The caller owns the bytes. */
  nextCheckpointUnits(bytesMax: number): {
    readonly units: readonly CheckpointUnit[];
    /** Keys of the units that were deleted since the last checkpoint. */
    readonly removed: readonly number[];
    readonly done: boolean;
  };
  /** Ends the checkpoint. If `ok` is false, every unit that it copied is marked as changed again. */
  endCheckpoint(ok: boolean): void;
}

/** Enumerates the bodies that the state machine still references. Used by compaction and repair. */
export interface LiveBodies {
  /** Visits every live body whose entry is in `from … upTo`, in any order and possibly more than once. */
  visitLiveBodies(
    range: { readonly from: LogIndex; readonly upTo: LogIndex },
    visit: (entry: LogIndex, offset: number) => void,
  ): void;
}

/** A file that the scrub verifies, and that its owner replaces atomically from memory. */
export interface ScrubbedFile {
  readonly path: string;
  /** Validates the file's contents, which are undefined if it is missing. */
  isIntact(bytes: Uint8Array | undefined): boolean;
  /** Schedules the file to be written again. */
  rewrite(): void;
}

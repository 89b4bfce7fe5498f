/**
 * `Ready`, the work that Raft passes to its driver. The driver takes one after each event or batch of events and
 * processes it in field order. It must not skip anything, because Raft returns each item only once.
 */
import type { LogIndex, NodeId, Term } from "@kqueuey/base";
import type { RaftMessage } from "./message.ts";
import type { Entry, HardState } from "./types.ts";

/** A node's role in its group. */
export type RoleKind = "follower" | "pre-candidate" | "candidate" | "leader";

/** Volatile state that is of interest to clients and operators. It is never persisted. */
export interface SoftState {
  readonly role: RoleKind;
  /** The leader of `term`, or 0 if it is unknown. */
  readonly leader: NodeId | 0;
  readonly term: Term;
}

/** Newly committed entries. The driver applies them in order, each exactly once per process start. */
export interface CommittedRange {
  readonly from: LogIndex;
  /** Inclusive. */
  readonly upTo: LogIndex;
  /** The whole range, or empty if the driver must read it from storage, which happens only after a restart. */
  readonly entries: readonly Entry[];
}

/** A read that may be served once the state machine has applied `index` (dissertation §6.4). */
export interface ReadState {
  readonly context: number;
  readonly index: LogIndex;
}

/** A request for entries that a follower needs and that are no longer cached. Respond with `entriesRead`. */
export interface EntriesRequest {
  readonly to: NodeId;
  /** The leader's term at the time of the request. A response in another term is ignored. */
  readonly term: Term;
  readonly from: LogIndex;
  /** Inclusive. */
  readonly upTo: LogIndex;
  /** The limit on data bytes. The driver reads at least one entry regardless. */
  readonly bytesMax: number;
}

/** A request to send a snapshot, because `to` needs compacted entries. Respond with `snapshotSent`. */
export interface SnapshotRequest {
  readonly to: NodeId;
  /** The lowest acceptable snapshot index. */
  readonly indexMin: LogIndex;
}

/** One batch of work for the driver: state to persist, messages to send and entries to apply. */
export interface Ready {
  /**
   * If defined, the driver writes `hardState` and then `entries` in one durable write after all earlier ones, and then
   * calls `persisted(writeId)`. Ids start at 1 and increase.
   */
  readonly writeId: number | undefined;
  readonly hardState: HardState | undefined;
  /** If `entries[0].index` is at or below the last written index, the stored log is truncated from there. */
  readonly entries: readonly Entry[];
  /** Messages to send without waiting for the write. A message that depends on a write appears only after it. */
  readonly messages: readonly RaftMessage[];
  readonly committed: CommittedRange | undefined;
  readonly readStates: readonly ReadState[];
  readonly readEntries: readonly EntriesRequest[];
  readonly sendSnapshots: readonly SnapshotRequest[];
  /**
   * Defined if the soft state changed. After a step-down or a term change, Raft reports nothing more about the pending
   * reads and proposals of the old term. The driver fails the reads at once, and fails a proposal when an entry of
   * another term is applied at its index.
   */
  readonly softState: SoftState | undefined;
}

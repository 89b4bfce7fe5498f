/**
 * The results of commands. Outcomes are plain values that would be equal on every replica, but a replica only builds
 * them when a caller is waiting.
 */

import type { ClusterTimeMs, DurationMs, GroupId, LogIndex } from "@kqueuey/base";
import type { EnvelopeOrigin } from "../envelopes/shown-record.ts";
import type { ChildCounts } from "../fan-in/child-counts.ts";
import type { PlaceState } from "../fan-in/place-block.ts";
import type { QueueId, Sequence } from "../ids.ts";

/** Why a command was rejected. A rejected command changes nothing. */
export type RejectionReason =
  /** The queue does not exist in this Raft group or in the catalogue. */
  | "queue-not-found"
  /** No command gives this reason, but it keeps its number in the peer protocol. */
  | "session-expired"
  /** The request id was already used for a different kind of command or a different queue. */
  | "request-id-reused"
  /** The command would exceed a limit of the state machine, such as the size of a text map. */
  | "limit-reached"
  /** The queue already has as many in-flight messages as the receive allows. */
  | "in-flight-limit"
  /** The command is a late duplicate of the creation of a queue that has since been deleted. */
  | "queue-deleted"
  /** A catalogue command was applied to a Raft group other than 0. */
  | "wrong-group"
  /** The catalogue entry is not in the state that this step requires. */
  | "wrong-state"
  /** The bytes are not a valid command. */
  | "malformed"
  /** Another move task is already running on the queue. */
  | "task-running"
  /** No move task with this id is running. */
  | "task-not-found"
  /** A FIFO send addressed a standard queue, or a standard send addressed a FIFO queue. */
  | "wrong-kind"
  /** The queue's extra attributes do not match the precondition of the update. */
  | "not-as-expected"
  /** The queue was already purged within the interval that the purge specifies. */
  | "purged-recently"
  /** The queue is a sealed partition, so the call must go on to a newer generation. */
  | "moved"
  /** The messages would exceed the queue's maximum length. */
  | "queue-full"
  /** The slot of an imported message has a newer message. */
  | "superseded"
  /** The slot of an imported message has a message of unknown age. */
  | "slot-conflict";

/** The result for one receipt of a batch. These are the values of `SettledOutcome.results`. */
export const SETTLED = {
  /** The operation took effect. */
  ok: 0,
  /** The message no longer exists. */
  gone: 1,
  /** The fencing token is stale: the message has been leased again since. */
  stale: 2,
  /** The lease has expired or was released, but the message has not been leased again. */
  notInFlight: 3,
  /** The extension would make the lease last more than 12 hours from its grant. */
  tooLong: 4,
  /** The extension took effect, but the message has been cancelled. It needs feature level 6. */
  cancelled: 5,
} as const;

/** The outcome of a rejected command. */
export interface RejectedOutcome {
  readonly kind: "rejected";
  readonly reason: RejectionReason;
}

/** The outcome of a send. Message i has the sequence number `firstSequence + i`, unless `sequences` is set. */
export interface SentOutcome {
  readonly kind: "sent";
  readonly queueId: QueueId;
  readonly firstSequence: Sequence;
  readonly count: number;
  /**
   * Set when a FIFO send contained duplicates, or a message took the place of another in its slot: the sequence number
   * of each message, or of its original. A message that a sealed partition turned away has `MOVED_SEQUENCE`.
   */
  readonly sequences?: Float64Array | undefined;
  /**
   * Set when a FIFO send contained duplicates: messages with a lower sequence number were stored by earlier sends. The
   * retry record does not hold it, and leaders of earlier versions do not report it.
   */
  readonly newFrom?: Sequence | undefined;
  /** The duplicates of follow-up messages that came from an outbox. It is never empty, and needs feature level 6. */
  readonly originals?: readonly Original[] | undefined;
  /**
   * For each unique message that was not stored, the message that occupied its slot. A retry gets the same list. It is
   * never empty, and needs feature level 8.
   */
  readonly occupants?: readonly Original[] | undefined;
  /** The bitmap of the messages that replaced another in its slot, if any did. It needs feature level 6. */
  readonly replacements?: Uint8Array | undefined;
  /** True if this is the stored outcome for a retry, so that nothing was enqueued this time. */
  readonly replayed: boolean;
}

/** The outcome of `sendKeyed` and `publishKeyed`. */
export interface KeyedOutcome {
  readonly kind: "keyed";
  /** Messages with a lower sequence number were stored before the first attempt of the call. */
  readonly newFrom: Sequence;
  /** True if an earlier attempt of the call was applied. */
  readonly replayed: boolean;
  /** The outcomes of the parts that precede the first one which is not completely stored. */
  readonly parts: readonly SentOutcome[];
  /** The reason, if that part was rejected. */
  readonly rejection: RejectionReason | undefined;
}

/** The outcome of a receive. The arrays are parallel columns in grant order: element i describes message i. */
export interface GrantedOutcome {
  readonly kind: "granted";
  readonly queueId: QueueId;
  readonly replayed: boolean;
  /**
   * The first fencing token that the receive issued, or 0 if it leased no messages. A receipt's MAC covers this token
   * and `grantCount`.
   */
  readonly grantFirst: number;
  /**
   * The number of messages that the receive originally leased. For a replayed outcome it may be larger than `count`.
   */
  readonly grantCount: number;
  /** The number of messages in this outcome. */
  readonly count: number;
  /** The lease duration that was granted. */
  readonly leaseMs: DurationMs;
  /** The cluster time at which the command was applied, for comparison with `deadlines`. */
  readonly nowMs: ClusterTimeMs;
  readonly sequences: Float64Array;
  /** The index of the log entry that holds the body record. */
  readonly entries: Float64Array;
  /** The offset of the body record within that entry's data. */
  readonly offsets: Uint32Array;
  readonly tokens: Float64Array;
  /** The lease deadlines in cluster time. */
  readonly deadlines: Float64Array;
  /** The receive counts, including this grant. */
  readonly receiveCounts: Uint32Array;
  /** The times of the first receive, in wall-clock ms. */
  readonly firstReceived: Float64Array;
  /**
   * For a message that was moved here, the queue and sequence number from which its id is derived; 0 for other
   * messages. Undefined if no message was moved.
   */
  readonly originQueues: Float64Array | undefined;
  readonly originSequences: Float64Array | undefined;
  /** The queue that most recently dead-lettered the message, or 0. */
  readonly sourceQueues: Float64Array | undefined;
  /** The origin of each copy that has an envelope. Absent if no message has one. */
  readonly envelopes?: (EnvelopeOrigin | undefined)[] | undefined;
  /** The last failure reason of each message, or "" if it has none. Undefined if no message has one. */
  readonly failures?: readonly string[] | undefined;
  /** Set if the receive ran out of steps before it found a message. The leader then proposes it again. */
  readonly isInterrupted?: boolean;
  /** Set if workers should prefetch nothing ("limited") or little ("prioritized") from this queue. */
  readonly pacing?: "limited" | "prioritized" | undefined;
  /** Set if a message has a slot, or the queue has a limit or a maximum length. Absent below feature level 10. */
  readonly isEndAwaited?: true | undefined;
  /** The `RESULT_DEMAND` of each message. Absent if it is `none` for all. */
  readonly keepsResult?: Uint8Array | undefined;
  /** Set if the leases are a worker's, so that a last attempt counts only once it is claimed. */
  readonly requiresClaims?: true | undefined;
  /** The `LAST_ATTEMPT` of each message. Absent if it is `no` for all, and below feature level 6. */
  readonly isLastAttempt?: Uint8Array | undefined;
  /** 1 for each lease of a worker whose previous two attempts crashed, and otherwise 0. Absent if it is 0 for all. */
  readonly crashedTwice?: Uint8Array | undefined;
  /** The `Job.batchCap` of each message, or 0. Absent if no message has one. */
  readonly batchCaps?: Uint16Array | undefined;
  /** The counts of each message that is a parent, as they were at its release. Absent if no message is one. */
  readonly children?: readonly (ChildCounts | undefined)[] | undefined;
  /** 1 for each message that holds a place in a parent, and otherwise 0. Absent if it is 0 for all. */
  readonly hasPlace?: Uint8Array | undefined;
}

/** Whether a message is dead-lettered if this attempt fails. A suspect is, and its previous two attempts crashed. */
export const LAST_ATTEMPT = { no: 0, yes: 1, suspect: 2 } as const;

/** The outcome of tombstone, extend, release, undelivered and fail: one `SETTLED` value per receipt, in order. */
export interface SettledOutcome {
  readonly kind: "settled";
  readonly queueId: QueueId;
  readonly results: Uint8Array;
  readonly replayed: boolean;
}

/** The outcome of a command that returns no data. */
export interface DoneOutcome {
  readonly kind: "done";
  /** False if the state was already as requested. */
  readonly changed: boolean;
  readonly replayed: boolean;
}

/** The outcome of `reserveQueue`. */
export interface ReservedOutcome {
  readonly kind: "reserved";
  readonly queueId: QueueId;
  readonly group: GroupId;
  readonly placement: number;
  /**
   * "reserved" means that the caller should continue creating the queue, even if another call reserved the name. Any
   * other state means that the name is already taken.
   */
  readonly state: CatalogueState;
  /** True if this call created the catalogue entry. */
  readonly created: boolean;
  readonly replayed: boolean;
}

/** The progress of a catalogue entry through the two-step creation and deletion of its queue. */
export type CatalogueState = "reserved" | "active" | "deleting";

/** The outcome of `freeze`. */
interface FrozenOutcome {
  readonly kind: "frozen";
  /** The entry that contains the command. */
  readonly index: LogIndex;
}

/** The outcome of `deliver`, which is the same for every copy of a shipment. */
export interface DeliveredOutcome {
  readonly kind: "delivered";
  /** One `DELIVERY` value per item of the shipment. */
  readonly results: Uint8Array;
  /** The follow-up messages that were dropped as duplicates. It is never empty, and needs feature level 6. */
  readonly originals?: readonly Original[] | undefined;
}

/** The outcome of `startMove` and `cancelMove`. */
export interface MoveOutcome {
  readonly kind: "move";
  /** The 16-byte id of the task. */
  readonly taskId: Uint8Array;
  /** The number of messages moved so far. */
  readonly moved: number;
  readonly replayed: boolean;
}

/** Whether a grant asks for a result. It is `optional` for a unique message, whose duplicates may yet ask for it. */
export const RESULT_DEMAND = { none: 0, required: 1, optional: 2 } as const;

/** The results of the commands of job control. The order must not change, because the index is persisted. */
export const JOB_RESULTS = [
  /** Any command: the message or the schedule does not exist. */
  "gone",
  // `changeMessage`. A reschedule is too late if the retention period would end first.
  "cancelled",
  "rescheduled",
  "retried",
  "in-flight",
  "moving",
  "too-late",
  "not-dead-letter",
  "source-gone",
  // `complete`
  "completed",
  "stale",
  // `putSchedule` and `changeSchedule`
  "created",
  "updated",
  "unchanged",
  // `fireSchedule`
  "sent",
  "skipped",
  // `changeMessage`, if a dead letter cannot return because its slot is occupied
  "slot-conflict",
  // `changeMessage`, if a reschedule names a waiting parent and does not accept incomplete work
  "waits-for-children",
  // `changeMessage`, if a reschedule names a closed parent
  "parent-closed",
] as const;
/** One of `JOB_RESULTS`. */
export type JobResult = (typeof JOB_RESULTS)[number];

/** The two numbers from which the id of a message is derived. */
export interface StoredMessage {
  readonly queueId: QueueId;
  readonly sequence: Sequence;
}

/** The id of the stored message that one of a command's messages duplicates. */
export interface Original extends StoredMessage {
  /** The index of the duplicate in its command. */
  readonly position: number;
}

/** The outcome of `complete`, `changeMessage` and the commands of schedules. */
export interface JobOutcome {
  readonly kind: "job";
  readonly result: JobResult;
  /** The messages that the command has sent, in order, or the position of a retried dead letter that may come back. */
  readonly messages: readonly StoredMessage[];
  readonly replayed: boolean;
}

/** What one step of a scan has done. The counts are those of the matching messages that it has passed. */
export interface ScanProgress {
  /** The sequence number at which the next step starts. It is the step's `end` if the scan is complete. */
  readonly next: number;
  readonly cancelled: number;
  /** The messages that stay because they are in flight. */
  readonly running: number;
  /** The messages that stay because they are in the outbox. */
  readonly moving: number;
}

/** The outcome of `cancelMatching`. */
interface ScannedOutcome extends ScanProgress {
  readonly kind: "scanned";
  readonly replayed: boolean;
}

/** What a `claimPlace` has done. */
export type ClaimResult =
  /** It has added a pending place to the parent. */
  | { readonly kind: "added"; readonly index: number }
  /** An earlier claim had the same fingerprint. That may have been an earlier attempt of the same command. */
  | { readonly kind: "found"; readonly index: number; readonly state: PlaceState }
  /** The parent is closed. It refuses the repeats of earlier claims too. */
  | { readonly kind: "closed" }
  /** The parent has `CHILDREN_MAX` places, and no claim with this fingerprint. */
  | { readonly kind: "full" }
  /** The parent has been released or removed, or its queue has been deleted. */
  | { readonly kind: "not-waiting" };

/** The outcome of `claimPlace`. */
interface ClaimedOutcome {
  readonly kind: "claimed";
  readonly result: ClaimResult;
}

/** The outcome of `closeParents`. */
interface ClosedOutcome {
  readonly kind: "closed";
  /** For each address in order: true if a closed parent waits there now, and false if no parent waits there. */
  readonly isClosed: readonly boolean[];
}

/** The result of any command. */
export type Outcome =
  | RejectedOutcome
  | SentOutcome
  | KeyedOutcome
  | GrantedOutcome
  | SettledOutcome
  | DoneOutcome
  | ReservedOutcome
  | FrozenOutcome
  | DeliveredOutcome
  | MoveOutcome
  | ScannedOutcome
  | ClaimedOutcome
  | ClosedOutcome
  | JobOutcome;

/** Receives the outcomes of one entry in order. `ordinal` is the command's zero-based position in the entry. */
export interface OutcomeSink {
  outcome(ordinal: number, outcome: Outcome): void;
}

/**
 * The events of a client history (the record of all client calls that the checkers examine), as plain data. Every call
 * has an invocation and, if it finished, a completion. The format serves both simulated and real clients, so fields
 * that only the simulator can know are optional. Each body is sent only once and therefore identifies its message.
 */

/** Identifies a message across the cluster. A message keeps its id when it is dead-lettered. */
export type MessageId = number | string;

/** The numeric attributes of a queue by name. They are read back exactly as written. */
export type AttributeValues = Readonly<Record<string, number>>;

/** A message to send. */
export interface NewMessage {
  readonly body: string;
  /** If absent, the queue's default delay applies. */
  readonly delayMs?: number;
  /** The options for the copies of a published message. */
  readonly priority?: "high" | "low";
  readonly ttlMs?: number;
  readonly cost?: number;
  /** The access key of the caller, which owns the message. It is absent for an anonymous caller. */
  readonly sender?: string | undefined;
  /** The message group. */
  readonly group?: string;
  /**
   * FIFO queues store only the first of several messages with the same value. If the deduplication scope is the message
   * group, the value includes the group. In a standard topic, it is the deduplication key.
   */
  readonly deduplicationId?: string;
}

/** A receipt that a client presents to acknowledge a message or to change its lease. */
export interface PresentedReceipt {
  /** The body that was delivered with the receipt, or "" for a forged receipt. */
  readonly body: string;
  readonly token: number;
  /** For an extension, the new lease duration from now. For a release, the delay. */
  readonly ms?: number;
}

/** What a client can do with a lease. */
export type SettleAction = "tombstone" | "extend" | "release" | "undelivered" | "fail";

/** Where a parent waits: its Raft group, its queue or partition, and its sequence number. */
export interface Address {
  readonly group: number;
  readonly queue: number;
  readonly sequence: number;
}

/** One step of a cancellation by filter. A message matches if it meets every condition that is set. */
export interface Scan {
  /** The id of the queue or partition. */
  readonly partition: number;
  /** The message group. */
  readonly group?: string;
  /** The message is a dead letter from the queue with this id. */
  readonly source?: number | undefined;
  /** The message holds a place in one of these parents. */
  readonly parents?: readonly Address[];
  /** The message was not sent as a parent. */
  readonly skipsParents?: boolean;
  /** The range of sequence numbers, without its end. */
  readonly from: number;
  readonly end: number;
  readonly includesRunning: boolean;
}

/** A client's request. */
export type Operation =
  | { readonly kind: "send"; readonly queue: string; readonly messages: readonly NewMessage[] }
  | {
      readonly kind: "receive";
      readonly queue: string;
      readonly limit: number;
      readonly waitMs: number;
      /** If absent, the queue's visibility timeout applies. */
      readonly leaseMs?: number;
      /** The FIFO receive attempt id. A retry with the same id returns the same messages. */
      readonly attempt?: string;
      /** For standard queues, the maximum number of in-flight messages, including those of this receive. */
      readonly inFlightMax?: number;
    }
  | {
      readonly kind: "settle";
      readonly action: SettleAction;
      readonly queue: string;
      readonly receipts: readonly PresentedReceipt[];
    }
  | {
      readonly kind: "create";
      readonly queue: string;
      readonly attributes: AttributeValues;
      /** The name of the dead-letter queue. */
      readonly deadLetterQueue?: string | undefined;
    }
  | {
      readonly kind: "set";
      readonly queue: string;
      readonly attributes: AttributeValues;
      /** Pauses or resumes a queue in a data group. */
      readonly isPaused?: boolean;
    }
  | { readonly kind: "purge" | "describe" | "find"; readonly queue: string }
  /** `managedQueue` is the managed dead-letter queue, which is deleted with its owner. */
  | { readonly kind: "delete"; readonly queue: string; readonly managedQueue?: string | undefined }
  | {
      readonly kind: "start-move";
      readonly queue: string;
      /** If absent, each message returns to its source queue. */
      readonly destination?: string;
      readonly perSecond?: number;
    }
  | { readonly kind: "cancel-move"; readonly queue: string }
  /** Changes the number of partitions. It may also narrow the deduplication scope to the message group. */
  | { readonly kind: "partition"; readonly queue: string; readonly count: number }
  /** A command of job control other than a send. `action` describes it for the reader of a history. */
  | {
      readonly kind: "job";
      readonly action: string;
      readonly queue: string;
      /** The follow-up messages that an acknowledgement publishes. */
      readonly published?: readonly NewMessage[];
      readonly scan?: Scan;
      /** Set for the claim of a place. The fingerprint is in hex. */
      readonly claim?: { readonly parent: Address; readonly fingerprint: string };
      /** The parents that the command closes. */
      readonly closes?: readonly Address[];
    }
  /** Looks up the status of a message, and waits up to `waitMs` for its end. */
  | {
      readonly kind: "result";
      readonly queue: string;
      readonly messageId: MessageId;
      readonly waitMs: number;
    }
  | { readonly kind: "list"; readonly prefix: string };

/** The places of a parent by state. Those that are neither done nor failed are pending. */
export interface ChildCounts {
  readonly total: number;
  readonly done: number;
  readonly failed: number;
  /** The lowest indexes of the failed places, in ascending order. */
  readonly failedIndexes: readonly number[];
}

/** The answer to the claim of a place. */
export interface ClaimOutcome {
  readonly result: "added" | "found" | "closed" | "full" | "not-waiting";
  /** Set unless the claim was refused. */
  readonly place?: { readonly index: number; readonly state: "pending" | "failed" | "done" };
}

/** A message as a consumer received it. */
export interface GrantedMessage {
  readonly body: string;
  readonly messageId: MessageId;
  readonly token: number;
  readonly receiveCount: number;
  /** Set for the lease of a worker: 0 for an ordinary attempt, 1 for a last attempt, and 2 for a suspect. */
  readonly lastAttempt?: number;
  /** The sender in the message's body record. */
  readonly sender?: string | undefined;
  /** The error that the previous consumer reported, if any. */
  readonly failure?: string;
  /** The remaining lease time in the response, for clients that cannot observe cluster time. */
  readonly remainingMs?: number;
  /** The cluster times of the grant and of the lease's deadline. */
  readonly grantedAt?: number;
  readonly deadline?: number;
  /** Set for a parent. */
  readonly children?: ChildCounts | undefined;
  /** Set if the message holds a place in a parent. */
  readonly hasPlace?: true;
}

/** The result for one receipt. */
export type Settled = "ok" | "gone" | "stale" | "not-in-flight" | "too-long" | "cancelled";

/** The fairness counters of a standard queue with message groups. */
export interface FairnessCounts {
  readonly noisyGroups: number;
  /** The number of ready messages outside noisy groups. */
  readonly availableQuiet: number;
}

/** The number of messages of a queue in each state. */
export interface Counters {
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
}

/** The state or the result of a message. */
export interface MessageStatus {
  readonly status: "unknown" | "waiting" | "running" | "done" | "cancelled" | "dead" | "expired";
  readonly value: string;
  readonly progress: string;
  readonly failure: string;
}

/** What one step of a cancellation by filter has done with the matching messages, and where the next step starts. */
export interface ScanCounts {
  readonly cancelled: number;
  readonly running: number;
  readonly moving: number;
  readonly next: number;
}

/** Returns the `result` of the response to such a step. */
export function describeScan({ cancelled, running, moving, next }: ScanCounts): string {
  return `${cancelled} cancelled, ${running} running and ${moving} moving before ${next}`;
}

/** The response that a client observed. */
export type ClientResponse =
  | { readonly kind: "sent"; readonly messageIds: readonly MessageId[] }
  | { readonly kind: "granted"; readonly messages: readonly GrantedMessage[] }
  | { readonly kind: "settled"; readonly results: readonly Settled[] }
  | { readonly kind: "done"; readonly changed: boolean }
  /** The result of a command of job control, and the ids of the messages that it has sent. */
  | {
      readonly kind: "job";
      readonly result: string;
      readonly messageIds: readonly MessageId[];
      /** The sequence number at which a scan continues. */
      readonly next?: number;
      readonly claimed?: ClaimOutcome;
      /** For each parent that the command names, whether a closed parent waits at its address now. */
      readonly isClosed?: readonly boolean[];
    }
  | ({
      readonly kind: "result";
      readonly owner?: string | undefined;
      /** Set for a parent. */
      readonly children?: ChildCounts | undefined;
      /** Set if the response has the address of a waiting parent. */
      readonly isWaitingParent?: true;
      /** Set for a waiting parent from feature level 11 on. */
      readonly places?: { readonly isClosed: boolean; readonly sentTotal: number };
    } & MessageStatus)
  /** The progress of a move task. */
  | { readonly kind: "task"; readonly moved: number }
  | {
      readonly kind: "described";
      readonly attributes: AttributeValues;
      readonly counters: Counters;
      /** Absent if the response did not include them. */
      readonly fairness?: FairnessCounts;
    }
  | { readonly kind: "found"; readonly exists: boolean }
  | { readonly kind: "listed"; readonly queues: readonly string[] }
  /** The request was rejected and will never take effect. */
  | { readonly kind: "rejected"; readonly reason: string }
  /** The outcome is indeterminate: the client stopped waiting, and the request may have taken effect or still may. */
  | { readonly kind: "unknown" };

/** The start of a call. One call covers all retries on all nodes. */
export interface Invoked {
  readonly kind: "invoked";
  readonly call: number;
  readonly client: number;
  /** In ms, on a clock that all clients share. */
  readonly atMs: number;
  readonly operation: Operation;
  /** The earlier call that this one repeats with the same request id. */
  readonly repeats?: number;
  /** The request id that every retry of the call carries. */
  readonly requestKey?: string;
  /** The Raft group to which the call was sent, if it is a data group. */
  readonly raftGroup?: number;
  /** Set instead of `raftGroup` if the queue may have partitions, so that the node chooses the groups. */
  readonly isRouted?: true;
}

/** The end of a call. A call without this event is still in flight. */
export interface Completed {
  readonly kind: "completed";
  readonly call: number;
  readonly atMs: number;
  readonly response: ClientResponse;
  /** The node that responded. */
  readonly node?: number;
  /** Cluster time by the leader's clock when the response arrived. */
  readonly clusterTimeMs?: number;
  /** Whether the responding node was the leader. */
  readonly isFromLeader?: boolean;
  /** When the attempt began that got the response. */
  readonly attemptAtMs?: number;
  /** For a routed call, the Raft group that produced the response, unless several may have contributed to it. */
  readonly raftGroup?: number;
  /** For a routed receive, the id of the queue or partition that granted the messages. */
  readonly partition?: number;
  /** The longest delay that a fault had added to a link to the responding node. */
  readonly linkDelayMs?: number;
}

/** An invocation or a completion. */
export type HistoryEvent = Invoked | Completed;

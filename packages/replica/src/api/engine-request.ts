/**
 * The requests that an API endpoint sends to the leader of a Raft group, and the leader's replies. The same types are
 * used whether the leader is this node or a peer.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { ErrorCode, HotWorkerReport } from "@kqueuey/contract";
import type {
  CatalogueEntry,
  GrantedOutcome,
  InTransit,
  JobCounts,
  MoveTaskView,
  Outcome,
  Partition,
  QueueId,
  QueueView,
  ResultView,
  ScheduleView,
  Sequence,
  StoredMessage,
} from "@kqueuey/queue";
import type { InspectQuery, InspectResult } from "./inspect-query.ts";

/** A write, receive or read for a group's leader. */
export type EngineRequest =
  /** Any command except a receive, encoded by the queue package. */
  | ({ readonly kind: "command"; readonly command: Uint8Array } & Conditional)
  /** A receive command, and how long it may wait for the first message. */
  | ({
      readonly kind: "receive";
      readonly command: Uint8Array;
      readonly waitMs: number;
    } & Conditional)
  /** Linearizable reads. */
  | { readonly kind: "describe"; readonly queueId: QueueId }
  | { readonly kind: "moveTasks"; readonly queueId: QueueId }
  /** An inspection query. */
  | { readonly kind: "inspect"; readonly query: InspectQuery }
  | { readonly kind: "find"; readonly name: string }
  /** Asks whether a command with this request id hash was applied. It is sent only to data groups. */
  | { readonly kind: "isKnown"; readonly hash: Uint8Array }
  /** Like `find`, by the id of the queue or of a partition. */
  | { readonly kind: "locate"; readonly queueId: QueueId }
  /** Waits until a partition has messages to receive, for at most `waitMs`. */
  | {
      readonly kind: "watch";
      readonly queueId: QueueId;
      readonly waitMs: number;
      /** The number of the sender's waiting receives that this partition includes in its statistics. */
      readonly polls: number;
      /** How many of them come from a worker that has another one waiting. */
      readonly extraPolls?: number | undefined;
      /** Some of the workers from which they come. */
      readonly workers?: readonly WorkerName[] | undefined;
    }
  /** Asks whether a partition would treat a receive command as a retry. */
  | { readonly kind: "knowsReceive"; readonly command: Uint8Array }
  /** Asks how far a sealed partition has drained. */
  | { readonly kind: "drainStage"; readonly queueId: QueueId }
  /** Waits briefly until this node's replica of group 0 has every confirmed change. See metadata-barrier.ts. */
  | { readonly kind: "catchUp" }
  | ReportRequest
  | SchedulesRequest
  | ResultRequest
  | ResultsRequest
  | {
      readonly kind: "list";
      readonly prefix: string;
      readonly after: string;
      readonly limit: number;
    };

/** Tells a leader about a worker, without a log entry. The reply is `known` if the queue exists. */
export interface ReportRequest {
  readonly kind: "report";
  /** A queue without partitions, or a partition. */
  readonly queueId: QueueId;
  readonly worker: WorkerName;
  /** Its figures cover all partitions of the queue. */
  readonly report: HotWorkerReport | undefined;
  /** The leases that the worker is renewing. They may have ended. */
  readonly leases: readonly RenewedLease[];
}

/** A lease that a worker says it holds. */
export interface RenewedLease {
  readonly sequence: number;
  readonly token: number;
  /** In a request with a report, it is undefined if the job has not started. */
  readonly runningMs: number | undefined;
}

/** A linearizable read of the schedules of a queue. */
export interface SchedulesRequest {
  readonly kind: "schedules";
  readonly queueId: QueueId;
  /** Selects one schedule. If it is empty, the reply has up to `limit` schedules whose names follow `after`. */
  readonly name: string;
  readonly after: string;
  /** 1 to 100. A page of large definitions is shorter. */
  readonly limit: number;
}

/** A linearizable read of a message's status, which waits up to `waitMs` for its end. */
export interface ResultRequest {
  readonly kind: "result";
  /** The queue to which the message was sent. */
  readonly queueId: QueueId;
  /** The 16-byte message id. */
  readonly id: Uint8Array;
  readonly waitMs: number;
}

/** Like a `ResultRequest` for each id, but it ends with the first replies. */
export interface ResultsRequest extends Pick<ResultRequest, "queueId" | "waitMs"> {
  readonly kind: "results";
  readonly ids: readonly Uint8Array[];
}

/** The reply for the id at `index` of a `ResultsRequest`. */
export interface FoundResult {
  readonly index: number;
  readonly result: ResultView | undefined;
}

/** A request with an optional call id, which identifies it in log output. */
export type TracedRequest = EngineRequest & {
  readonly caller?: { readonly callId?: string | undefined } | undefined;
};

/** A request with any command except a receive. */
export type CommandRequest = Extract<TracedRequest, { readonly kind: "command" }>;

/** A request with a receive command. */
export type ReceiveRequest = Extract<TracedRequest, { readonly kind: "receive" }>;

/** Describes a completed request that another node forwarded to this one. */
export interface ServedCall {
  readonly callId: string;
  readonly from: NodeId;
  readonly requestKind: EngineRequest["kind"];
  readonly durationMs: number;
  /** The error code of a failure, or the kind of the reply. */
  readonly result: string;
}

interface Conditional {
  /**
   * Encodes the queue attributes against which the request was validated (see attribute-precondition.ts). If the
   * leader's attributes differ, it executes nothing and replies with `described`.
   */
  readonly precondition?: number | undefined;
  /**
   * True if the caller states that the command is not a retry. If another call has used its id, the leader executes
   * nothing and replies with `known`. It is set only for data groups.
   */
  readonly isFirstTry?: boolean | undefined;
  /** True if the caller states that the command is a retry, whose marked first attempt may still arrive. */
  readonly isRetry?: boolean | undefined;
  /**
   * For a partitioned queue, a 32-bit hash of the caller's request id. It selects the partition that stores a standard
   * send, and the one that a receive prefers. It is absent if the caller gave no request id. A receive carries it
   * to the leader of a partition only if it is a first attempt that a retry may replace.
   */
  readonly route?: number | undefined;
  /**
   * For a receive from a partitioned queue: true if a partition may have granted an earlier attempt. For a transfer:
   * true if an earlier attempt may have been stored so long ago that its deduplication key has ended.
   */
  readonly mayBeRetry?: boolean | undefined;
  /** For the long poll of a worker that handles one message per call, or the repetition of an abandoned receive. */
  readonly role?: PollRole | undefined;
  /** True for a send that delivers a message from an outbox. It frees as much as it stores, so full disks admit it. */
  readonly isTransfer?: boolean | undefined;
  /** For a delivery to slots, when its ages were measured on this node's clock. Each attempt updates the ages. */
  readonly agesAtMs?: number | undefined;
  /** True for a `complete` that shares its response with others, so that it must not wait for disk space. */
  readonly mustNotWait?: boolean | undefined;
}

/**
 * Lets a small backlog reach many workers. Each worker has one *primary* poll, which takes only its share of the
 * messages while other receives wait. Its further polls are *spare*, and are served after all other receives.
 *
 * A *replay* is a short poll that returns only what an earlier attempt has leased. Its caller is about to release those
 * messages and may exit at any moment, so it must not get new ones.
 */
export type PollRole = "primary" | "spare" | "replay";

/** Where one message of a send to a partitioned FIFO queue is stored. */
export interface SentMessage {
  /** The id of the partition. */
  readonly queueId: QueueId;
  readonly sequence: Sequence;
  /** True if another call is known to have stored the message. */
  readonly isDuplicate: boolean;
  /** Set if the message has replaced the waiting message of its slot. */
  readonly hasReplaced?: true;
  /** Set if the message duplicates a follow-up message or a slot's occupant, whose id this is. */
  readonly original?: StoredMessage;
}

/** The message counts of one partition. */
export interface PartitionDepth extends Pick<QueueView, "available" | "inFlight" | "delayed"> {
  readonly partition: Partition;
}

/**
 * The causes of failures to which the broker reacts. Nodes exchange these names, so they must not change.
 *
 * - `memory-full`: a node's memory budget refuses the command.
 * - `backlog-full`: the same, because the backlog of a topic has reached its share.
 * - `content-changed`: an earlier attempt has stored other messages under the request id.
 * - `partition-unavailable`: one partition of the queue is unavailable.
 * - `overloaded`: the request has waited too long at the leader.
 * - `no-quorum`: this node reaches no leader, or no quorum that could confirm its copy of the metadata.
 * - `partition-no-quorum`: the same, for one partition of the queue.
 */
export const FAILURE_REASONS = [
  "memory-full",
  "backlog-full",
  "content-changed",
  "partition-unavailable",
  "overloaded",
  "no-quorum",
  "partition-no-quorum",
] as const;

/** One of {@link FAILURE_REASONS}. */
export type FailureReason = (typeof FAILURE_REASONS)[number];

/** The reply to a request that failed. Clients see `code`. */
export interface Failure {
  readonly kind: "failed";
  readonly code: ErrorCode;
  readonly message: string;
  /** Distinguishes failures that share a code. */
  readonly reason?: FailureReason;
}

/** This node is not the group's leader, so the router retries at the leader. This reply never leaves the engine. */
export interface NotLeader {
  readonly kind: "not-leader";
  /** The leader, or 0 if it is unknown. */
  readonly leader: NodeId | 0;
}

/** The result of a successful receive: the leased messages (the grant) and their body records, in the same order. */
export interface Granted {
  readonly kind: "granted";
  /** `entries` and `offsets` are empty if the grant came from another node. */
  readonly grant: GrantedOutcome;
  /**
   * Complete body records, of which a batch record holds several messages. They share memory, so the caller must read
   * or copy them rather than retain them.
   */
  readonly records: readonly Uint8Array[];
  /**
   * True if the records are known to be intact, because they come from this node's memory or were verified when read.
   * False if another node sent them, in which case their checksums have not been verified since.
   */
  readonly checked: boolean;
  /** For a partitioned queue, the group of the partition that made the grant. */
  readonly group?: GroupId;
}

/** The result of an {@link EngineRequest}. */
export type EngineReply =
  | {
      readonly kind: "outcome";
      readonly outcome: Exclude<Outcome, GrantedOutcome>;
      /** Set by this node's router on the replayed outcome of a send that it submitted more than once. */
      readonly wasResent?: true;
    }
  | Granted
  /** The result of a send to a partitioned FIFO queue, in the order of its messages. */
  | { readonly kind: "sentEach"; readonly messages: readonly SentMessage[] }
  | {
      readonly kind: "described";
      readonly view: QueueView | undefined;
      /** Absent if all counts are 0. */
      readonly jobCounts?: JobCounts;
      /** Absent if the messages that have left the queue have reached their targets. */
      readonly inTransit?: InTransit;
      /** For a partitioned queue, what the counts were added up from. It has no wire format. */
      readonly depths?: readonly PartitionDepth[];
    }
  /** The number of messages or FIFO message groups that no receive has claimed. It is 0 if the watch expired. */
  | { readonly kind: "watched"; readonly receivable: number }
  /** The applied index of the replica that answers a `catchUp`. */
  | {
      readonly kind: "applied";
      readonly index: number;
      /** Set by this node's router if its replica has reached the index of a leader on another node. */
      readonly isCurrent?: boolean;
    }
  /** A partition reports `accepting` instead of `sealed` while it keeps a slot or a group. */
  | { readonly kind: "drained"; readonly stage: "accepting" | "sealed" | "quiet" | "finished" }
  /** The queue's most recent move tasks, newest first, or undefined if the queue does not exist. */
  | { readonly kind: "tasks"; readonly tasks: readonly MoveTaskView[] | undefined }
  | {
      readonly kind: "schedules";
      /** Ordered by name. Undefined if the queue is not in this group. */
      readonly schedules: readonly ScheduleView[] | undefined;
      readonly hasMore: boolean;
    }
  /** The result is undefined if the queue is not in this group. */
  | { readonly kind: "result"; readonly result: ResultView | undefined }
  | { readonly kind: "results"; readonly found: readonly FoundResult[] }
  | { readonly kind: "found"; readonly entry: CatalogueEntry | undefined }
  | { readonly kind: "known"; readonly isKnown: boolean }
  | { readonly kind: "listed"; readonly names: readonly string[] }
  | { readonly kind: "inspected"; readonly result: InspectResult }
  | Failure
  | NotLeader;

/** Creates a failure reply. */
export function failure(code: ErrorCode, message: string, reason?: FailureReason): Failure {
  return { kind: "failed", code, message, ...(reason !== undefined && { reason }) };
}

/** Replaces a rejection if the call may have had an effect. The new failure still reports a lack of memory. */
export function uncertainFailure(rejection: EngineReply, message: string): Failure {
  const reason = rejection.kind === "failed" ? rejection.reason : undefined;
  const lacksMemory = reason === "memory-full" || reason === "backlog-full";
  return failure("UNAVAILABLE", message, lacksMemory ? "memory-full" : undefined);
}

/** Identifies a call so that its caller can cancel it. */
export type RequestHandle = number;

/** Identifies a worker by the name that it gave, or else by its access key and address. */
export interface WorkerName {
  readonly text: string;
  readonly isName: boolean;
}

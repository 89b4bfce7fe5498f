/**
 * The messages that the nodes of a Raft group exchange. Each kind has its own interface, so no field changes its
 * meaning with the kind. The wire frame adds the group id and the cluster time.
 */
import type { Incarnation, LogIndex, NodeId, Term } from "@kqueuey/base";
import type { Entry, Identity } from "./types.ts";

/** Asks whether the recipient would vote for the sender in `term`. It changes no state (dissertation §9.6). */
export interface PreVoteRequest {
  readonly kind: "pre-vote-request";
  readonly from: NodeId;
  readonly to: NodeId;
  /** The term in which the sender would campaign: its current term plus one. */
  readonly term: Term;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly identity: Identity;
}

/** The response to a pre-vote. `term` is the requested term if granted, and the sender's own term otherwise. */
export interface PreVoteResponse {
  readonly kind: "pre-vote-response";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  readonly granted: boolean;
  readonly identity: Identity;
}

/** RequestVote (paper §5.2, §5.4.1). */
export interface VoteRequest {
  readonly kind: "vote-request";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /**
   * True if the leader requested this election. Voters may then vote even though they heard from the leader recently.
   */
  readonly transfer: boolean;
  readonly identity: Identity;
}

/** The response to RequestVote. */
export interface VoteResponse {
  readonly kind: "vote-response";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  readonly granted: boolean;
  readonly identity: Identity;
}

/** AppendEntries, possibly empty (paper §5.3). It holds up to one frame (256 KiB) or a single larger entry. */
export interface AppendRequest {
  readonly kind: "append-request";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  /** The position of the entry that precedes `entries`. */
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
  /** The leader's commit index. */
  readonly commit: LogIndex;
}

/** Acknowledges that the sender's log is durable and matches the leader's log up to `match`. */
export interface AppendAccepted {
  readonly kind: "append-accepted";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  readonly match: LogIndex;
  readonly identity: Identity;
}

/** Reports that the sender's log does not contain the (prevIndex, prevTerm) of an append. */
export interface AppendRejected {
  readonly kind: "append-rejected";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  /** The `prevIndex` of the rejected append. */
  readonly rejected: LogIndex;
  /** The sender's highest index at or below `rejected` that could match the leader's log. */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  readonly identity: Identity;
}

/** Asserts leadership between appends, and carries the round number of pending linearizable reads. */
export interface Heartbeat {
  readonly kind: "heartbeat";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  readonly commit: LogIndex;
  /**
   * The number of the latest ReadIndex round (see read-index.ts), or 0 if there has been none. The response echoes it.
   */
  readonly round: number;
}

/** Confirms the recipient's leadership of `term`. With a higher term, it makes a deposed leader step down. */
export interface HeartbeatResponse {
  readonly kind: "heartbeat-response";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  readonly round: number;
  readonly identity: Identity;
}

/** Tells the target of a leadership transfer to start an election immediately (dissertation §3.10). */
export interface TimeoutNow {
  readonly kind: "timeout-now";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
}

/** Assigns a new incarnation to the recipient. It is sent once the corresponding membership entry is committed. */
export interface Readmit {
  readonly kind: "readmit";
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  readonly incarnation: Incarnation;
  /** The recipient's boot number. Any other boot of that node must ignore the message. */
  readonly boot: number;
}

/** Any message of the Raft protocol. */
export type RaftMessage =
  | PreVoteRequest
  | PreVoteResponse
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendAccepted
  | AppendRejected
  | Heartbeat
  | HeartbeatResponse
  | TimeoutNow
  | Readmit;

/** The discriminant of {@link RaftMessage}. */
export type RaftMessageKind = RaftMessage["kind"];

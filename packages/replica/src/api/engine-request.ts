/**
 * The requests that an API endpoint sends to the leader of a Raft group, and the leader's replies. The same types are
 * used whether the leader is this node or a peer.
 */
import type { NodeId } from "@kqueuey/base";
import type { ErrorCode } from "@kqueuey/contract";
import type {
  CatalogueEntry,
  GrantedOutcome,
  MoveTaskView,
  Outcome,
  QueueId,
  QueueView,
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
  /** An inspection query. It is sent only to a leader that has the `looks` feature. */
  | { readonly kind: "inspect"; readonly query: InspectQuery }
  | { readonly kind: "find"; readonly name: string }
  /** Asks whether a command with this request id hash was applied. It is sent only to data groups. */
  | { readonly kind: "isKnown"; readonly hash: Uint8Array }
  | {
      readonly kind: "list";
      readonly prefix: string;
      readonly after: string;
      readonly limit: number;
    };

/** A request with an optional call id, which identifies it in log output. */
export type TracedRequest = EngineRequest & {
  readonly caller?: { readonly callId?: string | undefined } | undefined;
};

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
   * True if the caller states that the command is not a retry. If the leader knows its request id, it executes nothing
   * and replies with `known`. It is set only for data groups.
   */
  readonly isFirstTry?: boolean | undefined;
}

/** The reason why a request failed. Clients see `code`. */
export interface Failure {
  readonly kind: "failed";
  readonly code: ErrorCode;
  readonly message: string;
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
  /** Complete body records. They share memory, so the caller must read or copy them rather than retain them. */
  readonly records: readonly Uint8Array[];
  /**
   * True if the records are known to be intact, because they come from this node's memory or were verified when read.
   * False if another node sent them, in which case their checksums have not been verified since.
   */
  readonly checked: boolean;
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
  | { readonly kind: "described"; readonly view: QueueView | undefined }
  /** The queue's most recent move tasks, newest first, or undefined if the queue does not exist. */
  | { readonly kind: "tasks"; readonly tasks: readonly MoveTaskView[] | undefined }
  | { readonly kind: "found"; readonly entry: CatalogueEntry | undefined }
  | { readonly kind: "known"; readonly isKnown: boolean }
  | { readonly kind: "listed"; readonly names: readonly string[] }
  | { readonly kind: "inspected"; readonly result: InspectResult }
  | Failure
  | NotLeader;

/** Creates a failure reply. */
export function failure(code: ErrorCode, message: string): Failure {
  return { kind: "failed", code, message };
}

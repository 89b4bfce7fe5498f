/** The synchronous results of Raft's methods and its status report. Rejections are values, never exceptions. */
import type { Incarnation, LogIndex, NodeId, Term } from "@kqueuey/base";
import type { RoleKind } from "./ready.ts";
import type { MemberRole, Membership } from "./types.ts";

/** On success, the batch occupies the entries from `firstIndex` on, provided that they commit with `term`. */
export type ProposeResult =
  | { readonly ok: true; readonly firstIndex: LogIndex; readonly term: Term }
  | { readonly ok: false; readonly reason: "not-leader" | "transferring" | "full" };

/** On success, a `ReadState` with the same context follows, unless leadership is lost first. */
export type ReadIndexResult =
  { readonly ok: true } | { readonly ok: false; readonly reason: "not-leader" | "full" };

/** The target of a leadership transfer that has started, or the reason why none started. */
export type TransferResult =
  | { readonly ok: true; readonly to: NodeId }
  | {
      readonly ok: false;
      readonly reason: "not-leader" | "not-a-voter" | "transferring" | "no-target";
    };

/** The reason why a leader should step down. */
export type StepDownReason = "slow-disk" | "loop-delay" | "low-memory" | "shutdown";

/** One step of a membership change. Changing several voters at once uses joint consensus. */
export type MemberChange =
  /** Adds a node that is promoted to voter automatically once it has caught up. */
  | { readonly kind: "add"; readonly id: NodeId }
  | { readonly kind: "add-learner"; readonly id: NodeId }
  /** Promotes a learner that has caught up to voter. */
  | { readonly kind: "promote"; readonly id: NodeId }
  /** Demotes a voter to learner. */
  | { readonly kind: "demote"; readonly id: NodeId }
  | { readonly kind: "remove"; readonly id: NodeId };

/** The steps that one membership entry applies together. */
export type MembershipChange = readonly MemberChange[];

/** The position of the membership entry, or the reason why the change was rejected. */
export type MembershipChangeResult =
  /** The change is complete when `index` commits or, if `joint`, when the group then leaves joint consensus. */
  | { readonly ok: true; readonly index: LogIndex; readonly term: Term; readonly joint: boolean }
  | {
      readonly ok: false;
      /**
       * - `in-progress`: the previous change is not committed yet.
       * - `not-ready`: no entry of this term is committed yet.
       * - `lagging`: a learner to be promoted has not caught up.
       * - `unhealthy`: the reachable voters would not form a quorum, so the change could not commit.
       * - `invalid`: see `detail`.
       */
      readonly reason:
        | "not-leader"
        | "transferring"
        | "in-progress"
        | "not-ready"
        | "lagging"
        | "unhealthy"
        | "invalid";
      readonly detail: string;
    };

/** The leader's view of one peer. */
export interface PeerStatus {
  readonly id: NodeId;
  readonly incarnation: Incarnation;
  readonly role: MemberRole | "outgoing" | "leaving";
  readonly state: "probe" | "replicate" | "snapshot";
  readonly match: LogIndex;
  readonly next: LogIndex;
  /** True if the peer's current incarnation responded within the maximum election timeout. */
  readonly active: boolean;
}

/** A point-in-time report of one node's Raft state. */
export interface RaftStatus {
  readonly id: NodeId;
  readonly incarnation: Incarnation;
  /** True while the node awaits admission or readmission. It neither votes nor counts towards a quorum. */
  readonly probation: boolean;
  readonly role: RoleKind;
  readonly term: Term;
  readonly vote: NodeId | 0;
  /** True if the term and the vote are durable. No message reveals them before that. */
  readonly voteIsDurable: boolean;
  readonly leader: NodeId | 0;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** The highest index that is durable on this node. */
  readonly durable: LogIndex;
  /** The last index of the log when this process started. */
  readonly bootLastIndex: LogIndex;
  /** The current membership, committed or not. */
  readonly membership: Membership;
  readonly membershipCommitted: boolean;
  /** The nodes whose latest vote or vote request was ignored because they lost acknowledged entries. */
  readonly amnesiacs: readonly NodeId[];
  /** The target of the leadership transfer in progress, or 0 if there is none. */
  readonly transferTo: NodeId | 0;
  /** The bytes of entries cached in memory. */
  readonly tailBytes: number;
  /** On the leader, the bytes of proposed entries that are not committed yet. */
  readonly uncommittedBytes: number;
  /** Empty unless this node is the leader. */
  readonly peers: readonly PeerStatus[];
}

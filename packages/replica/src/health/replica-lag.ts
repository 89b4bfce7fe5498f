/**
 * Decides which replicas are *behind*. A replica is behind while it receives or installs a snapshot, and while it has
 * not stored and applied an entry that was committed ten seconds ago. If another node stopped, its group would have to
 * wait for that replica, so it does not count towards the failures that the group tolerates.
 * Each node judges its own replicas.
 */
import type { GroupId, LogIndex, Term } from "@kqueuey/base";
import type { RaftStatus } from "@kqueuey/raft";
import type { GroupsReport } from "../wire/group-report.ts";
import { BEHIND_AFTER_MS, CommitHistory } from "./commit-history.ts";

/** The condition of a node that would be ready if none of its replicas were behind. */
export const REPLICA_BEHIND = "replica.behind";

const INSTALLING = "catching up: the replica is receiving a snapshot";
const LACKING = `catching up: the replica lacks entries that were committed over ${BEHIND_AFTER_MS / 1_000} seconds ago`;
const NOT_WRITTEN = `${LACKING}, because the disk has not written them`;

/** The part of a replica that {@link ReplicaLag} reads. */
export interface LaggingReplica {
  readonly group: GroupId;
  readonly raft: { status(): Pick<RaftStatus, "applied" | "durable"> };
  readonly snapshots: { readonly isReceiving: boolean };
}

/** The commit histories of all groups, as one node has observed them. */
export class ReplicaLag {
  readonly #histories = new Map<GroupId, CommitHistory>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Records the progress of the leaders in a report. The report must be recent, or old entries would seem new. */
  recordReport({ replicas }: GroupsReport): void {
    for (const { group, term, applied, leader } of replicas)
      if (leader !== undefined) this.recordCommit(group, term, applied);
  }

  /** Records that a group's entries up to `applied` are committed. */
  recordCommit(group: GroupId, term: Term, applied: LogIndex): void {
    const history = this.#histories.get(group) ?? new CommitHistory();
    this.#histories.set(group, history);
    history.record(term, applied, this.#nowMs());
  }

  /** Explains to an operator why a replica of this node is behind, or returns undefined if it is not. */
  whyBehind({ group, raft, snapshots }: LaggingReplica): string | undefined {
    if (snapshots.isReceiving) return INSTALLING;
    const { applied, durable } = raft.status();
    const overdue = this.#histories.get(group)?.overdueIndex(this.#nowMs()) ?? 0;
    if (applied < overdue) return LACKING;
    // A follower applies committed entries from memory, even while its disk is stalled.
    return durable < overdue ? NOT_WRITTEN : undefined;
  }
}

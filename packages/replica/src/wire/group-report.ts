/** The report in which a node tells its peers about its replicas of data groups. */
import type { ClusterTimeMs, GroupId, LogIndex, Term } from "@kqueuey/base";
import type { Membership } from "@kqueuey/raft";

/** What only the leader of a data group reports. */
export interface LeaderReport {
  /** The group's cluster time when the report was built. */
  readonly clusterTime: ClusterTimeMs;
  /** The epoch of the placement that the group has applied, or 0. */
  readonly epoch: number;
  /** The membership, if it is committed, is not joint, and this leader has applied an entry of its own term. */
  readonly membership: Membership | undefined;
}

/** The state of one replica of a data group. */
export interface ReplicaReport {
  readonly group: GroupId;
  readonly term: Term;
  readonly applied: LogIndex;
  /** True if the replica is a voter whose acknowledgements the group's leader counts. */
  readonly isCounted: boolean;
  /** Defined if this replica is the leader. */
  readonly leader: LeaderReport | undefined;
}

/** A node's report. */
export interface GroupsReport {
  /** The boot number of the node's process. */
  readonly boot: number;
  /** The highest index of group 0 that the node has applied or has heard that another node applied. */
  readonly metadataIndex: LogIndex;
  /** The node's replicas of data groups, ordered by group. */
  readonly replicas: readonly ReplicaReport[];
}

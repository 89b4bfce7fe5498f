/** Public types for the status of a cluster, its nodes and its Raft groups. */

/** The members and the leader of a cluster, from {@link ClusterClient.clusterStatus}. */
export interface ClusterStatus {
  readonly clusterId: string;
  /** A random value that distinguishes this cluster from others with the same id. */
  readonly identity?: string;
  /** The node id of the leader, or `undefined` while there is none. */
  readonly leader: number | undefined;
  /** The current Raft term. */
  readonly term: number;
  readonly nodes: readonly NodeStatus[];
  /** The names of the queues that are paused. */
  readonly pausedQueues: readonly string[];
  /** Set if the caller's access key has the right `inspect` and no right to change anything. */
  readonly inspectsOnly?: boolean;
  /** Set if the caller's access key has no right on any queue. A queue's policy may still grant it one. */
  readonly seesNoQueues?: boolean;
  /** How many more nodes may fail now without making any queue unavailable. */
  readonly failuresTolerated?: number;
  /** The Raft groups, ordered by id. Every cluster has group 0. */
  readonly groups?: readonly GroupStatus[];
}

/** The status of one cluster member. */
export interface NodeStatus {
  /** The node id. */
  readonly id: number;
  /**
   * One of `leader`, `follower`, `candidate`, `learner`, `probation` and `unknown`. A node on probation has lost Raft
   * state, and does not vote until the leader readmits it.
   */
  readonly role: string;
  /** The URL at which clients reach the node. */
  readonly clientUrl: string;
  /** The address at which other nodes reach the node. */
  readonly peerAddress: string;
  /** The node's zone. Absent if it has none. */
  readonly zone?: string;
  /** The release that the node runs. Absent while it is unknown. */
  readonly version?: string;
  /** The index of the last Raft log entry that the node is known to have applied. */
  readonly appliedIndex: number;
  readonly healthy: boolean;
  /** Set if an operator has drained the node, so that clients are routed to the others. */
  readonly drained?: boolean;
  /** Problems that the node reports while it keeps running, such as `disk.full`. Empty if it reports none. */
  readonly conditions: readonly string[];
  /** When the first of the node's certificates or their CAs expires, in Unix milliseconds. Absent without TLS. */
  readonly certificateEndsAtMs?: number;
}

/** One Raft group: a set of nodes that replicate the same queues. The lists hold node ids in ascending order. */
export interface GroupStatus {
  readonly id: number;
  /** The node id of the group's leader, or `undefined` while there is none. */
  readonly leader: number | undefined;
  /** The nodes that have a replica, including those in `joining` and `leaving`. */
  readonly replicas: readonly number[];
  /** The voters that count toward the quorum now. */
  readonly ready: readonly number[];
  /** The nodes to which the group is being copied. */
  readonly joining: readonly number[];
  /** The nodes whose replicas are removed once the copies are complete. */
  readonly leaving: readonly number[];
  /** The number of voters that the group should have. */
  readonly replicasWanted: number;
  /** Whether enough voters are reachable to elect a leader. */
  readonly hasQuorum: boolean;
  /** How many of the nodes in `ready` may fail without stopping the group. */
  readonly failuresTolerated: number;
  /** True while the group is being created. It has no queues yet. */
  readonly isFounding: boolean;
}

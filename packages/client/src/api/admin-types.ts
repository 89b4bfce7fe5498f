/** The public types of the client that administers a cluster. */
import type { CallOptions } from "./call-options.ts";

/**
 * Administers the members, access keys, backups and lost messages of one cluster. Its access key needs the right
 * `admin`. One reachable address is enough. A call is retried until its timeout, for example during an election. The
 * three calls that create a secret are not repeated after a lost response, and reject with `OUTCOME_UNKNOWN` instead.
 */
export interface ClusterAdmin {
  /** Returns the members as the leader sees them, the open invitations and the feature level. */
  listMembers(options?: CallOptions): Promise<ClusterMembers>;
  /** Creates a token with which one new node can join. `lastsMs` is one minute to seven days. Default: one hour. */
  inviteMember(
    options?: CallOptions & {
      readonly replaces?: number | undefined;
      readonly lastsMs?: number | undefined;
    },
  ): Promise<Invitation>;
  /** Revokes the unused token of an invited node. */
  revokeInvitation(node: number, options?: CallOptions): Promise<void>;
  /** Removes a node permanently, or only returns the effect if `dryRun` is set. Rejects with `UNSAFE`. */
  removeMember(
    node: number,
    options?: CallOptions & { readonly dryRun?: boolean },
  ): Promise<RemovalPlan>;
  /** Moves clients and leadership off a node, or returns the node to service if `undo` is set. */
  drainMember(node: number, options?: CallOptions & { readonly undo?: boolean }): Promise<void>;
  /** Makes a voter the leader. */
  transferLeadership(node: number, options?: CallOptions): Promise<void>;
  /** Raises the feature level, after which no node can be rolled back. Rejects with `UNSAFE` while a node is older. */
  upgradeCluster(options?: CallOptions): Promise<{ readonly level: number }>;
  /** Returns the replica moves in progress and the steps that follow them. */
  getPlan(options?: CallOptions): Promise<PlacementPlan>;
  /** Stops or resumes replica moves, or sets the replication factor to 3 or 5. An omitted setting keeps its value. */
  changePlan(
    options: CallOptions & {
      readonly stopped?: boolean | undefined;
      readonly replicas?: number | undefined;
    },
  ): Promise<PlacementPlan>;
  /**
   * Assesses a data group that has permanently lost its quorum. With `from`, the most advanced survivor, the group
   * continues from that node and loses what only the lost nodes had. With `empty`, if there is no survivor, it loses all
   * its messages. Rejects with `UNSAFE` while the group has a leader or a reachable quorum.
   */
  recoverGroup(
    group: number,
    options?: CallOptions & {
      readonly from?: number | undefined;
      readonly empty?: boolean | undefined;
    },
  ): Promise<GroupRecovery>;

  /** Returns one page of access keys, ordered by id. `limit` is 1 to 1,000. Default: 1,000. */
  listKeys(
    options?: CallOptions & { readonly after?: string | undefined; readonly limit?: number },
  ): Promise<AccessKeyPage>;
  /** Returns one access key without its secret. */
  getKey(id: string, options?: CallOptions): Promise<AccessKeyInfo & WithAuthMode>;
  /** Creates an access key with rights such as `send:orders-*`. */
  createKey(
    id: string,
    options: CallOptions & {
      readonly allow: readonly string[];
      readonly limits?: AccessKeyLimits | undefined;
      /** The lifetime of the key, which a rotation does not extend. An administrator's key cannot have one. */
      readonly expiresInMs?: number | undefined;
    },
  ): Promise<NewAccessKey>;
  /**
   * Replaces all rights of an access key. If `limits` is given, it replaces all limits, and an empty `allow` keeps the
   * rights. The key keeps its secret. A key that has neither `admin` nor `all` cannot gain them.
   */
  updateKey(
    id: string,
    options: CallOptions & {
      readonly allow: readonly string[];
      readonly limits?: AccessKeyLimits | undefined;
    },
  ): Promise<AccessKeyInfo & WithAuthMode>;
  /** Gives an access key a new secret. The old one stays valid for `keepOldMs`, at most 90 days. Default: one day. */
  rotateKey(
    id: string,
    options?: CallOptions & { readonly keepOldMs?: number },
  ): Promise<NewAccessKey>;
  /** Revokes an access key. */
  revokeKey(id: string, options?: CallOptions): Promise<WithAuthMode>;
  /** Re-encrypts all secrets with the first sealing key, and returns the number of access keys. */
  resealKeys(options?: CallOptions): Promise<{ readonly resealed: number } & WithAuthMode>;
  /**
   * Creates the administrator's access key and makes every node require a key. The caller chooses the secret, 40 to 128
   * random letters, digits, hyphens and underscores, so that a lost response cannot lock it out.
   */
  secureCluster(
    id: string,
    options: CallOptions & { readonly secret: string },
  ): Promise<NewAccessKey>;

  /**
   * Starts to stream a backup file that includes every write confirmed before the call. Followers are used before
   * the leader, in ascending order of `rank`. Rejects with `THROTTLED` while they all serve other backups, and with the
   * node's id in `details.node` if a node fails. The timeout covers only finding the cluster. Abort `signal` to close a
   * stream that is not read to its end. The leader is also a candidate if every follower has the rank `Infinity`.
   */
  openBackup(
    options?: CallOptions & { readonly rank?: (node: number) => number },
  ): Promise<BackupStream>;
  /** Records where a completed backup is stored, and the Unix time of its state, for the cluster status. */
  recordBackup(place: string, madeAtMs: number, options?: CallOptions): Promise<void>;

  /** Returns the messages whose bodies are corrupt on every reachable node. */
  listLostMessages(options?: CallOptions): Promise<LostMessages>;
  /** Deletes 1 to 1,000 lost messages permanently. */
  discardLostMessages(messages: readonly LostMessage[], options?: CallOptions): Promise<void>;
}

/** A member of the cluster as the leader sees it. */
export interface ClusterMember {
  readonly id: number;
  /** `leader`, `voter`, `learner`, `joining` or `leaving`. */
  readonly role: string;
  readonly peerAddress: string;
  readonly clientUrl: string;
  readonly healthy: boolean;
  readonly drained: boolean;
  /** Empty if the node has no zone. */
  readonly zone: string;
  /** The number of Raft log entries by which the node lags the leader. */
  readonly behind: number;
}

/** An invitation whose token can still be used. */
export interface OpenInvitation {
  /** The id that the new node gets. */
  readonly node: number;
  readonly replaces?: number | undefined;
  /** The Unix time at which the token expires. */
  readonly endsMs: number;
  /** The id of the access key that created the invitation. */
  readonly createdBy?: string | undefined;
}

/** The membership of a cluster. */
export interface ClusterMembers {
  readonly nodes: readonly ClusterMember[];
  readonly invitations: readonly OpenInvitation[];
  /** The current feature level. */
  readonly level: number;
  /** The next feature level, if every member supports it. */
  readonly next: number | undefined;
  /** The members that block the next level because they run an older version or are unreachable. */
  readonly missing: readonly number[];
  /** A warning if the loss of one zone would cost the cluster its quorum. */
  readonly risk: string | undefined;
}

/** A new invitation. Its token cannot be retrieved again. */
export interface Invitation {
  readonly token: string;
  /** The id that the new node gets. */
  readonly nodeId: number;
  /** The Unix time at which the token expires. */
  readonly endsMs: number;
  /** The arguments of `kqueuey serve` that give the new node the cluster's security settings. */
  readonly flags: readonly string[];
}

/** The effect of removing a node. */
export interface RemovalPlan {
  /** The effect in one sentence. */
  readonly does: string;
  readonly votersAfter: number;
  /** How many of the remaining voters may fail without an interruption. */
  readonly mayFailAfter: number;
  /** A warning if the remaining voters would not survive the loss of one zone. */
  readonly risk: string | undefined;
}

/** The work of the planner, which places the replicas of the Raft groups on the nodes. */
export interface PlacementPlan {
  /** Always true, because every cluster has data groups. */
  readonly hasGroups: boolean;
  /** The replication factor. */
  readonly replicas: number;
  /** True if an operator has stopped the planner. Steps in progress still finish. */
  readonly stopped: boolean;
  readonly running: readonly PlacementStep[];
  /** The first steps that follow if the cluster stays as it is and the planner runs. */
  readonly next: readonly PlacementStep[];
  /** The nodes that are down and still have replicas. */
  readonly down?: readonly {
    readonly node: number;
    /** The time until the planner gives up on the node and moves its replicas. It is 0 once that time has passed. */
    readonly deadInMs: number;
    /** What happens to the node's replicas, in one sentence. */
    readonly description: string;
  }[];
  /** The first steps that follow `next` if the nodes that are down do not return in time. */
  readonly later?: readonly PlacementStep[];
  /**
   * How many queues each node leads. Each partition that takes new messages counts as one queue, and topics and managed
   * dead-letter queues are not counted.
   */
  readonly leaders?: readonly { readonly node: number; readonly queues: number }[];
}

/** One step of a {@link PlacementPlan}. */
export interface PlacementStep {
  /** `found`, `move`, `prefer`, `promote` or `demote`. */
  readonly kind: string;
  readonly group: number;
  /** The node that loses a replica or its vote. */
  readonly from?: number | undefined;
  /** The node that gains a replica, a vote or the leadership. */
  readonly to?: number | undefined;
  /** The step and its reason in one sentence. */
  readonly description: string;
}

/** The limits of an access key. The first three apply per node. */
export interface AccessKeyLimits {
  readonly callsPerSecond?: number | undefined;
  readonly bytesPerSecond?: number | undefined;
  readonly connections?: number | undefined;
  readonly queues?: number | undefined;
}

/** An access key without its secret. Times are in RFC 3339 format. */
export interface AccessKeyInfo {
  readonly id: string;
  readonly allow: readonly string[];
  readonly limits?: AccessKeyLimits | undefined;
  readonly createdAt: string;
  readonly createdBy: string;
  readonly rotatedAt?: string | undefined;
  /** The time until which the previous secret also works. */
  readonly oldSecretUntil?: string | undefined;
  /** The time from which the key is rejected. */
  readonly expiresAt?: string | undefined;
}

/** Part of every result about access keys, because keys have no effect while authentication is off. */
export interface WithAuthMode {
  /** The node's authentication mode: `off` or `all`. */
  readonly auth: string;
}

/** An access key with its new secret, which cannot be retrieved again. */
export interface NewAccessKey extends AccessKeyInfo, WithAuthMode {
  readonly secret: string;
  /** Whether the stored secret is encrypted with the operator's sealing key. */
  readonly sealed: boolean;
}

/** One page of access keys. */
export interface AccessKeyPage extends WithAuthMode {
  readonly keys: readonly AccessKeyInfo[];
  /** Set if more keys may follow. Pass it as `after` to get the next page. */
  readonly nextAfter: string | undefined;
}

/** The bytes of a backup file and the node that serves them. */
export interface BackupStream {
  /** The node's id, or 0 if it is unknown. */
  readonly node: number;
  readonly source: AsyncIterable<Uint8Array>;
}

/** A message whose body is corrupt on every reachable node. */
export interface LostMessage {
  readonly queue: string;
  readonly messageId: string;
  /** The Raft log entry that held the body. */
  readonly entry: number;
  /** The body's offset in that entry. */
  readonly offset: number;
  /** The Raft group to whose log `entry` refers, unless it is group 0. */
  readonly group?: number;
}

/** The total number of lost messages, and at most 1,000 of them. */
export interface LostMessages {
  readonly count: number;
  readonly messages: readonly LostMessage[];
  /** The Raft groups that could not be checked because they have no leader, if there are any. */
  readonly uncheckedGroups?: readonly number[];
}

/** The state of a data group that lost its quorum. */
export interface GroupRecovery {
  readonly group: number;
  /** False if the group was only assessed. */
  readonly recovered: boolean;
  /** The reachable replicas that had data, with their last log entries. The most advanced one comes first. */
  readonly survivors: readonly {
    readonly node: number;
    readonly term: number;
    readonly entry: number;
  }[];
  /** The group's nodes that were unreachable or had no data. */
  readonly lostNodes: readonly number[];
  /** The nodes of the recovered group. */
  readonly nodes: readonly number[];
  /** The names of the group's queues. */
  readonly queues: readonly string[];
  /**
   * The parents that were waiting when the group was recovered, if there were any. They may have lost places that the
   * handlers of their children had added.
   */
  readonly waitingParents?: {
    /** Undefined if the parents could not be read. */
    readonly count: number | undefined;
    /** At most 100 of them. */
    readonly first: readonly { readonly queue: string; readonly messageId: string }[];
  };
}

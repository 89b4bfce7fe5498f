/** The configuration of a node engine, and the events that it reports to its host. */
import type { GroupId, NodeId, WaitLimits } from "@kqueuey/base";
import type { DrainWindows, QueueMachine } from "@kqueuey/queue";
import type { Entry, RaftConfig, SoftState } from "@kqueuey/raft";
import type { GroupStoreLimits, MemberAddress, OpenRejection, SyncMode } from "@kqueuey/storage";
import type { EmptyReceiveEvents } from "./empty-receive.ts";
import type { ServedCall } from "./engine-request.ts";

/** The settings of one node. */
export interface NodeConfig {
  readonly id: NodeId;
  /** The 16-byte cluster id. */
  readonly clusterId: Uint8Array;
  /** The initial members, including this node. After a membership change, the data directory takes precedence. */
  readonly initialMembers: readonly NodeId[];
  /** The initial members' addresses. If given, they are stored, and opening with different members fails. */
  readonly addresses?: readonly MemberAddress[];
  /** True if the cluster already exists without this node, which joins it if its data directory is empty. */
  readonly joins?: boolean;
  /** Keeps the cluster at this feature level, so that a test can write older data and then migrate it. */
  readonly pinnedLevel?: number | undefined;
  /**
   * Allows this node to create a new cluster when its directory and those of a majority are empty, even though the
   * remaining nodes do not respond.
   */
  readonly bootstrap: boolean;
  /**
   * Lets a new or restarted cluster elect its leaders as soon as all its members are running. The simulator leaves this
   * off, so that its recorded plans keep their timing.
   */
  readonly electsEarly: boolean;
  /**
   * Lets the node continue without a data replica that cannot apply an entry or load its checkpoint. Only the real
   * server sets it, so that such a bug still fails a simulation or a test.
   */
  readonly containsFaults: boolean;
  readonly raft: Partial<Omit<RaftConfig, "id">>;
  readonly limits: ReplicaLimits;
  /** The settings of placement. */
  readonly placement?: {
    /** Founds no data groups and leaves the membership alone, for tests of a single Raft group. */
    readonly isDisabled?: boolean;
    /** A node that is down for this long loses its replicas. The default is ten minutes. */
    readonly deadAfterMs?: number;
    /**
     * A leader hands over to a more preferred node that has been caught up for this long. The default is 30 s, or a
     * quarter of `deadAfterMs` if that is less.
     */
    readonly handOverAfterMs?: number;
  };
  readonly store: Partial<GroupStoreLimits>;
  readonly walSegmentBytes: number;
  /** Returns how WAL writes are made durable. It is called when the data directory is opened. */
  walSyncMode(): SyncMode;
  /** How long a call waits for the leader's response. */
  readonly requestTimeoutMs: number;
  /** The maximum number of calls in flight. */
  readonly callsMax: number;
  /** Returns the client URL that this node advertises to its peers. */
  clientUrl(): string;
  /**
   * Returns the names of this node's current conditions (problems such as `disk.full`), for its peers to display. The
   * names must not contain commas. A host that does not monitor conditions passes undefined, and its node sends none.
   */
  readonly conditions: (() => readonly string[]) | undefined;
  /** Returns opaque node information for operators. It must be short, because it is sent twice a second. */
  nodeInfo(): string;
}

/** The limits of a replica. The replicas of a node share the first two (see shared-budgets.ts). */
export interface ReplicaLimits {
  /** The maximum number of long polls that wait at one node. */
  readonly waitingPollsMax: number;
  /** The maximum bytes of accepted commands that are not yet applied. Beyond it, callers are throttled. */
  readonly proposedBytesMax: number;
  /** The memory budget for the state of all replicas on the node. It is unlimited by default. */
  readonly memoryBytesMax?: number;
  /** The part of that budget that may be on the JavaScript heap. By default, all of it may. */
  readonly heapBytesMax?: number;
  /** A checkpoint is due when this many bytes of entries have been written since the last one. */
  readonly checkpointEveryBytes: number;
  /** If a write takes longer than this, the leader transfers leadership, provided that its followers are faster. */
  readonly slowSyncMs: number;
  /** True if the host has a virtual clock that skips idle time. A gap between log entries is then no outage. */
  readonly skipsIdleTime?: boolean;
  /** How long a sealed partition recognises repeated sends. Only tests shorten the times that the guarantees state. */
  readonly drainWindows?: DrainWindows | undefined;
  /** Only tests set these limits, so that a few clients overload a leader. */
  readonly pacing?: PacingLimits | undefined;
  /** The largest entry that batching may build. Only tests set it, because real WAL segments hold any entry. */
  readonly batchBytesMax?: number;
}

/** How much new work a leader starts, and how long the rest may wait. See leader/new-work.ts. */
export interface PacingLimits {
  readonly callsPerRun: number;
  readonly runsInFlight: number;
  readonly waits: WaitLimits;
}

/** The callbacks through which the engine notifies its host. */
export interface NodeEvents extends EmptyReceiveEvents {
  /** The engine has stopped on a fatal error, and the process must exit. */
  fatal(reason: string): void;
  /**
   * The data directory cannot be used, and the process must exit. Data in a newer format may be found only after the
   * node has started.
   */
  openRejected(rejection: OpenRejection): void;
  /** Reports the members and their addresses, ordered by id, at startup and after each change. */
  members(members: readonly MemberAddress[]): void;
  /** Writes an event to the log output. */
  log(
    level: "info" | "warn" | "error",
    event: string,
    fields: Readonly<Record<string, string | number>>,
  ): void;
  /** Reports the completion of a request that another node forwarded. */
  served(call: ServedCall): void;
  /** Reports a change of a group's role, leader or term. */
  roleChanged(group: GroupId, state: SoftState): void;
  /** Reports that a checkpoint started, or that it ended, successfully or not. */
  checkpointing(group: GroupId, running: boolean): void;
  /** Reports an applied entry, for auditing. `machine` is the state after it and must not be modified. */
  applied(group: GroupId, entry: Entry, machine: QueueMachine): void;
}

/** What a node is told before it starts, and whom it tells what happens. */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Entry, RaftConfig, SoftState } from "@kqueuey/raft";
import type { GroupStoreLimits, MemberAddress, OpenRejection, SyncMode } from "@kqueuey/storage";
import type { ServedCall } from "./engine-request.ts";
import type { ReplicaLimits } from "./outside.ts";

export interface NodeConfig {
  readonly id: NodeId;
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  /** Every node that founds the cluster, this one included. Once nodes came or went, the directory knows better. */
  readonly founders: readonly NodeId[];
  /** Where they are reached. Given, the directory keeps it, and is refused under other founders. */
  readonly addresses?: readonly MemberAddress[];
  /** They are there without this node, which joins them if its directory is empty. */
  readonly joins?: boolean;
  readonly groups: readonly GroupId[];
  /** What this node says that its program understands; for tests of clusters in which some are older. */
  readonly features?: readonly string[];
  /** Begin a cluster from an empty directory when a majority is empty too and the others stay silent. */
  readonly bootstrap: boolean;
  readonly raft: Partial<Omit<RaftConfig, "id">>;
  readonly limits: ReplicaLimits;
  readonly store: Partial<GroupStoreLimits>;
  readonly walSegmentBytes: number;
  /** How the log's writes are made durable; asked when the directory is opened. */
  walSyncMode(): SyncMode;
  /** How long a call waits for a leader's answer. */
  readonly requestTimeoutMs: number;
  /** Calls under way at once. */
  readonly callsMax: number;
  /** What other nodes are told of this one. */
  clientUrl(): string;
  /** What is wrong with this node, by name, for the others to show; without commas. */
  conditions?(): readonly string[];
  /** More of this node, for people: the engine passes it on unread. Short, since it goes out twice a second. */
  about?(): string;
}

/** What the host is told. */
export interface NodeEvents {
  /** The engine must not go on; the process is to end with this reason. */
  fatal(reason: string): void;
  /**
   * The directory cannot be used; the process is to end. That it holds something of a later program may only
   * be found while the node runs.
   */
  refused(refusal: OpenRejection): void;
  /** These are the nodes, by id, and where each is reached: told at the start, and when it changes. */
  members?(members: readonly MemberAddress[]): void;
  /** Something for the log. */
  log(
    level: "info" | "warn" | "error",
    event: string,
    fields: Readonly<Record<string, string | number>>,
  ): void;
  /** A request that another node passed on was answered. */
  served?(call: ServedCall): void;
  /** Role, leader or term of a group changed. */
  roleChanged(group: GroupId, state: SoftState): void;
  /** A checkpoint of a group began, or ended well or not. */
  checkpointing?(group: GroupId, running: boolean): void;
  /** An entry was applied, and `machine` is the state after it: for auditors. Read only. */
  applied?(group: GroupId, entry: Entry, machine: QueueMachine): void;
}

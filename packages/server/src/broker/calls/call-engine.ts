/**
 * The part of the engine that message calls use. `NodeEngine` provides it in the node's own process. An edge process
 * provides it over its pipe, so everything that is added here must also be added to `RemoteEngine`.
 */
import type { GroupId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";

/** The state of a replica that a call reads without asking the leader. It may be stale. */
export interface LocalReplica {
  readonly isLeader: boolean;
  readonly machine: Pick<
    QueueMachine,
    "secret" | "findQueue" | "catalogueEntry" | "attributes" | "nextSequence" | "isKnownRequestHash"
  > & { readonly remoteQueues: Pick<QueueMachine["remoteQueues"], "parentOf"> };
}

/** Sends requests to the leaders of the Raft groups, and reads the local replicas. */
export interface CallEngine
  extends Pick<NodeEngine, "call" | "cancel" | "released" | "clusterNow"> {
  replica(group: GroupId): LocalReplica | undefined;
}

/**
 * The part of the engine that message calls use. `NodeEngine` provides it in the node's own process. An edge process
 * provides it over its pipe, so everything that is added here must also be added to `RemoteEngine`.
 */

import type { GroupId } from "@kqueuey/base";
import { LEVEL_MIN, type QueueMachine } from "@kqueuey/queue";
import { METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";

/** The state of a replica that a call reads without asking the leader. It may be stale. */
export interface LocalReplica {
  readonly isLeader: boolean;
  readonly machine: Pick<
    QueueMachine,
    | "level"
    | "secret"
    | "findQueue"
    | "catalogueEntry"
    | "attributes"
    | "nextSequence"
    | "isKnownRequestHash"
  > & { readonly remoteQueues: Pick<QueueMachine["remoteQueues"], "parentOf"> };
}

/** Sends requests to the leaders of the Raft groups, and reads the local replicas. */
export interface CallEngine
  extends Pick<NodeEngine, "call" | "cancel" | "released" | "clusterNow"> {
  replica(group: GroupId): LocalReplica | undefined;
}

/**
 * Returns the level at which this node serves calls. Its replica of group 0 is at a lower level while a cluster starts
 * or migrates, but calls wait until that has ended, whereas a client would skip a node that announced that level.
 */
export function servedLevel(engine: Pick<CallEngine, "replica">): number {
  return Math.max(LEVEL_MIN, engine.replica(METADATA_GROUP)?.machine.level ?? LEVEL_MIN);
}

/** Connects the repair of corrupt log entries to a node's replicas and its network. */
import type { EnginePorts } from "../api/ports.ts";
import { hasIntactLog } from "../health/voter-readiness.ts";
import type { PeerRepair, PeerRepairDeps } from "../repair/peer-repair.ts";
import { createPeerRepair } from "../routing/group-senders.ts";
import { isAbandoned } from "../startup/hosting.ts";
import type { ReplicaSet } from "./replica-set.ts";

/** Creates the `PeerRepair` of a node. */
export function createNodeRepair(
  ports: EnginePorts,
  replicas: ReplicaSet,
  deps: Pick<PeerRepairDeps, "links" | "later" | "log">,
): PeerRepair {
  return createPeerRepair(ports, {
    peers: (group) => replicas.otherMembers(group),
    isAbandoned: (group) => isAbandoned(replicas.layout, group),
    hasIntactLog: (group, entry) => {
      // Until its replica is loaded, the node cannot tell. The peer will ask again.
      const replica = replicas.get(group);
      return replica !== undefined && hasIntactLog(replica.raft.status(), entry);
    },
    ...deps,
  });
}

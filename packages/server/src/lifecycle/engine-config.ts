/** Derives the engine's configuration from the server configuration. */
import { nodeId } from "@kqueuey/base";
import type { NodeConfig } from "@kqueuey/replica";
import { clusterIdBytes } from "../config/cluster-id.ts";
import { formatAddress } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import { jobMemoryBudget, memoryLimits } from "../host/memory.ts";

const MIB = 1_048_576;
const CALLS_MAX = 100_000;
const CHECKPOINT_EVERY_BYTES = 64 * MIB;

/** The part of the engine's configuration that is only known at run time. */
type RuntimeConfig = Pick<NodeConfig, "walSyncMode" | "clientUrl"> &
  Required<Pick<NodeConfig, "conditions" | "joins" | "nodeInfo">>;

/** Builds the `NodeConfig` of this node's engine. */
export function engineConfig(config: ServerConfig, runtime: RuntimeConfig): NodeConfig {
  return {
    id: nodeId(config.nodeId),
    clusterId: clusterIdBytes(config),
    initialMembers: config.peers.map((peer) => nodeId(peer.id)),
    addresses: config.peers.map((peer) => ({
      id: nodeId(peer.id),
      address: formatAddress(peer.peerAddress),
    })),
    bootstrap: config.bootstrap,
    electsEarly: true,
    raft: {
      electionTimeoutMinMs: config.electionTimeoutMs,
      electionTimeoutMaxMs: config.electionTimeoutMs * 2,
      heartbeatMs: config.heartbeatMs,
    },
    limits: {
      waitingPollsMax: config.waitingPollsMax,
      proposedBytesMax: config.proposedBytesMax,
      jobBytesMax: jobMemoryBudget(memoryLimits()),
      // Staggers checkpoints by node id, so that the nodes do not all write one at the same time.
      checkpointEveryBytes: CHECKPOINT_EVERY_BYTES * (1 + (config.nodeId % 4) / 8),
      slowSyncMs: config.electionTimeoutMs,
    },
    placement: { deadAfterMs: config.deadAfterMs },
    store: { cacheBytesMax: config.recentBodiesBytesMax },
    walSegmentBytes: config.walSegmentBytes,
    requestTimeoutMs: config.requestTimeoutMs,
    callsMax: CALLS_MAX,
    ...runtime,
  };
}

/** Derives the engine's configuration from the server configuration. */
import { nodeId } from "@kqueuey/base";
import type { NodeConfig } from "@kqueuey/replica";
import { clusterIdBytes } from "../config/cluster-id.ts";
import { formatAddress } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import { memoryLimits, stateBudget } from "../host/memory.ts";
import { EDGE_BYTES } from "../observe/metrics/memory-budget.ts";

const MIB = 1_048_576;
/** The sum of the defaults of `proposedBytesMax` and `recentBodiesBytesMax`, for which the budget leaves room. */
const DEFAULT_BUFFER_BYTES = 96 * MIB;
/** The engine has room for this many calls when waiting receives and waits for results are both at their limit. */
const OTHER_CALLS_MAX = 100_000;
const CHECKPOINT_EVERY_BYTES = 64 * MIB;

/** The part of the engine's configuration that is only known at run time. */
type RuntimeConfig = Pick<NodeConfig, "walSyncMode" | "clientUrl" | "conditions" | "nodeInfo"> &
  Required<Pick<NodeConfig, "joins">>;

/** Builds the `NodeConfig` of this node's engine. */
export function engineConfig(config: ServerConfig, runtime: RuntimeConfig): NodeConfig {
  const budget = stateBudget(memoryLimits(), reservedBytes(config));
  return {
    id: nodeId(config.nodeId),
    clusterId: clusterIdBytes(config),
    initialMembers: config.peers.map((peer) => nodeId(peer.id)),
    addresses: config.peers.map((peer) => ({
      id: nodeId(peer.id),
      address: formatAddress(peer.peerAddress),
    })),
    bootstrap: config.bootstrap,
    containsFaults: true,
    electsEarly: true,
    raft: {
      electionTimeoutMinMs: config.electionTimeoutMs,
      electionTimeoutMaxMs: config.electionTimeoutMs * 2,
      heartbeatMs: config.heartbeatMs,
    },
    limits: {
      waitingPollsMax: config.waitingPollsMax,
      proposedBytesMax: config.proposedBytesMax,
      memoryBytesMax: budget.totalBytes,
      heapBytesMax: budget.heapBytes,
      // Staggers checkpoints by node id, so that the nodes do not all write one at the same time.
      checkpointEveryBytes: CHECKPOINT_EVERY_BYTES * (1 + (config.nodeId % 4) / 8),
      slowSyncMs: config.electionTimeoutMs,
    },
    placement: { deadAfterMs: config.deadAfterMs },
    store: { cacheBytesMax: config.recentBodiesBytesMax },
    walSegmentBytes: config.walSegmentBytes,
    requestTimeoutMs: config.requestTimeoutMs,
    callsMax: OTHER_CALLS_MAX + 2 * config.waitingPollsMax,
    ...runtime,
  };
}

/** Automatic edges reserve nothing, because the node stops them when it needs their memory. */
function reservedBytes({ edges, proposedBytesMax, recentBodiesBytesMax }: ServerConfig): number {
  const buffers = Math.max(0, proposedBytesMax + recentBodiesBytesMax - DEFAULT_BUFFER_BYTES);
  return buffers + (typeof edges === "number" ? edges * EDGE_BYTES : 0);
}

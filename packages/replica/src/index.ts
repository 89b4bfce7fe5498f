/**
 * The node engine, which combines Raft, the queue state machine and storage. `NodeEngine` is one node. Its host
 * supplies the ports (disk, network, randomness) and the time, drives it with `run`, and calls it on behalf of clients.
 *
 * The host constructs the engine, calls `open`, and feeds it frames and connection events. It calls `run` soon after
 * every `wake` and at least every 10 ms. To shut down, it calls `beginStop`, waits for another node to become leader,
 * and calls `stop`.
 */
export type {
  EngineReply,
  EngineRequest,
  Failure,
  Granted,
  ServedCall,
} from "./engine-request.ts";
export { isFreshGrant } from "./fresh-grant.ts";
export { undoGrantCommand } from "./give-back.ts";
export { DirectoryVerifier, type VerifiedQueue, type VerifyResult } from "./inspection.ts";
export { encodeGeneration, generationPath } from "./kept-requests.ts";
export type { InspectedMessage, InspectQuery, InspectResult, QueueStatsRow } from "./look/look.ts";
export { QUEUE_STATS_SORTS, type QueueStatsSortKey } from "./look/look.ts";

export { NodeEngine } from "./node.ts";
export type { NodeConfig, NodeEvents } from "./node-config.ts";
export type { ReplicaLimits } from "./outside.ts";
export type { PausedQueues } from "./paused-queues.ts";
export type { NodeReport } from "./peers.ts";
export type { Channel, EnginePorts, Net, Urgency } from "./ports.ts";
export type { Replica } from "./replica.ts";
export { DirectoryRestorer, type DirectoryRestorerOptions } from "./restoration.ts";
export { type Admission, REMOVED } from "./roster.ts";
export type { RequestHandle } from "./router.ts";
export type { Salvage } from "./salvage.ts";
export { receivePrecondition, sendPrecondition } from "./terms.ts";
export { FEATURES, LEVEL_2 } from "./wire/features.ts";
export type { NodeRole } from "./wire/frame.ts";

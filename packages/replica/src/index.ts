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
export { giveBackCommand } from "./give-back.ts";
export { type Inspected, type InspectedQueue, Inspection } from "./inspection.ts";
export { encodeAge, pathOfAge } from "./kept-requests.ts";
export type { LookAnswer, LookQuestion, SeenMessage, SeenQueue } from "./look/look.ts";
export { FIGURE_SORTS, type FigureSort } from "./look/look.ts";

export { NodeEngine } from "./node.ts";
export type { NodeConfig, NodeEvents } from "./node-config.ts";
export type { ReplicaLimits } from "./outside.ts";
export type { PausedQueues } from "./paused-queues.ts";
export type { NodeReport } from "./peers.ts";
export type { Channel, EnginePorts, Net, Urgency } from "./ports.ts";
export type { Replica } from "./replica.ts";
export { Restoration, type RestorationOptions } from "./restoration.ts";
export { type Admission, REMOVED } from "./roster.ts";
export type { RequestHandle } from "./router.ts";
export type { Salvage } from "./salvage.ts";
export { receiveTerms, sendTerms } from "./terms.ts";
export { FEATURES, LEVEL_2 } from "./wire/features.ts";
export type { NodeRole } from "./wire/frame.ts";

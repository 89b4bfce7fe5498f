/**
 * Exports an in-process cluster on the real engine, with its API endpoints. `@kqueuey/client/testing` is built on it.
 * It also exports the parts with which a simulation serves the client APIs on engines of its own.
 */

export type { FrameSocket } from "../api/rpc/stream/stream-connection.ts";
export type { ServerConfig } from "../config/spec.ts";
export type { Host } from "../host/host-port.ts";
export type { PlainRequest, PlainResponse } from "../http/exchange.ts";
export { brokerPorts } from "../lifecycle/engine-ports.ts";
export { declareFile } from "./declare-file.ts";
export { serverConfig } from "./hosted-node.ts";
export type { MemoryClusterOptions } from "./memory-cluster.ts";
export { MemoryCluster } from "./memory-cluster.ts";
export type { MemoryEdge } from "./memory-edge.ts";
export type { MemoryEndpointsOptions } from "./memory-endpoints.ts";
export { MemoryEndpoints } from "./memory-endpoints.ts";
export type { MemoryConnection, MemoryPort } from "./memory-port.ts";
export { runDeliveryHooks } from "./memory-sqs.ts";
export type { CallObserver } from "./observe-calls.ts";
export type { ServedNode } from "./served-node.ts";

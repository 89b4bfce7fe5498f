/**
 * Exports an in-process cluster on the real engine, with its API endpoints. `@kqueuey/client/testing` is built on it.
 */
export type { PlainRequest, PlainResponse } from "../http/exchange.ts";
export { declareFile } from "./declare-file.ts";
export type { MemoryClusterOptions } from "./memory-cluster.ts";
export { MemoryCluster } from "./memory-cluster.ts";
export type { MemoryEndpointsOptions } from "./memory-endpoints.ts";
export { MemoryEndpoints } from "./memory-endpoints.ts";

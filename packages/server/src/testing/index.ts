/** The real engine in the process of whoever tests, with its doors: what `@kqueuey/client/testing` stands on. */
export type { PlainRequest, PlainResponse } from "../http/exchange.ts";
export type { MemoryClusterOptions } from "./memory-cluster.ts";
export { MemoryCluster } from "./memory-cluster.ts";
export type { MemoryDoorsOptions } from "./memory-doors.ts";
export { MemoryDoors } from "./memory-doors.ts";

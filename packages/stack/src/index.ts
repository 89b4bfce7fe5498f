/** The stack simulator: the real servers, clients and workers on the simulated cluster of `@kqueuey/sim`. */
export type { AppProcess } from "./cluster/app-process.ts";
export { reportsPartialSearch } from "./cluster/low-caps.ts";
export { StackCluster } from "./cluster/stack-cluster.ts";
export type { StackFault } from "./cluster/stack-fault.ts";

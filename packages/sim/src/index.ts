/**
 * The deterministic simulator: a whole cluster in one process under virtual time, with a faulty network and faulty
 * disks. It runs as a program (`main.ts`). This entry point exports the history checkers, which the system tests also
 * apply to real clusters, and the parts on which `@kqueuey/stack` runs servers and clients.
 */
export { checkHistory } from "./checkers/check-history.ts";
export type { Violation } from "./checkers/checker.ts";
export { SimCluster } from "./cluster/cluster.ts";
export type { Fault } from "./faults/fault.ts";
export type {
  AttributeValues,
  ClientResponse,
  Counters,
  HistoryEvent,
  Operation,
} from "./history/event.ts";
export { History } from "./history/history.ts";
export { Nemesis } from "./nemesis/nemesis.ts";
export { stream } from "./random-streams.ts";
export { minimise } from "./shrink/ddmin.ts";

/**
 * The deterministic simulator: a whole cluster in one process under virtual time, with a faulty network and faulty
 * disks. It runs as a program (`main.ts`). This entry point exports only the history checkers, which the system tests
 * also apply to real clusters.
 */
export { checkHistory } from "./checkers/check-history.ts";
export type {
  AttributeValues,
  ClientResponse,
  Counters,
  HistoryEvent,
  Operation,
} from "./history/event.ts";
export { History } from "./history/history.ts";

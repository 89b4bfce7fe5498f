/**
 * The deterministic simulator: a whole cluster in one process under virtual time, with a faulty network and faulty
 * disks. It runs as a program (`main.ts`). This entry point exports the history checkers, which the system tests also
 * apply to real clusters, the feature levels that those tests expect, and the parts on which `@kqueuey/stack` runs
 * servers and clients.
 */
export { LEVEL_MAX, LEVEL_MIN, lastReleaseOf } from "@kqueuey/base";
export { checkHistory } from "./checkers/check-history.ts";
export {
  type Checker,
  describeViolation,
  type Evidence,
  evidenceOf,
  tooLate,
  unfinished,
  type Violation,
} from "./checkers/checker.ts";
export { EngineInvariants } from "./checkers/engine-invariants.ts";
export { WALL_EPOCH_MS } from "./cluster/clocks.ts";
export { type ProcessServer, SimCluster } from "./cluster/cluster.ts";
export { HEALTHY_NETWORK } from "./cluster/network.ts";
export { groupConfigOf } from "./cluster/node-config.ts";
export type { Observer } from "./cluster/observer.ts";
export { whyUnsettled } from "./cluster/settled-layout.ts";
export type { Fault } from "./faults/fault.ts";
export { History } from "./history/history.ts";
export { Nemesis } from "./nemesis/nemesis.ts";
export { type GroupsPlan, type Plan, planOf } from "./plan.ts";
export { withDataGroups } from "./plans/group-plan.ts";
export { raftCheckers } from "./raft-audit.ts";
export { stream } from "./random-streams.ts";
export { describeFault, FAULT_PREFIX, FRAME_PREFIX, VIOLATION_PREFIX } from "./report/timeline.ts";
export { minimise } from "./shrink/ddmin.ts";
export { World } from "./world.ts";

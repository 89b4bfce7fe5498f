/** Planted bugs that show only when the nodes stay short of disk space or memory. */
import type { Plan } from "../../src/plan.ts";
import { withShortage } from "../../src/plans/draw-shortage.ts";
import type { ShortageKind } from "../../src/workload/shortage/shortage-plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withDataGroups } from "../tuning.ts";

/** Only the shortage workload runs. The nodes sleep, which makes it cheap to wait for a cluster that is stuck. */
function only(kind: ShortageKind): (plan: Plan) => Plan {
  return (plan) => ({ ...withShortage(withDataGroups(plan), kind), faultyMs: 200, sleeps: true });
}

/** The planted bugs of shortages. */
export const SHORTAGE_BUGS: readonly PlantedBug[] = [
  {
    name: "full-disks-refuse-follow-ups",
    promise: "finished work is not refused permanently",
    patches: [
      {
        file: "replica/src/leader/disk-guard.ts",
        find: "return roomBytes - inFlight - command.length >= floor * segmentBytes;",
        replace: "return false;",
      },
    ],
    caughtBy: ["run"],
    plan: only("full disks"),
    seedsMax: 15,
  },
  {
    name: "one-queue-fills-the-disks",
    promise: "a small queue keeps working beside a large one",
    patches: [
      {
        file: "replica/src/leader/disk-guard.ts",
        find: "return id === 0 ? undefined : this.#checkShare(storing);",
        replace: "return undefined;",
      },
    ],
    caughtBy: ["run"],
    plan: only("small disks"),
    seedsMax: 3,
  },
  {
    name: "sends-ignore-the-memory-budget",
    promise: "a queue cannot grow beyond the disks or the memory",
    patches: [
      {
        file: "replica/src/budgets/memory-guard.ts",
        find: "const isSend = spec.partitionBy !== undefined || addsKeys;",
        replace: "const isSend = false;",
      },
    ],
    caughtBy: ["run"],
    plan: only("small memory"),
    seedsMax: 3,
  },
];

/** Planted bugs in the delivery of a schedule's runs: through changes of partitions, failovers and recoveries. */
import { must } from "@kqueuey/base";
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withJobLoad } from "../job-tuning.ts";
import { faultFree, withFaults, withLoad } from "../tuning.ts";

function scheduled(plan: Plan): Plan {
  return withJobLoad(plan, { clients: { schedules: 2 }, load: { senders: 1, workers: 1 } });
}

/** Keeps changing the partitions of the queue that has the schedules. */
function repartitioned(plan: Plan): Plan {
  const base = scheduled(plan);
  const load = must(base.jobs, "a job workload");
  const jobs = { settings: {}, groups: 2, isPartitionable: true };
  const queues = load.queues.map((queue) => ({ ...queue, jobs }));
  const partitions = { countMax: 3, changePauseMs: 600, keyed: 0, anonymous: 0 };
  return { ...base, jobs: { ...load, queues, partitions } };
}

/** The leader of group 0 is repeatedly replaced while its commands for other groups are delayed. */
function withLateOffers(plan: Plan): Plan {
  return withFaults(scheduled(plan), { everyMs: 1_300, faultyMs: 6_000 }, (atMs) => [
    { kind: "late-commands", atMs, sender: "reconciler", delayMs: 1_500, durationMs: 1_000 },
  ]);
}

/** The planted bugs of this file. */
export const SCHEDULE_BUGS: readonly PlantedBug[] = [
  {
    name: "sealed-partition-drops-ticks",
    promise: "each tick sends exactly one message, also while the partitions change",
    patches: [
      {
        file: "queue/src/schedules/runs.ts",
        find: "run.isCheck || partition > run.partition",
        replace: "run.isCheck",
      },
    ],
    caughtBy: ["schedule-ticks"],
    plan: repartitioned,
    seedsMax: 3,
    gate: true,
  },
  {
    name: "repeated-offer-is-stored-again",
    promise: "each tick of a schedule sends exactly one message",
    patches: [
      {
        file: "queue/src/schedules/store-runs.ts",
        find: "decision.key < first",
        replace: "decision.key <= first",
      },
    ],
    caughtBy: ["schedule-ticks"],
    plan: withLateOffers,
    seedsMax: 12,
  },
  {
    name: "recovered-group-refuses-ticks",
    promise: "recovery keeps configuration, schedules included",
    patches: [
      {
        file: "queue/src/schedules/store-runs.ts",
        find: "kept.length > 0 &&",
        replace: "first > 1 &&",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => withLoad(faultFree(plan, 3), { senders: 0, workers: 0 }),
    scenario: "recovered-configuration",
    seedsMax: 1,
    gate: true,
  },
];

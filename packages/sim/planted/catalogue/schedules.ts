/** Planted bugs in the delivery of a schedule's runs: through changes of partitions, failovers and recoveries. */
import { must } from "@kqueuey/base";
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withJobLoad } from "../job-tuning.ts";
import { faultFree, withFaults, withLoad, withSmallFiles } from "../tuning.ts";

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

/** Sets back the clock of the leader of group 0 once the schedules have sent some ticks. */
function withSetback(plan: Plan, byMs: number): Plan {
  const faults = [{ kind: "clock-jump", atMs: 3_000, victim: "leader", byMs: -byMs } as const];
  return { ...scheduled(plan), faultyMs: 9_000, faults };
}

/** Fills all disks for a while once the schedules exist, so that the queue refuses some of their runs. */
function withFullDisks(plan: Plan): Plan {
  const filled = withLoad(scheduled(plan), { senders: 1, sendMax: 1, bodyBytesMax: 30_000 });
  const faults = [{ kind: "full-disks", atMs: 500, freeBytes: 0, durationMs: 2_500 } as const];
  return { ...withSmallFiles(filled), faultyMs: 3_000, faults, sleeps: true };
}

/** The planted bugs of this file. */
export const SCHEDULE_BUGS: readonly PlantedBug[] = [
  {
    name: "sealed-partition-drops-ticks",
    promise: "each tick sends exactly one message, also while the partitions change",
    patches: [
      {
        file: "queue/src/apply/schedules/runs.ts",
        find: "({ partition }) => partition > run.partition",
        replace: "() => false",
      },
    ],
    caughtBy: ["schedule-ticks"],
    plan: repartitioned,
    seedsMax: 3,
  },
  {
    name: "repeated-offer-is-stored-again",
    promise: "each tick of a schedule sends exactly one message",
    patches: [
      {
        file: "queue/src/apply/schedules/store-runs.ts",
        find: "decision.key < first",
        replace: "decision.key <= first",
      },
    ],
    caughtBy: ["schedule-ticks"],
    plan: withLateOffers,
    seedsMax: 12,
  },
  {
    name: "schedules-wait-for-a-wrong-clock",
    promise: "schedules resume after the clock was set back",
    patches: [
      {
        file: "replica/src/schedules/schedule-rewinder.ts",
        find: "Math.max(this.#highestWallMs, wallMs)",
        replace: "0",
      },
    ],
    caughtBy: ["overdue-schedules"],
    plan: (plan) => withSetback(plan, 86_400_000),
    seedsMax: 3,
  },
  {
    name: "refused-run-is-never-offered-again",
    promise: "no scheduled run is pending once the queues have drained",
    patches: [
      {
        file: "replica/src/schedules/run-dispatcher.ts",
        find: "this.#full.size > 0 && nowMs >= this.#retryFullAtMs",
        replace: "false",
      },
    ],
    caughtBy: ["pending-runs"],
    plan: withFullDisks,
    seedsMax: 6,
  },
  {
    name: "small-setback-repeats-ticks",
    promise: "a small correction of the clock repeats no tick",
    patches: [
      {
        file: "replica/src/schedules/ticks.ts",
        find: "SETBACK_WAIT_MS_MAX = 900_000",
        replace: "SETBACK_WAIT_MS_MAX = 0",
      },
    ],
    caughtBy: ["schedule-ticks"],
    plan: (plan) => withSetback(plan, 5_000),
    seedsMax: 3,
  },
  {
    name: "recovered-group-refuses-ticks",
    promise: "recovery keeps configuration, schedules included",
    patches: [
      {
        file: "queue/src/apply/schedules/store-runs.ts",
        find: "kept.length > 0 &&",
        replace: "first > 1 &&",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => withLoad(faultFree(plan, 3), { senders: 0, workers: 0 }),
    scenario: "recovered-configuration",
    seedsMax: 1,
  },
];

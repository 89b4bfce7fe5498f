/** Planted bugs in purges and late extensions, which change the leases of running jobs. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withJobLoad } from "../job-tuning.ts";

function withPurgedSlots(plan: Plan): Plan {
  return withJobLoad(plan, {
    clients: { operators: 2 },
    jobRates: { slot: 8_000, purge: 5_000 },
    rates: { release: 3_000, late: 3_000 },
  });
}

function withLateExtensions(plan: Plan): Plan {
  const retry = { initialMs: 1_500, maxMs: 1_500, factorPercent: 100, jitterPercent: 0 };
  return withJobLoad(plan, {
    settings: { retry },
    jobRates: { revive: 10_000 },
    rates: { release: 10_000 },
    load: { workers: 1 },
  });
}

/** The planted bugs that concern running jobs. */
export const RUNNING_JOB_BUGS: readonly PlantedBug[] = [
  {
    name: "purge-frees-the-slot-of-a-running-job",
    promise: "a running job keeps its slot after a purge, until its lease ends",
    patches: [
      {
        file: "queue/src/apply/queues/queues.ts",
        find: "!core.rules.purgeCancelsRunningJobs",
        replace: "true",
      },
    ],
    caughtBy: ["counters", "job-state"],
    plan: withPurgedSlots,
    seedsMax: 3,
  },
  {
    name: "purge-does-not-cancel-a-running-job",
    promise: "a job that was running during a purge is never delivered again",
    patches: [
      {
        file: "queue/src/apply/queues/running-jobs.ts",
        find: 'job.endsAs ?? "cancelled"',
        replace: "job.endsAs",
      },
    ],
    caughtBy: ["counters", "job-state"],
    plan: withPurgedSlots,
    seedsMax: 3,
  },
  {
    name: "revived-lease-starts-in-the-future",
    promise: "a late extension does not change the number of attempts",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: "core.rules.boundsLeaseStart",
        replace: "false",
      },
    ],
    caughtBy: ["responses", "job-state"],
    plan: withLateExtensions,
    seedsMax: 5,
  },
];

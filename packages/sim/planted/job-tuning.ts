/** Builds the small plans with which the planted bugs of job control are triggered. */
import type { Plan } from "../src/plan.ts";
import type { JobClientsPlan, JobRates, JobSettings } from "../src/workload/jobs/job-plan.ts";
import { plainQueue, plainWorkload, type WorkloadPlan } from "../src/workload/plan.ts";
import { withDataGroups, withFaults, withLoad } from "./tuning.ts";

/** What a plan turns on. Everything else is off. */
export interface JobTuning {
  readonly settings?: JobSettings;
  readonly retentionMs?: number;
  /** Makes the main queue a FIFO queue. */
  readonly isFifo?: true;
  /** The number of message groups. The default is 2. */
  readonly groups?: number;
  readonly clients?: Partial<Omit<JobClientsPlan, "rates">>;
  readonly jobRates?: Partial<JobRates>;
  readonly rates?: Partial<WorkloadPlan["rates"]>;
  readonly load?: Partial<WorkloadPlan>;
  /** Adds a dead-letter queue in group 0, to which a message moves after one receive. */
  readonly hasDeadLetters?: true;
  /** Adds a second queue in group 0, so that follow-up messages cross Raft groups. */
  readonly hasSecondQueue?: true;
}

const NO_RATES = { priority: 0, ttl: 0, slot: 0, result: 0, followUp: 0, hold: 0, settings: 0 };
const VISIBILITY_TIMEOUT_MS = 500;

/** Returns a fault-free plan in which only the job workload has clients. Its main queue is in a data group. */
export function withJobLoad(plan: Plan, tuning: JobTuning): Plan {
  const plain = plainWorkload(VISIBILITY_TIMEOUT_MS);
  const { groups = 2 } = tuning;
  const jobs = { settings: {}, groups, isPartitionable: false };
  const fifo = { groups, deduplicationScope: "messageGroup", repeatedIds: 0, attempts: 0 } as const;
  const main = {
    ...plainQueue("job-main", VISIBILITY_TIMEOUT_MS),
    ...(tuning.hasDeadLetters && { maximumReceives: 1, deadLetterQueue: 1 }),
    ...(tuning.isFifo && { fifo }),
    ...(tuning.retentionMs !== undefined && { retentionMs: tuning.retentionMs }),
    jobs: { ...jobs, settings: tuning.settings ?? {} },
  };
  const other = {
    ...plainQueue("job-other", VISIBILITY_TIMEOUT_MS),
    jobs: { ...jobs, isInGroup0: true },
  };
  return {
    ...withLoad(withDataGroups(plan), { senders: 0, workers: 0 }),
    jobs: {
      ...plain,
      queues: (tuning.hasDeadLetters ?? tuning.hasSecondQueue) ? [main, other] : [main],
      senders: 2,
      pauseMs: 150,
      otherPauseMs: 60,
      sendMax: 3,
      receiveMax: 3,
      waitMsMax: 1_500,
      rates: { ...plain.rates, release: 0, late: 0, ...tuning.rates },
      jobs: {
        operators: 0,
        schedules: 0,
        ...tuning.clients,
        rates: { ...NO_RATES, ...tuning.jobRates },
      },
      ...tuning.load,
    },
  };
}

/** Creates the main queue of the job workload with two partitions, and keeps changing their number. */
export function withPartitionedJobs(plan: Plan, tuning: JobTuning, keyed = 0): Plan {
  const base = withJobLoad(plan, tuning);
  const [main, ...others] = base.jobs?.queues ?? [];
  if (base.jobs === undefined || main?.jobs === undefined) return base;
  const queues = [
    { ...main, partitions: 2, jobs: { ...main.jobs, isPartitionable: true } },
    ...others,
  ];
  const partitions = { countMax: 3, changePauseMs: 1_000, keyed, anonymous: 0 };
  return { ...base, jobs: { ...base.jobs, queues, partitions } };
}

/** Restarts one node after another, so that every group fails over. */
export function withRestarts(plan: Plan): Plan {
  const everyMs = 700;
  return withFaults(plan, { everyMs, faultyMs: 5_000 }, (atMs) => [
    {
      kind: "crash",
      atMs,
      victim: 1 + ((atMs / everyMs) % plan.nodes),
      power: false,
      effect: 0,
      durationMs: 200,
    },
  ]);
}

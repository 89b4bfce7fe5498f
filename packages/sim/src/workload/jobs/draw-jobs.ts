/**
 * Adds job control to a plan with data groups (`npm run sim -- --jobs`). The additions are a second workload on queues
 * of its own. They are drawn from their own random streams.
 */
import type { Prng } from "@kqueuey/base";
import type { Plan } from "../../plan.ts";
import { stream } from "../../random-streams.ts";
import {
  drawBatchKeys,
  plainQueue,
  plainWorkload,
  type QueuePlan,
  type WorkloadPlan,
} from "../plan.ts";
import {
  GROUP_ACTIONS,
  type GroupAction,
  JOB_QUEUE_PREFIX,
  type JobSettings,
  type Limit,
} from "./job-plan.ts";

/** The rates of message groups, in deliveries per second. */
export const GROUP_RATES: readonly number[] = [7, 15];

const NO_LIMIT: Limit = { inFlight: 0, rate: undefined };
const ORDINARY_PAUSE_MS_MIN = 400;
/** A rate of costs is this many times higher than one of deliveries, so that the queues drain about as quickly. */
const COSTS_PER_DELIVERY = 5;

/** Draws the number of nodes of a run with job control. It is small, because no rule of job control depends on it. */
export function nodesWithJobs(seed: number): number {
  return stream(seed, "job nodes").pick([3, 3, 3, 4]);
}

/** Adds the job workload, and thins out the ordinary one so that the run costs about as much as before. */
export function withJobs(plan: Plan): Plan {
  const { workload } = plan;
  const unique = stream(plan.seed, "unique slots").pick([0, 3_000, 8_000]);
  return {
    ...plan,
    workload: {
      ...workload,
      senders: 1,
      workers: 1,
      readers: 0,
      pauseMs: Math.max(workload.pauseMs, ORDINARY_PAUSE_MS_MIN),
      sendMax: Math.min(workload.sendMax, 3),
    },
    jobs: drawJobWorkload(stream(plan.seed, "jobs"), workload, unique),
  };
}

/** Adds costs, and the clients that pause, limit and cancel message groups, to a plan with a job workload. */
export function withGroupControls(plan: Plan): Plan {
  const { jobs: workload, topics, upgrade, shortage } = plan;
  const random = stream(plan.seed, "group controls");
  const cost = random.pick([2_000, 5_000, 8_000]);
  const published = topics && { topics: { ...topics, rates: { ...topics.rates, cost } } };
  if (workload?.jobs === undefined) return { ...plan, ...published };
  // A node that is short of memory drops the buckets of message groups, which the auditor cannot predict.
  const hasBuckets = shortage?.kind !== "small memory";
  const actions = GROUP_ACTIONS.filter((action) => hasBuckets || action !== "limit");
  const groupActions: GroupAction[] = [...actions, "pause", "cancel", random.pick(actions)];
  const holds = hasBuckets && { throttled: 2_500, lift: random.pick([5_000, 8_000]) };
  const rates = { ...workload.jobs.rates, cost, ...holds };
  const queues = workload.queues.map((queue) => {
    // A cluster that will be upgraded creates its queues before it has costs.
    if (queue.jobs === undefined || upgrade !== undefined || random.chance(1, 3)) return queue;
    return { ...queue, jobs: { ...queue.jobs, settings: withCostRates(queue.jobs.settings) } };
  });
  const jobs = { ...workload, queues, jobs: { ...workload.jobs, rates, groupActions } };
  return { ...plan, ...published, jobs };
}

/** Makes every rate of the settings count costs. */
export function withCostRates(settings: JobSettings): JobSettings {
  const { limit, groupLimit, firstGroupLimit } = settings;
  return {
    ...settings,
    ...(limit && { limit: withCostRate(limit) }),
    ...(groupLimit && { groupLimit: withCostRate(groupLimit) }),
    ...(firstGroupLimit && { firstGroupLimit: withCostRate(firstGroupLimit) }),
  };
}

/** Makes the rate of a limit count costs, if the limit has one. */
export function withCostRate({ inFlight, rate }: Limit): Limit {
  if (rate === undefined) return { inFlight, rate };
  const [count, burst] = [rate.count * COSTS_PER_DELIVERY, rate.burst ** 2];
  return { inFlight, rate: { ...rate, count, burst, unit: "cost" } };
}

function drawJobWorkload(random: Prng, { partitions }: WorkloadPlan, unique: number): WorkloadPlan {
  const rate = (most: number): number => (random.chance(3, 4) ? random.between(1, most) : 0);
  const queues = drawQueues(random, partitions !== undefined);
  const plain = plainWorkload(0);
  return {
    ...plain,
    queues,
    senders: 2,
    workers: random.between(2, 4),
    readers: random.between(0, 1),
    pauseMs: random.pick([100, 200, 400]),
    otherPauseMs: random.pick([100, 300]),
    sendMax: random.pick([1, 3, 6]),
    receiveMax: random.pick([1, 3, 8]),
    waitMsMax: random.pick([100, 1_000, 1_000]),
    rates: {
      ...plain.rates,
      delayed: rate(4_000),
      release: rate(6_000),
      extend: rate(3_000),
      late: rate(1_500),
      abandon: rate(2_000),
      hangUp: rate(500),
      repeat: rate(2_000),
    },
    jobs: {
      operators: random.between(0, 2),
      schedules: random.between(0, 2),
      rates: {
        priority: rate(10_000),
        ttl: rate(5_000),
        slot: rate(7_000),
        unique,
        result: rate(6_000),
        followUp: rate(4_000),
        hold: rate(3_000),
        settings: rate(1_500),
        purge: rate(600),
        redrive: rate(2_000),
        owned: random.pick([5_000, 10_000]),
        slowDelete: 1_500,
        revive: 1_000,
        jointCompletion: 2_500,
      },
    },
    managedQueues: 6_500,
    retentionPauseMs: 1_000,
    batchKeys: drawBatchKeys(random),
    ...(partitions !== undefined && { partitions: { ...partitions, anonymous: 0 } }),
  };
}

/** Draws a queue and its dead-letter queue, and often a third queue. With partitions, the last queue can have them. */
function drawQueues(random: Prng, hasPartitions: boolean): QueuePlan[] {
  const isFifo = random.chance(1, 3);
  const kinds = [isFifo, isFifo, ...(random.chance(2, 3) ? [random.chance(1, 3)] : [])];
  return kinds.map((isOrdered, position): QueuePlan => {
    const isPartitionable = hasPartitions && (position === kinds.length - 1 || random.chance(1, 2));
    const name = `${JOB_QUEUE_PREFIX}${["main", "dead", "next"][position]}`;
    const groups = random.pick(isOrdered ? [2, 4] : [0, 2, 4]);
    const fifo = { deduplicationScope: "messageGroup", repeatedIds: 0, attempts: 0 } as const;
    const settings = drawSettings(random, { isFifo: isOrdered, isPartitionable });
    const partitions = isPartitionable ? random.between(1, 3) : 1;
    const isInGroup0 = partitions === 1 && random.chance(1, 5);
    return {
      ...plainQueue(name, random.pick([200, 500])),
      ...(position === 0 && { maximumReceives: random.between(1, 3), deadLetterQueue: 1 }),
      ...(random.chance(1, 8) && { retentionMs: 2_000 }),
      ...(isOrdered && { fifo: { groups, ...fifo } }),
      partitions,
      jobs: { settings, groups, isPartitionable, isInGroup0 },
    };
  });
}

/** Draws every job attribute that the queue can have, so that as a change it also turns some off. */
export function drawSettings(
  random: Prng,
  { isFifo, isPartitionable }: { readonly isFifo: boolean; readonly isPartitionable: boolean },
): JobSettings {
  const common = {
    retry: {
      initialMs: random.pick([0, 50, 300]),
      maxMs: random.pick([300, 1_500]),
      factorPercent: random.pick([100, 200, 350]),
      jitterPercent: random.pick([0, 30, 100]),
    },
    deadLetterExpired: random.chance(1, 2),
    strictPriority: !isFifo && random.chance(1, 4),
    historyMs: random.pick([0, 1_000, 3_000]),
  };
  const groupLimit = drawLimit(random, GROUP_RATES);
  const settings = {
    ...common,
    limit: drawLimit(random, [15, 40]),
    groupLimit: isFifo ? { ...groupLimit, rate: undefined } : groupLimit,
    ...(random.chance(1, 2) && { firstGroupLimit: drawLimit(random, GROUP_RATES) }),
    maxMessages: random.pick([0, 0, 4, 15]),
  };
  return isPartitionable ? { ...settings, limit: NO_LIMIT, maxMessages: 0 } : settings;
}

/** Draws a limit, which may have no effect. */
export function drawLimit(random: Prng, perSecond: readonly number[]): Limit {
  if (random.chance(1, 3)) return NO_LIMIT;
  const rate = { count: random.pick(perSecond), perMs: 1_000, burst: random.pick([1, 2, 5]) };
  return { inFlight: random.pick([0, 1, 3]), rate: random.chance(2, 3) ? rate : undefined };
}

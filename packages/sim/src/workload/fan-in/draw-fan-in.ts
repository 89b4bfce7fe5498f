/** Adds parents and children to the job workload of a plan. The additions are drawn from their own random stream. */
import type { Plan } from "../../plan.ts";
import { stream } from "../../random-streams.ts";
import type { FanInPlan, FlowRates } from "../jobs/fan-in-plan.ts";
import { JOB_QUEUE_PREFIX } from "../jobs/job-plan.ts";
import { plainQueue, type QueuePlan, type WorkloadPlan } from "../plan.ts";

/** A wide parent has more places than one block. */
const WIDE_CHILDREN = { from: 1_025, to: 1_100 };
/** A rolling upgrade takes most of the fault phase, so the clients get this much more time to use the new level. */
const AFTER_UPGRADE_MS = 3_000;

/** Adds fan-in to three of four plans with a job workload, and to every one that upgrades the previous release. */
export function withFanIn(plan: Plan): Plan {
  const { jobs: workload, shortage, upgrade, oldData } = plan;
  const random = stream(plan.seed, "fan-in");
  const isUpgrade = upgrade !== undefined && oldData === undefined;
  const isWanted = random.chance(3, 4) || isUpgrade;
  if (workload?.jobs === undefined || !isWanted) return plan;
  const rate = (most: number): number => (random.chance(4, 5) ? random.between(1, most) : 0);
  // The children of a wide parent would not fit beside a shortage.
  const isWide = random.chance(1, 4) && shortage === undefined;
  const fanIn: FanInPlan = {
    producers: random.between(1, 2),
    childrenMax: random.pick([2, 4, 8]),
    wideChildren: isWide ? random.between(WIDE_CHILDREN.from, WIDE_CHILDREN.to) : 0,
    rates: {
      allowFailures: random.pick([2_000, 5_000]),
      nested: rate(2_500),
      sparse: rate(1_500),
      restart: rate(4_000),
      heir: rate(7_000),
      reschedule: rate(2_000),
      redrive: rate(10_000),
      temporary: rate(10_000),
    },
    flows: drawFlows(plan.seed),
  };
  const queues = [...workload.queues, ...missingQueues(workload)];
  const workers = workload.workers + fanIn.producers;
  const jobs = { ...workload, queues, workers, jobs: { fanIn, ...workload.jobs } };
  return { ...plan, jobs, faultyMs: plan.faultyMs + (isUpgrade ? AFTER_UPGRADE_MS : 0) };
}

function drawFlows(seed: number): FlowRates {
  const random = stream(seed, "flows");
  return {
    join: random.pick([5_000, 9_000]),
    repeat: random.pick([3_000, 8_000]),
    lostSend: random.pick([0, 1_000, 3_000]),
    burst: random.pick([0, 0, 500]),
    cancel: random.pick([2_000, 5_000]),
    interrupt: random.pick([2_000, 5_000]),
    repair: random.pick([0, 1_500]),
  };
}

/** Parents need a standard queue that is not a dead-letter queue. */
function missingQueues({ queues, partitions }: WorkloadPlan): QueuePlan[] {
  if (queues.some(({ fifo }) => fifo === undefined)) return [];
  const jobs = { settings: {}, groups: 2, isPartitionable: partitions !== undefined };
  return [{ ...plainQueue(`${JOB_QUEUE_PREFIX}parents`, 500), partitions: 1, jobs }];
}

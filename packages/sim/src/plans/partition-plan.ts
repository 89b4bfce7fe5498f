/**
 * Adds partitioned queues to a plan with data groups (`npm run sim -- --partitions`). It draws from its own random
 * streams and keeps the plan's cluster and faults, so `--no-partitions` gives the same seed without the additions.
 */
import type { Prng } from "@kqueuey/base";
import type { Plan } from "../plan.ts";
import { stream } from "../random-streams.ts";
import { drawFifo } from "../workload/fifo-plan.ts";
import { type PartitionsPlan, plainQueue, type QueuePlan } from "../workload/plan.ts";

/** The windows for request ids. 0 keeps the product's five minutes. */
const RETRY_WINDOWS_MS = [0, 800, 1_500, 1_500, 3_000];

/** Returns the plan with partitions. */
export function withPartitions(plan: Plan): Plan {
  const { workload } = plan;
  const random = stream(plan.seed, "partitions");
  const partitions = drawPartitions(random);
  const queues = drawQueues(random, workload.queues).map((queue) =>
    random.chance(1, 2) ? { ...queue, partitions: random.between(2, partitions.countMax) } : queue,
  );
  const rates = {
    ...workload.rates,
    // Released messages keep their groups in sealed partitions, and become dead letters.
    release: Math.max(workload.rates.release, random.pick([0, 2_000, 5_000])),
    repeat: Math.max(workload.rates.repeat, random.pick([0, 3_000, 8_000])),
  };
  return {
    ...plan,
    workload: {
      ...workload,
      queues,
      partitions,
      rates,
      readers: Math.max(1, workload.readers),
      movers: Math.max(workload.movers, random.pick([0, 0, 1])),
      // A run has a limited number of messages, so smaller batches give more sends that can meet a change.
      sendMax: Math.min(workload.sendMax, random.pick([3, 3, 12])),
    },
  };
}

function drawPartitions(random: Prng): PartitionsPlan {
  const retryMs = random.pick(RETRY_WINDOWS_MS);
  return {
    countMax: random.pick([2, 3, 3, 5]),
    changePauseMs: random.pick([100, 400, 400, 1_500]),
    keyed: random.pick([0, 1_000, 4_000]),
    anonymous: random.pick([0, 0, 2_000]),
    ...(retryMs > 0 && { drainWindows: { retryMs, keyMs: 2 * retryMs } }),
  };
}

/**
 * A plan's messages are spread thinly over its queues, so half of the plans have only one queue and its dead-letter
 * queue instead. These are mostly FIFO queues, because order is what a change of partitions puts most at risk.
 */
function drawQueues(random: Prng, usual: readonly QueuePlan[]): readonly QueuePlan[] {
  if (random.chance(1, 2)) return usual;
  const timeoutMs = random.pick([200, 1_000]);
  const kind = random.chance(2, 3) ? { fifo: drawFifo(random) } : {};
  const policy = { maximumReceives: random.between(1, 2), deadLetterQueue: 1 };
  return [
    { ...plainQueue("fragile", timeoutMs), ...kind, ...policy },
    { ...plainQueue("dead", timeoutMs), ...kind },
  ];
}

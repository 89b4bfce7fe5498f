/**
 * Generates the fair queues of a workload, which are standard queues with message groups. They are drawn from their own
 * random stream, so the rest of a seed's workload does not depend on them.
 */
import type { Prng } from "@kqueuey/base";
import { type FairnessPlan, type FairPlan, plainQueue, type QueuePlan } from "./plan.ts";

/** Draws the queues with message groups, which are appended after the plan's first `before` queues. */
export function drawFairQueues(random: Prng, before: number): QueuePlan[] {
  if (random.chance(1, 2)) return [];
  const timeoutMs = random.pick([200, 1_000, 5_000]);
  const plain = { ...plainQueue("tenants", timeoutMs), fair: drawFair(random) };
  const delayMs = random.chance(1, 4) ? random.pick([50, 400]) : 0;
  const retentionMs = random.chance(1, 5) ? random.pick([1_000, 3_000]) : plain.retentionMs;
  const queues: QueuePlan[] = [{ ...plain, delayMs, retentionMs }];
  if (random.chance(1, 2)) {
    const maximumReceives = random.between(1, 3);
    const fair = drawFair(random);
    const fragile = { ...plainQueue("tenants-fragile", timeoutMs), maximumReceives, fair };
    queues.push({ ...fragile, deadLetterQueue: before + 2 });
    queues.push({ ...plainQueue("tenants-dead", timeoutMs), fair: drawFair(random) });
  }
  return queues;
}

/** Draws the distribution of messages over groups for one queue. */
export function drawFair(random: Prng): FairPlan {
  const fair = {
    groups: random.pick([1, 3, 8, 20]),
    loud: random.pick([0, 3_000, 6_000, 9_000]),
    ungrouped: random.pick([0, 500, 3_000]),
  };
  return random.chance(1, 4) ? fair : { ...fair, fairness: drawFairness(random) };
}

/** Draws small thresholds, so that groups become noisy with the few in-flight messages of a short run. */
export function drawFairness(random: Prng): FairnessPlan {
  return {
    inFlightMin: random.pick([1, 2, 2, 5, 12, 30]),
    inFlightPercent: random.pick([1, 10, 10, 25, 40, 100]),
  };
}

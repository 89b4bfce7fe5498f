/**
 * Generates how often a workload uses rare features, such as in-flight limits and conditional updates. The rates are
 * drawn from their own random stream, so the rest of a seed's workload does not depend on them.
 */
import type { Prng } from "@kqueuey/base";
import type { RarePlan } from "./plan.ts";

/** Returns undefined if the seed uses no rare features. */
export function drawRare(random: Prng): RarePlan | undefined {
  if (random.chance(1, 2)) return undefined;
  const rate = (most: number): number => (random.chance(2, 3) ? random.between(1, most) : 0);
  return {
    bounded: rate(10_000),
    inFlightMax: random.pick([1, 3, 10, 40]),
    revive: rate(3_000),
    otherKinds: rate(10_000),
    conditions: rate(10_000),
  };
}

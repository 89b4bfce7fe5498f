/** The plan of the tenant application, with its generator and its simplifications. */
import { isDeepStrictEqual } from "node:util";
import { stream } from "@kqueuey/sim";

/** What the operator can do with a new tenant in one round. */
export const TENANT_ROUNDS = ["pause", "hold", "cancel", "limits"] as const;

/** One kind of round. */
export type TenantRound = (typeof TENANT_ROUNDS)[number];

/** The settings of the application. */
export interface TenantPlan {
  /** The kinds of rounds, which run side by side. */
  readonly rounds: readonly TenantRound[];
  /** The queues start with the first number of partitions, and change to each of the others during a call. */
  readonly partitions: readonly number[];
  readonly isFifo: boolean;
  /** Whether the first cancellation has so many jobs that it takes several steps. */
  readonly hasLargeTenant: boolean;
  /** Whether the leader of a queue crashes after some of the lost responses, if the cluster has several nodes. */
  readonly crashesLeaders: boolean;
}

/** What a campaign must reach. Each is counted only once its effect has been checked. */
export const TENANT_FEATURES = [
  "pausedGroups",
  "pausesWithPrefetchedJobs",
  "liftedHolds",
  "clearedDebts",
  "concurrentGroupChanges",
  "cancelledGroups",
  "cancellationsPastRunningJobs",
  "cancelledDeadLetters",
  "cancellationsInSteps",
  "retriedCancellations",
] as const;

/** The name of such a feature. */
export type TenantFeature = (typeof TENANT_FEATURES)[number];

/** The simplest plan that has all kinds of rounds. */
export const PLAIN_TENANTS: TenantPlan = {
  rounds: TENANT_ROUNDS,
  partitions: [1],
  isFifo: false,
  hasLargeTenant: false,
  crashesLeaders: false,
};

/** Draws the plan of a seed from a random stream of its own. */
export function drawTenants(seed: number): TenantPlan {
  const random = stream(seed, "tenant plan");
  return {
    rounds: TENANT_ROUNDS,
    partitions: random.pick([[1], [3], [1, 2], [2, 3, 1]]),
    isFifo: random.chance(1, 4),
    hasLargeTenant: random.chance(1, 4),
    crashesLeaders: random.chance(1, 2),
  };
}

/** Returns the variants of a plan that have one kind of round, or one more setting of the simplest plan. */
export function simplerTenants(plan: TenantPlan): TenantPlan[] {
  const { rounds: _, ...settings } = PLAIN_TENANTS;
  return [
    ...plan.rounds.map((round) => ({ ...plan, rounds: [round] })),
    ...Object.entries(settings).map(([name, value]) => ({ ...plan, [name]: value })),
  ].filter((each) => !isDeepStrictEqual(each, plan));
}

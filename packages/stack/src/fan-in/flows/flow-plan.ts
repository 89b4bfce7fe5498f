/** The plan of the flow application, with its generator and its simplifications. */
import { isDeepStrictEqual } from "node:util";
import { stream } from "@kqueuey/sim";

/** What happens to a flow: it runs to its end, it stalls and is repaired, or it is cancelled. */
export const FLOW_ROUNDS = ["run", "repair", "cancel"] as const;

/** One kind of round. */
export type FlowRound = (typeof FLOW_ROUNDS)[number];

/** How a worker joins: its handler calls `fanOut`, its batch handler names the message, or it sends through SQS. */
export const JOIN_STYLES = ["handler", "batch", "sqs"] as const;

/** One of those ways. */
export type JoinStyle = (typeof JOIN_STYLES)[number];

/** The settings of the application. */
export interface FlowPlan {
  /** The kinds of rounds, which run side by side in the same queues. */
  readonly rounds: readonly FlowRound[];
  /** Each entry is one worker process, which serves all queues. */
  readonly workers: readonly JoinStyle[];
  /** The queues start with the first number of partitions, and change to each of the others in turn. */
  readonly partitions: readonly number[];
  /** Whether the queues of the jobs are FIFO queues. */
  readonly isFifo: boolean;
}

/** What a campaign must reach. Each is counted only once its effect has been checked. */
export const FLOW_FEATURES = [
  ...JOIN_STYLES.map((style) => `joins-${style}` as const),
  "joinedParents",
  "repeatedJoins",
  "skippedJoins",
  "interruptedJoins",
  "listedFlows",
  "listingsPastDonePlaces",
  "repairsByKey",
  "unrepairedPlaces",
  "repairsById",
  "redrivenFlows",
  "skippedDonePlaces",
  "cancelledFlows",
  "cancelledJoinedParents",
] as const;

/** The name of such a feature. */
export type FlowFeature = (typeof FLOW_FEATURES)[number];

/** The simplest plan that has all kinds of rounds. */
export const PLAIN_FLOWS: FlowPlan = {
  rounds: FLOW_ROUNDS,
  workers: ["handler"],
  partitions: [1],
  isFifo: false,
};

/** Draws the plan of a seed from a random stream of its own. */
export function drawFlows(seed: number): FlowPlan {
  const random = stream(seed, "flow plan");
  return {
    rounds: FLOW_ROUNDS,
    workers: random.shuffle(JOIN_STYLES).slice(0, random.between(1, 2)),
    partitions: random.pick([[1], [1], [3], [1, 2], [2, 3, 1]]),
    isFifo: random.chance(1, 4),
  };
}

/** Returns the variants of a plan that have one kind of round, or one more setting of the simplest plan. */
export function simplerFlows(plan: FlowPlan): FlowPlan[] {
  const { rounds: _, ...settings } = PLAIN_FLOWS;
  return [
    ...plan.rounds.map((round) => ({ ...plan, rounds: [round] })),
    ...Object.entries(settings).map(([name, value]) => ({ ...plan, [name]: value })),
  ].filter((each) => !isDeepStrictEqual(each, plan));
}

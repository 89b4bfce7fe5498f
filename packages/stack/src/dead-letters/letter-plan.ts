/** The plan of the dead-letter application, with its generator and its simplifications. */
import { isDeepStrictEqual } from "node:util";
import { stream } from "@kqueuey/sim";

/** The settings of the application's queues. */
export interface LetterPlan {
  /** The number of partitions with which each queue is created. */
  readonly partitions: number;
  readonly isFifo: boolean;
  /** Whether the topic's undeliverable copies have an SNS envelope. */
  readonly hasEnvelopes: boolean;
}

/** What a campaign must reach. Each is counted only if an action has met it and has been checked. */
export const LETTER_FEATURES = [
  "deletedLetters",
  "redrivenLetters",
  "redrivenCopies",
  "laterLetters",
  "lettersThatDiedAgain",
  "lettersOfDeletedSources",
  "lettersInFlight",
  "lettersPastAFullSource",
  "forbiddenCopies",
  "refusedKeys",
] as const;

/** The name of such a feature. */
export type LetterFeature = (typeof LETTER_FEATURES)[number];

/** The simplest plan. */
export const PLAIN_LETTERS: LetterPlan = { partitions: 1, isFifo: false, hasEnvelopes: false };

/** Draws the plan of a seed. */
export function drawLetters(seed: number): LetterPlan {
  const random = stream(seed, "letter plan");
  return {
    partitions: random.pick([1, 2]),
    isFifo: random.chance(1, 4),
    hasEnvelopes: random.chance(1, 2),
  };
}

/** Returns the variants of a plan in which one more setting is that of the simplest plan. */
export function simplerLetters(plan: LetterPlan): LetterPlan[] {
  return Object.entries(PLAIN_LETTERS)
    .map(([name, value]) => ({ ...plan, [name]: value }))
    .filter((each) => !isDeepStrictEqual(each, plan));
}

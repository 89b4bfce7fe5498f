/**
 * Assigns a kind of run to each seed. The kind follows from the seed's last digit and is not drawn at random, so any
 * ten consecutive seeds have the same mix, and no campaign lacks a kind by chance.
 */

import { must } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import { SHORTAGE_KINDS, type ShortageKind } from "../workload/shortage/shortage-plan.ts";

/** The optional parts of a run. */
export interface RunKind {
  /** Without data groups, the planner is disabled and group 0 holds all queues, which makes the run much cheaper. */
  readonly groups: boolean;
  readonly partitions: boolean;
  readonly jobs: boolean;
  readonly topics: boolean;
  /** Whether the run starts from the data of an earlier feature level. */
  readonly migration: boolean;
  /** Whether the nodes run short of disk space or memory. */
  readonly shortage: boolean;
}

/** The parts that the command line requires or excludes. The seed decides the others. */
export type KindChoices = { readonly [Part in keyof RunKind]?: boolean | undefined };

/** The parts that only a cluster with data groups can have. */
export const PARTS_WITH_GROUPS = ["partitions", "jobs", "topics", "migration", "shortage"] as const;

/** Old data can have jobs from this feature level on. */
export const JOBS_LEVEL = 5;

/** The parts of each last digit, starting with 0. `npm test` runs the seed 4, which has the most parts. */
const KINDS: readonly (readonly (keyof RunKind)[])[] = [
  ["groups", "migration"],
  ["groups", "jobs"],
  ["groups", "topics"],
  [],
  ["groups", "jobs", "topics"],
  [],
  ["groups"],
  ["groups", "jobs"],
  ["groups", "topics"],
  [],
];

/** The last digit of the seed with a shortage in consecutive rounds, so that it meets jobs, topics and partitions. */
const SHORTAGE_DIGITS = [7, 7, 8, 8];
/** The shortages of those seeds, which affect all nodes. */
const CLUSTER_SHORTAGES = SHORTAGE_KINDS.filter((kind) => kind !== "one full disk");
/** In every third round, the seed with this last digit has one full disk. */
const FULL_NODE_DIGIT = 6;

/** Returns how many times the kinds have repeated before the seed. Settings that rotate within a kind follow it. */
export function roundOf(seed: number): number {
  return Math.floor(seed / KINDS.length);
}

/**
 * Returns the feature level at which a seed with old data starts. Such seeds rotate through all earlier levels.
 */
export function oldLevelOf(seed: number): number {
  return roundOf(seed) % LEVEL_MIN || LEVEL_MIN;
}

/** Returns the kind of a seed's shortage. Both of `SHORTAGE_DIGITS` give the same one, which rotates by round. */
export function shortageOf(seed: number): ShortageKind {
  if (seed % KINDS.length === FULL_NODE_DIGIT) return "one full disk";
  return must(CLUSTER_SHORTAGES[Math.ceil(seed / 2) % CLUSTER_SHORTAGES.length], "a shortage");
}

/** Returns the kind of a seed's run. */
export function kindOfSeed(seed: number, choices: KindChoices = {}): RunKind {
  const parts = must(KINDS[seed % KINDS.length], "a kind for every last digit");
  const needsGroups = PARTS_WITH_GROUPS.some((part) => choices[part] === true);
  const groups = needsGroups || (choices.groups ?? parts.includes("groups"));
  const has = (part: keyof RunKind, byDefault = parts.includes(part)): boolean =>
    groups && (choices[part] ?? byDefault);
  const migration = has("migration");
  // Each old level must alternate between both cases, even if the number of levels is even.
  const turn = migration ? oldLevelOf(seed) + Math.floor(roundOf(seed) / LEVEL_MIN) : roundOf(seed);
  const partitions = has("partitions", (seed + turn) % 2 === 0);
  const hasAllJobs = oldLevelOf(seed) > JOBS_LEVEL;
  const hasOldJobs = migration && (hasAllJobs || (!partitions && oldLevelOf(seed) >= JOBS_LEVEL));
  const jobs = has("jobs", parts.includes("jobs") || hasOldJobs);
  const shortageDigit = SHORTAGE_DIGITS[roundOf(seed) % SHORTAGE_DIGITS.length];
  const hasFullNode = seed % (3 * KINDS.length) === FULL_NODE_DIGIT;
  return {
    groups,
    // The job workload uses features that partitioned queues lack up to `JOBS_LEVEL`.
    partitions: partitions && !(jobs && migration && !hasAllJobs),
    jobs,
    topics: has("topics", parts.includes("topics") || (migration && roundOf(seed) % 3 === 0)),
    migration,
    shortage: !migration && has("shortage", hasFullNode || seed % KINDS.length === shortageDigit),
  };
}

/**
 * Assigns a kind of run to each seed. The kind follows from the seed's last digit and is not drawn at random, so any
 * ten consecutive seeds have the same mix, and no campaign lacks a kind by chance.
 */

import { must } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";

/** The optional parts of a run. */
export interface RunKind {
  /** Without data groups, the planner is disabled and group 0 holds all queues, which makes the run much cheaper. */
  readonly groups: boolean;
  readonly partitions: boolean;
  readonly jobs: boolean;
  readonly topics: boolean;
  /** Whether the run starts from the data of an earlier feature level. */
  readonly migration: boolean;
}

/** The parts that the command line requires or excludes. The seed decides the others. */
export type KindChoices = { readonly [Part in keyof RunKind]?: boolean | undefined };

/** The parts that only a cluster with data groups can have. */
export const PARTS_WITH_GROUPS = ["partitions", "jobs", "topics", "migration"] as const;

/** Old data can have jobs from this feature level on. */
export const JOBS_LEVEL = 5;

/** The parts of each last digit, starting with 0. `npm test` runs the seeds 1 to 4. */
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

/** Returns how many times the kinds have repeated before the seed. Settings that rotate within a kind follow it. */
export function roundOf(seed: number): number {
  return Math.floor(seed / KINDS.length);
}

/** Returns the feature level of a seed's old data. Consecutive migrations rotate through all earlier levels. */
export function oldLevelOf(seed: number): number {
  return 1 + (roundOf(seed) % (LEVEL_MIN - 1));
}

/** Returns the kind of a seed's run. */
export function kindOfSeed(seed: number, choices: KindChoices = {}): RunKind {
  const parts = must(KINDS[seed % KINDS.length], "a kind for every last digit");
  const needsGroups = PARTS_WITH_GROUPS.some((part) => choices[part] === true);
  const groups = needsGroups || (choices.groups ?? parts.includes("groups"));
  const has = (part: keyof RunKind, byDefault = parts.includes(part)): boolean =>
    groups && (choices[part] ?? byDefault);
  const migration = has("migration");
  const partitions = has("partitions", (seed + roundOf(seed)) % 2 === 0);
  const hasOldJobs = migration && !partitions && oldLevelOf(seed) >= JOBS_LEVEL;
  const jobs = has("jobs", parts.includes("jobs") || hasOldJobs);
  return {
    groups,
    // The job workload uses features that partitioned queues lack in old data.
    partitions: partitions && !(jobs && migration),
    jobs,
    topics: has("topics", parts.includes("topics") || (migration && roundOf(seed) % 3 === 0)),
    migration,
  };
}

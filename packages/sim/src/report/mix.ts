/**
 * The mix of a campaign: the number of plans in which each feature of the product took effect. The features are read
 * from the finished runs and not from their plans, so the mix also reveals a workload that has stopped working.
 */
import { LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import { USED_FEATURES } from "../checkers/feature-use.ts";
import { SHORTAGE_KINDS } from "../workload/shortage/shortage-plan.ts";
import type { Tally } from "./progress.ts";

/** The row of the runs in which group 0 was migrated while a node was down. */
export const DEAD_MEMBER_MIGRATION = "migration while a member is down";
/** The row of the runs in which an operator raised the feature level during the fault phase. */
export const RAISE_UNDER_FAULTS = "feature level raised under faults";
/** The row of the runs whose second cluster went through long outages. */
export const LONG_OUTAGES = "long outages";
/** The row of the runs whose links had a limited bandwidth. */
export const LIMITED_BANDWIDTH = "limited bandwidth";
/** The row of the runs in which a node completed a pass of the scrub. */
export const COMPLETED_SCRUB = "completed scrub";
/** The row of the runs in which a node completed an erasure pass. */
export const COMPLETED_ERASURE = "completed erasure";
const PREVIOUS_RELEASE = "rolling upgrade from the previous release";
const HIGHEST_LEVEL = "highest feature level from the start";
const ONE_GROUP = "one Raft group";
const DATA_GROUPS = "data groups";
const JOBS_OR_TOPICS = "jobs or topics";
const JOBS_AND_TOPICS = "jobs and topics";

/** This many consecutive seeds include a start from every level. A smaller campaign may lack features. */
export const COMPLETE_MIX_SEEDS_MIN: number = 10 * LEVEL_MIN;

/** The rows of the mix. */
export const MIX_FEATURES: readonly string[] = [
  HIGHEST_LEVEL,
  ...Array.from({ length: LEVEL_MIN - 1 }, (_, at) => migrationFrom(at + 1)),
  DEAD_MEMBER_MIGRATION,
  PREVIOUS_RELEASE,
  RAISE_UNDER_FAULTS,
  ONE_GROUP,
  DATA_GROUPS,
  LIMITED_BANDWIDTH,
  COMPLETED_SCRUB,
  COMPLETED_ERASURE,
  JOBS_OR_TOPICS,
  JOBS_AND_TOPICS,
  LONG_OUTAGES,
  countersAcross(31),
  countersAcross(32),
  ...SHORTAGE_KINDS,
  ...USED_FEATURES,
];

/** Names the row of the runs that migrated data of the given feature level. */
export function migrationFrom(level: number): string {
  return `migration from level ${level}`;
}

/** Names the row of the runs in which all aged counters crossed the given power of two. */
export function countersAcross(bits: number): string {
  return `counters across 2^${bits}`;
}

/** Returns a run's rows, given the level at which its clients started, its number of groups and what it used. */
export function featuresOfRun(level: number, groups: number, used: readonly string[]): string[] {
  const [hasJobs, hasTopics] = [used.includes("jobs"), used.includes("topics")];
  return [
    ...(level === LEVEL_MAX ? [HIGHEST_LEVEL] : []),
    ...(level === LEVEL_MIN ? [PREVIOUS_RELEASE] : []),
    groups > 1 ? DATA_GROUPS : ONE_GROUP,
    ...(hasJobs || hasTopics ? [JOBS_OR_TOPICS] : []),
    ...(hasJobs && hasTopics ? [JOBS_AND_TOPICS] : []),
    ...used,
  ];
}

/** Formats one line for each name, with the number of plans that reached it. */
export function describeCounts(names: readonly string[], counts: Tally["features"]): string[] {
  return names.map((name) => `${String(counts[name] ?? 0).padStart(6)} plans: ${name}`);
}

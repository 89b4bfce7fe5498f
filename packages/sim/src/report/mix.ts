/**
 * The mix of a campaign: the number of plans in which each feature of the product took effect. The features are read
 * from the finished runs and not from their plans, so the mix also reveals a workload that has stopped working.
 */
import { LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import { USED_FEATURES } from "../checkers/feature-use.ts";
import type { Tally } from "./progress.ts";

/** The row of the runs in which group 0 was migrated while a node was down. */
export const DEAD_MEMBER_MIGRATION = "migration while a member is down";
const HIGHEST_LEVEL = "highest feature level from the start";
const ONE_GROUP = "one Raft group";
const DATA_GROUPS = "data groups";
const JOBS_OR_TOPICS = "jobs or topics";
const JOBS_AND_TOPICS = "jobs and topics";

/** This many consecutive seeds include a migration from every level. A smaller campaign may lack features. */
export const COMPLETE_MIX_SEEDS_MIN = 50;

/** The rows of the mix. */
export const MIX_FEATURES: readonly string[] = [
  HIGHEST_LEVEL,
  ...Array.from({ length: LEVEL_MIN - 1 }, (_, at) => migrationFrom(at + 1)),
  DEAD_MEMBER_MIGRATION,
  ONE_GROUP,
  DATA_GROUPS,
  JOBS_OR_TOPICS,
  JOBS_AND_TOPICS,
  ...USED_FEATURES,
];

/** Names the row of the runs that migrated data of the given feature level. */
export function migrationFrom(level: number): string {
  return `migration from level ${level}`;
}

/** Returns a run's rows, given the level at which its clients started, its number of groups and what it used. */
export function featuresOfRun(level: number, groups: number, used: readonly string[]): string[] {
  const [hasJobs, hasTopics] = [used.includes("jobs"), used.includes("topics")];
  return [
    ...(level === LEVEL_MAX ? [HIGHEST_LEVEL] : []),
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

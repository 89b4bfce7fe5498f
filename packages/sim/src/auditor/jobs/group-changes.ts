/** Decodes and merges the pauses, resumes and limits of message groups, independently of the state machine. */
import type { ByteReader } from "@kqueuey/base";
import {
  type JobAttributes,
  type Limit,
  limitOfGroup,
  readGroupKey,
  readLimit,
} from "./job-attributes.ts";
import { choose } from "./job-commands.ts";

/** A change of the message group whose id has this hash. */
export interface GroupChange {
  readonly group: string;
  readonly action: (typeof ACTIONS)[number];
  /** The parts of the group's limit that a `setLimit` names. */
  readonly parts: Partial<Limit>;
}

/** The fields of a `changeGroups`. */
export interface ChangeGroups {
  readonly kind: "changeGroups";
  readonly changes: readonly GroupChange[];
}

/** The job attributes that group 0 had for a queue after a command that created or changed it. */
export interface JobSettingsRecord {
  readonly queueId: number;
  readonly requestKey: string | undefined;
  readonly index: number;
  /** The version that takes the attributes to the queue's data groups, or 0 while the queue is in group 0. */
  readonly version: number;
  readonly jobs: JobAttributes;
  /** Empty unless the command was a `changeGroups`. */
  readonly changes: readonly GroupChange[];
}

const ACTIONS = ["pause", "resume", "resetLimit", "setLimit"] as const;

/** Decodes the fields of a `changeGroups`. */
export function readChangeGroups(reader: ByteReader): ChangeGroups {
  const changes = Array.from({ length: reader.u16() }, (): GroupChange => {
    const [group, action] = [readGroupKey(reader), choose(reader, ACTIONS)];
    if (action !== "setLimit") return { group, action, parts: {} };
    const [mask, { inFlight, rate }] = [reader.u8(), readLimit(reader)];
    const parts = { ...((mask & 1) !== 0 && { inFlight }), ...((mask & 2) !== 0 && { rate }) };
    return { group, action, parts };
  });
  return { kind: "changeGroups", changes };
}

/** Returns the attributes after the changes. The workload never reaches the maximum number of pauses or overrides. */
export function withGroupChanges(
  jobs: JobAttributes,
  changes: readonly GroupChange[],
): JobAttributes {
  const groupOverrides = new Map(jobs.groupOverrides);
  const pausedGroups = new Set(jobs.pausedGroups);
  const changed = { ...jobs, groupOverrides, pausedGroups };
  for (const { group, action, parts } of changes) {
    if (action === "pause") pausedGroups.add(group);
    else if (action === "resume") pausedGroups.delete(group);
    else if (action === "resetLimit") groupOverrides.delete(group);
    else groupOverrides.set(group, { ...limitOfGroup(changed, group), ...parts });
  }
  return changed;
}

/** Whether a change resumes the message group. */
export function resumes({ changes }: Pick<ChangeGroups, "changes">, group: string): boolean {
  return changes.some((change) => change.group === group && change.action === "resume");
}

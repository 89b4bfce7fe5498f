/**
 * Reads and changes the limits of single message groups. A change names only the groups and parts that the user has
 * edited, and the cluster merges it, so it cannot overwrite what an application sets at the same time.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  differingAttributes,
  type Limit,
  type LimitChangeSchema,
  type QueueAttributes,
} from "@kqueuey/contract";
import { jobApi, queueApi } from "../../api/clients.ts";
import { problemOf } from "../../api/problem.ts";
import { describeLimit, type ReportedLimit } from "../../attributes/limit-text.ts";
import { groupLabel } from "./group-label.ts";

/** The limit that applies to a group. It is the queue's limit per group unless it `isOwn`. */
export interface GroupLimit {
  readonly limit: Limit | undefined;
  readonly isOwn: boolean;
}

type LimitChange = MessageInitShape<typeof LimitChangeSchema>;
type Overrides = ReadonlyMap<string, ReportedLimit>;

/** The groups' own limits when a form was opened, as the user has typed them, and as they are stored now. */
export interface OverridesEdit {
  readonly opened: Overrides;
  readonly typed: Overrides;
  readonly current: Overrides;
}

/** Returns the limit that applies to a group. */
export function groupLimitOf(attributes: QueueAttributes | undefined, groupId: string): GroupLimit {
  const { groupLimit, groupOverrides } = attributes?.jobs ?? {};
  const overrides = groupOverrides?.groups ?? {};
  const isOwn = Object.hasOwn(overrides, groupId);
  return { limit: isOwn ? overrides[groupId] : groupLimit, isOwn };
}

/** Returns the parts in which `typed` differs from `before`. Without `before`, it returns both parts. */
export function limitChangeOf(
  before: ReportedLimit | undefined,
  typed: ReportedLimit,
): LimitChange {
  const { inFlight, rate } = typed;
  const hasSameRate = before !== undefined && isSameLimit(before, { ...before, rate });
  return {
    ...(inFlight !== before?.inFlight && (inFlight > 0 ? { inFlight } : { removeInFlight: true })),
    ...(!hasSameRate && (rate === undefined ? { removeRate: true } : { rate })),
  };
}

/** Returns the changes of the groups that the user has edited, or the text of a conflict in one of them. */
export function overrideChangesOf(edit: OverridesEdit): ReadonlyMap<string, LimitChange> | string {
  const changes = new Map<string, LimitChange>();
  for (const groupId of new Set([...edit.opened.keys(), ...edit.typed.keys()])) {
    const [opened, typed] = [edit.opened.get(groupId), edit.typed.get(groupId)];
    const current = edit.current.get(groupId);
    if (isSameLimit(typed, opened) || isSameLimit(typed, current)) continue;
    if (!isSameLimit(opened, current)) {
      const now = current === undefined ? "no limit of its own" : `“${describeLimit(current)}”`;
      return `Conflict with a change made elsewhere: group ${groupLabel(groupId)} now has ${now}. Nothing was saved. Close the form and open it again.`;
    }
    changes.set(groupId, typed === undefined ? { reset: true } : limitChangeOf(opened, typed));
  }
  return changes;
}

/** Saves an edited list of limits. Returns whether any had changed, or the text of a conflict that saved nothing. */
export async function saveOverrides(queue: string, edit: OverridesEdit): Promise<boolean | string> {
  const changes = overrideChangesOf(edit);
  if (typeof changes === "string") return changes;
  if (changes.size === 0) return false;
  try {
    await jobApi.setGroupLimits({ queue, groups: Object.fromEntries(changes) });
  } catch (error) {
    if (problemOf(error).kind !== "unsupported") throw error;
    // Below feature level 11, the cluster can only replace the whole list.
    const groups = Object.fromEntries([
      ...[...edit.current].filter(([groupId]) => !changes.has(groupId)),
      ...[...edit.typed].filter(([groupId]) => changes.has(groupId)),
    ]);
    await queueApi.setQueueAttributes({
      queue,
      attributes: { jobs: { groupOverrides: { groups } } },
    });
  }
  return true;
}

function isSameLimit(one: ReportedLimit | undefined, other: ReportedLimit | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return differingAttributes({ jobs: { limit: one } }, { jobs: { limit: other } }).length === 0;
}

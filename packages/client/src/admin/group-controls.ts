/** The calls that pause and resume message groups, and change their own limits. The cluster merges each change. */
import { isRecord, type RpcRequestInit } from "@kqueuey/contract";
import type { GroupLimitChange, Limit } from "../api/attribute-types.ts";
import type { CallOptions } from "../api/types.ts";
import { invalidValue, isId } from "../validation/arguments.ts";
import type { Admin } from "./admin.ts";
import { checkAttributes } from "./attributes.ts";
import { jobAttributesMessage } from "./job-attributes.ts";

/** One message group of a queue whose name has been validated. */
export interface GroupTarget {
  readonly queue: string;
  readonly groupId: string;
}

type LimitChanges = NonNullable<RpcRequestInit<"setGroupLimits">["groups"]>;

const OVERRIDES = { newFeature: "changes of single message groups" } as const;
const CODE = "INVALID_ATTRIBUTE";

/** Pauses or resumes a message group. */
export async function pauseOrResumeGroup(
  admin: Admin,
  method: "pauseGroup" | "resumeGroup",
  target: GroupTarget,
  options: CallOptions,
): Promise<void> {
  checkGroupId(target.groupId);
  await admin.exchange(method, { ...target, requestId: admin.nextRequestId() }, options, OVERRIDES);
}

/** Changes the parts of a group's own limit that `change` names, or removes that limit if `change` is null. */
export async function setGroupLimit(
  admin: Admin,
  { queue, groupId }: GroupTarget,
  change: GroupLimitChange | null,
  options: CallOptions,
): Promise<void> {
  checkGroupId(groupId);
  const groups = { [groupId]: change === null ? { reset: true } : checkChange(queue, change) };
  await changeLimits(admin, queue, groups, options);
}

/** Gives each of these groups its complete, validated limit. The other groups keep theirs. */
export function putGroupOverrides(
  admin: Admin,
  queue: string,
  overrides: Readonly<Record<string, Limit>>,
  options: CallOptions,
): Promise<void> {
  const groups = Object.entries(overrides).map(([groupId, limit]) => {
    const { inFlight = null, rate = null } = limit;
    return [groupId, changeMessage(limit, { inFlight, rate })] as const;
  });
  return changeLimits(admin, queue, Object.fromEntries(groups), options);
}

async function changeLimits(
  admin: Admin,
  queue: string,
  groups: LimitChanges,
  options: CallOptions,
): Promise<void> {
  const request = { queue, groups, requestId: admin.nextRequestId() };
  await admin.exchange("setGroupLimits", request, options, OVERRIDES);
}

function checkGroupId(groupId: unknown): void {
  const expected = isId(groupId);
  if (expected !== undefined) throw invalidValue("groupId", groupId, expected);
}

function checkChange(queue: string, change: GroupLimitChange): LimitChanges[string] {
  const expected = "an object with inFlight or rate, or null to remove the group's own limit";
  const given: unknown = change;
  if (!isRecord(given)) throw invalidValue("limit", given, expected, CODE);
  if (change.inFlight === 0) {
    const advice = "at least 1: use pauseGroup to stop the group, or null to remove its maximum";
    throw invalidValue("limit.inFlight", 0, advice, CODE);
  }
  const parts = {
    ...change,
    inFlight: change.inFlight ?? undefined,
    rate: change.rate ?? undefined,
  };
  const { limit } = checkAttributes<{ limit: Limit }>(queue, { limit: parts });
  if (change.inFlight === undefined && change.rate === undefined)
    throw invalidValue("limit", change, expected, CODE);
  return changeMessage(limit, change);
}

/** Returns the change that sets the parts of `limit`, and removes the parts that are null in `change`. */
function changeMessage(limit: Limit, change: GroupLimitChange): LimitChanges[string] {
  const rate = jobAttributesMessage({ limit })?.limit?.rate;
  return {
    ...(limit.inFlight !== undefined && { inFlight: limit.inFlight }),
    ...(rate !== undefined && { rate }),
    removeInFlight: change.inFlight === null,
    removeRate: change.rate === null,
  };
}

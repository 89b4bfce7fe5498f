/**
 * Changes the limit of one message group, for `group set` and `queue set --for-group`. The request names only the parts
 * that the options give, and the cluster merges it, so concurrent changes of other groups and parts survive.
 */
import type { ClusterClient, JobAttributes, Limit } from "@kqueuey/client";
import { type LimitOptions, mergeLimit } from "../queue/job-options.ts";

/** A change of one group's own limit. */
export interface LimitChange {
  readonly queue: string;
  readonly groupId: string;
  readonly options: LimitOptions;
  /** The queue's attributes, from which a new rate takes its burst, and a new burst its rate. */
  readonly current: JobAttributes;
}

/** Applies the options to a group's limit, and returns the limit that results from them and `current`. */
export async function changeGroupLimit(
  client: ClusterClient,
  { queue, groupId, options, current }: LimitChange,
  signal: AbortSignal,
): Promise<Limit> {
  const merged = mergeLimit(options, ownLimitOf(current, groupId) ?? current.groupLimit);
  const parts = {
    ...(options.inFlight !== undefined && { inFlight: merged.inFlight ?? null }),
    ...((options.rate ?? options.burst) !== undefined && { rate: merged.rate ?? null }),
  };
  await client.setGroupLimit(queue, groupId, parts, { signal });
  return merged;
}

/** Returns the group's own limit, if it has one. */
export function ownLimitOf(
  { groupOverrides = {} }: JobAttributes,
  groupId: string,
): Limit | undefined {
  return Object.hasOwn(groupOverrides, groupId) ? groupOverrides[groupId] : undefined;
}

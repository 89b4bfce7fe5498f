/**
 * Writes the changes of `queue set` to one queue. The limits of named groups are changed one by one, so that the other
 * groups keep theirs. The remaining attributes follow in one call.
 */
import {
  type ClusterClient,
  type JobAttributes,
  KQueueyError,
  type QueueAttributeChanges,
} from "@kqueuey/client";
import { formatNames } from "@kqueuey/contract";
import { changeGroupLimit } from "../group/limit-change.ts";
import { groupLimitOptionsOf, type JobAttributeOptions } from "./job-options.ts";

/** What to write to a queue. */
export interface QueueChanges {
  readonly queue: string;
  readonly options: JobAttributeOptions;
  readonly current: JobAttributes;
  /** The options, merged into `current`. Its `groupOverrides` is the whole list. */
  readonly all: QueueAttributeChanges;
}

/** Writes the changes. If a later call fails, its error names the groups that have already been changed. */
export async function writeChanges(
  client: ClusterClient,
  changes: QueueChanges,
  signal: AbortSignal,
): Promise<void> {
  const { queue, options, current, all } = changes;
  const { groupOverrides, ...others } = all;
  if (groupOverrides === undefined || options.removeAllOverrides === true)
    return await client.setQueueAttributes(queue, all, { signal });
  const changed = new Set<string>();
  try {
    for (const groupId of options.removeOverride ?? []) {
      await client.setGroupLimit(queue, groupId, null, { signal });
      changed.add(groupId);
    }
    for (const groupId of new Set(options.forGroup)) {
      const kept = changed.has(groupId) ? { groupLimit: current.groupLimit } : current;
      const change = { queue, groupId, options: groupLimitOptionsOf(options), current: kept };
      await changeGroupLimit(client, change, signal);
      changed.add(groupId);
    }
    if (Object.keys(others).length > 0) await client.setQueueAttributes(queue, others, { signal });
  } catch (error) {
    if (!KQueueyError.is(error)) throw error;
    if (changed.size > 0) {
      const text = `${error.message} (already changed: the limit of ${formatNames([...changed].map((id) => `group ${id}`))})`;
      throw new KQueueyError(error.code, text, { details: error.details, cause: error });
    }
    if (error.code !== "UNSUPPORTED") throw error;
    // Below feature level 11, the cluster can only replace the whole list.
    await client.setQueueAttributes(queue, all, { signal });
  }
}

/**
 * Decides in group 0 whether a queue's limits conflict with its partitions. The broker checks each change first, to
 * explain a refusal, but only the log of group 0 orders two concurrent changes.
 */

import type { Partition } from "../../format/partitions/partition.ts";
import type { PartitionQueueCommand } from "../../format/partitions/partition-commands.ts";
import type { QueueAttributes } from "../../format/queues/attributes.ts";
import {
  changeJobAttributes,
  hasGroupLimits,
  type JobAttributes,
} from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { needsDivisionByGroup } from "./new-generation.ts";

/** Whether these attributes include a queue-wide limit or a maximum length, which only one partition can enforce. */
export function needsOnePartition(core: Core, jobs: JobAttributes | undefined): boolean {
  return core.rules.partitionsRespectLimits && (jobs?.limit ?? jobs?.maxMessages) !== undefined;
}

/** Returns the attributes without the limits that a `partitionQueue` turns off. */
export function withoutRemovedLimits(
  { jobs: before, ...attributes }: QueueAttributes,
  command: Pick<PartitionQueueCommand, "removesLimit" | "removesMaxMessages">,
): QueueAttributes {
  const jobs = changeJobAttributes(before, {
    ...(command.removesLimit === true && { limit: { inFlight: 0, rate: undefined } }),
    ...(command.removesMaxMessages === true && { maxMessages: 0 }),
  });
  return { ...attributes, ...(jobs && { jobs }) };
}

/** Whether an update adds a limit that the partitions which take new messages might not enforce. */
export function addsConflictingLimit(
  core: Core,
  partitions: readonly Partition[],
  { before, after }: { readonly before: QueueAttributes; readonly after: QueueAttributes },
): boolean {
  const addsQueueLimit =
    needsOnePartition(core, after.jobs) && !needsOnePartition(core, before.jobs);
  const addsGroupLimit = needsDivisionByGroup(core, after) && !hasGroupLimits(before.jobs);
  if (!addsQueueLimit && !addsGroupLimit) return false;
  if (partitions.some(({ stage }) => stage === "creating" || stage === "sealing")) return true;
  const { count = 1, isByGroup = false } = partitions.at(-1) ?? {};
  return count > 1 && (addsQueueLimit || !isByGroup);
}

/** Chooses the ids, groups and first numbers of a new generation of partitions. */

import { type GroupId, must } from "@kqueuey/base";
import type { QueueId } from "../../format/ids.ts";
import type { Partition } from "../../format/partitions/partition.ts";
import type { QueueAttributeChanges } from "../../format/queues/attributes.ts";
import { changeJobAttributes, hasGroupLimits } from "../../format/queues/job-attributes.ts";
import { firstNumberOf } from "../../state/catalogue/numbering.ts";
import type { Core } from "../../state/core.ts";

/** What determines a new generation. */
export interface GenerationRequest {
  /** The queue's partitions so far. */
  readonly before: readonly Partition[];
  readonly count: number;
  readonly candidates: readonly GroupId[];
  /** The version of the queue's definition that creates the partitions. */
  readonly version: number;
  readonly isByGroup: boolean;
}

/** Whether a standard queue with these attributes must have each message group in one partition. */
export function needsDivisionByGroup(core: Core, { fifo, jobs }: QueueAttributeChanges): boolean {
  if (!core.rules.partitionsRespectLimits || fifo !== undefined) return false;
  return hasGroupLimits(changeJobAttributes(undefined, jobs));
}

/**
 * Returns the partitions, with the next unused queue ids. It changes nothing. The groups with the fewest queues come
 * first, and a group gets a second partition only when every candidate has one.
 */
export function newGeneration(core: Core, request: GenerationRequest): readonly Partition[] {
  const { before, count, candidates, version } = request;
  const { remotes, nextQueueId } = core.catalogue;
  const queuesIn = (group: GroupId): number => remotes.loadOf(group);
  const groups = [...new Set(candidates)].sort((one, other) => queuesIn(one) - queuesIn(other));
  const previous = before.at(-1);
  const generation = (previous?.generation ?? 0) + 1;
  return Array.from({ length: count }, (_, index) => ({
    queueId: (nextQueueId + index) as QueueId,
    group: must(groups[index % groups.length], "a candidate group"),
    generation,
    index,
    count,
    stage: "creating",
    firstNumber: firstNumberOf({ generation, index }, previous, core.wall),
    awaited: version,
    confirmed: 0,
    ...(request.isByGroup && { isByGroup: true }),
  }));
}

/**
 * Describes a partitioned queue by adding up linearizable reads of all its partitions. A message never moves between
 * partitions, so one that is present throughout the call counts exactly once. A newer generation has messages only if a
 * partition of the newest known one is sealed, so the reads themselves show whether the list was complete.
 */
import { must } from "@kqueuey/base";
import type { JobCounts, Partition, QueueId, QueueView } from "@kqueuey/queue";
import { addInTransit } from "@kqueuey/queue";
import type { EngineReply, PartitionDepth } from "../api/engine-request.ts";
import { findNewerList, type PartitionList } from "./partition-list.ts";
import { isRejected, type PartitionDeps, type PartitionedCall } from "./partitioned-call.ts";

/** Ends `call` with the description of a queue, or with the failure of any partition. */
export function describePartitions(
  deps: PartitionDeps,
  call: PartitionedCall,
  queueId: QueueId,
  known?: PartitionList,
): void {
  findNewerList({ deps, calls: call.inner }, { queueId, known }, (result) => {
    if ("reply" in result) {
      const isGone = isRejected(result.reply, "queue-not-found");
      call.end(isGone ? { kind: "described", view: undefined } : result.reply);
      return;
    }
    const { list } = result;
    call.callEach(
      list.partitions,
      (partition) => ({ kind: "describe", queueId: partition.queueId }),
      (replies) => {
        const reply =
          replies.find(({ kind }) => kind !== "described") ?? sum(queueId, list, replies);
        if (reply === undefined) describePartitions(deps, call, queueId, list);
        else call.end(reply);
      },
    );
  });
}

/** Returns undefined if the list is out of date. */
function sum(
  id: QueueId,
  { partitions }: PartitionList,
  replies: readonly EngineReply[],
): EngineReply | undefined {
  const views = replies.flatMap((reply) => (reply.kind === "described" && reply.view) || []);
  if (views.length < partitions.length) return undefined;
  const newest = partitions.at(-1)?.generation;
  if (views.some(({ isSealed }, at) => isSealed && partitions[at]?.generation === newest))
    return undefined;
  const total = (count: (view: QueueView) => number): number =>
    views.reduce((before, view) => before + count(view), 0);
  // A change reaches the partitions at different times. All nodes, whatever their lists, take the attributes from the
  // last partition of the oldest generation until that partition is sealed, so that no read goes back in time.
  const defining = views.find(
    ({ isSealed }, at) => !isSealed && isLastOfGeneration(partitions[at]),
  );
  const view = {
    ...must(defining, "an open partition"),
    id,
    available: total(({ available }) => available),
    inFlight: total(({ inFlight }) => inFlight),
    delayed: total(({ delayed }) => delayed),
    outbox: total(({ outbox }) => outbox),
    noisyGroups: total(({ noisyGroups }) => noisyGroups),
    availableQuiet: total(({ availableQuiet }) => availableQuiet),
  };
  const depths = views.map(({ available, inFlight, delayed }, at): PartitionDepth => {
    return { partition: must(partitions[at], "a partition"), available, inFlight, delayed };
  });
  const counts = replies.flatMap((reply) => (reply.kind === "described" && reply.jobCounts) || []);
  const jobCounts = counts.length === 0 ? undefined : counts.reduce(addJobCounts);
  const transits = replies.flatMap(
    (reply) => (reply.kind === "described" && reply.inTransit) || [],
  );
  const inTransit = transits.length === 0 ? undefined : transits.reduce(addInTransit);
  return {
    kind: "described",
    view,
    depths,
    ...(jobCounts && { jobCounts }),
    ...(inTransit && { inTransit }),
  };
}

function addJobCounts(one: JobCounts, other: JobCounts): JobCounts {
  const stalledParents = (one.stalledParents ?? 0) + (other.stalledParents ?? 0);
  return {
    availableHigh: one.availableHigh + other.availableHigh,
    availableLow: one.availableLow + other.availableLow,
    limitedGroups: one.limitedGroups + other.limitedGroups,
    blockedGroups: one.blockedGroups + other.blockedGroups,
    schedules: one.schedules + other.schedules,
    slots: one.slots + other.slots,
    results: one.results + other.results,
    ...(stalledParents > 0 && { stalledParents }),
  };
}

function isLastOfGeneration(partition: Partition | undefined): boolean {
  return partition !== undefined && partition.index === partition.count - 1;
}

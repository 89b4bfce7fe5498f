/** Checks the job attributes of a queue that is being created or updated. */

import { must } from "@kqueuey/base";
import {
  excludedAttributes,
  KQueueyError,
  type QueueKind,
  whyUnsupported,
} from "@kqueuey/contract";
import {
  changeJobAttributes,
  hasGroupLimits,
  type QueueAttributeChanges as StoredChanges,
} from "@kqueuey/queue";
import { METADATA_GROUP, type PartitionDepth } from "@kqueuey/replica";
import type { QueueAttributeChanges } from "../broker.ts";
import { callEngine, queueNotFound, unexpectedReply } from "../calls/engine-call.ts";
import { partitionCountOf } from "../calls/holders.ts";
import type { QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { Partitioning } from "../partitions/queue-partitions.ts";
import { checkJobAttributes, checkUnitsAreStated } from "./job-attributes.ts";

type Jobs = Pick<StoredChanges, "jobs">;

/** Returns the job attributes of a new queue, and those that an existing queue must have as `requested`. */
export function jobAttributesOfNew(
  queue: string,
  { jobs: given, fifo, partitions = 1 }: QueueAttributeChanges,
): Jobs & { readonly requested?: Jobs } {
  if (given === undefined) return {};
  const requested = { jobs: checkJobAttributes(given) };
  const jobs = changeJobAttributes(undefined, requested.jobs);
  if (jobs === undefined) return { requested };
  checkSupported(queue, jobs, { isFifo: fifo !== undefined, isPartitioned: partitions > 1 });
  return { requested, jobs };
}

/**
 * Returns the job attributes of an update, and the change of partitions that must precede them. Throws if the queue
 * would end up with features that exclude each other.
 */
export async function jobChangesOf(
  calls: QueueCalls,
  { context, queue }: Omit<QueueCall, "location">,
  { jobs: given, partitions: count }: QueueAttributeChanges,
): Promise<Jobs & { readonly partitioning: Partitioning | undefined }> {
  const { directory } = calls;
  const jobs = given && checkJobAttributes(given);
  const requested = count === undefined ? undefined : { count };
  if (jobs === undefined && count === undefined) return { partitioning: requested };
  const location = await directory.findAtLeader(queue, context.signal);
  const view = await directory.definitionAtLeader(location, context.signal);
  if (view === undefined) throw queueNotFound(queue);
  const { jobs: before, fifo } = view.attributes;
  checkUnitsAreStated(given ?? {}, before);
  const after = changeJobAttributes(before, jobs);
  // A queue in group 0 gets a partition in a data group even if the number stays 1.
  const getsPartitions = count !== undefined && (count > 1 || location.group === METADATA_GROUP);
  const isPartitioned = getsPartitions || location.partitions !== undefined;
  const kind = { isFifo: fifo !== undefined, isPartitioned };
  const hasOnePartition = (count ?? partitionCountOf(location)) === 1;
  const call = { context, queue, location };
  checkSupported(queue, after, hasOnePartition ? { ...kind, isPartitioned: false } : kind);
  const isReplaced = getsPartitions || partitionCountOf(location) > 1;
  const isAdded = ({ name }: { readonly name: string }): boolean =>
    name in (after ?? {}) && (isReplaced || !(name in (before ?? {})));
  if (hasOnePartition && excludedAttributes(kind).some(isAdded))
    await checkHasDrained(calls, call, isReplaced);
  const addsGroupLimit = !kind.isFifo && hasGroupLimits(after) && !hasGroupLimits(before);
  if (addsGroupLimit) await checkGroupsAreNotSpread(calls, call);
  if (jobs === undefined || (before ?? after) === undefined) return { partitioning: requested };
  return { jobs, partitioning: partitioningFor(jobs, { count, addsGroupLimit }, call) };
}

/** Returns the change of partitions that job attributes need. The attributes must be valid for `count` partitions. */
function partitioningFor(
  jobs: NonNullable<Jobs["jobs"]>,
  {
    count,
    addsGroupLimit,
  }: { readonly count: number | undefined; readonly addsGroupLimit: boolean },
  { location }: QueueCall,
): Partitioning | undefined {
  if (count === undefined) {
    const current = partitionCountOf(location);
    return addsGroupLimit && current > 1
      ? { count: current, isByGroup: true, keepsCount: true }
      : undefined;
  }
  return {
    count,
    isByGroup: addsGroupLimit,
    removesLimit: count > 1 && jobs.limit !== undefined,
    removesMaxMessages: count > 1 && jobs.maxMessages !== undefined,
  };
}

/**
 * Throws INVALID_ATTRIBUTE if a queue of this kind cannot have these job attributes. A conflict with the queue's type
 * is reported first, because giving up the partitions would not resolve it.
 */
function checkSupported(queue: string, jobs: Jobs["jobs"], kind: QueueKind): void {
  for (const each of [{ ...kind, isPartitioned: false }, kind]) {
    const row = excludedAttributes(each).find(({ name }) => name in (jobs ?? {}));
    if (row === undefined) continue;
    const advice = each.isPartitioned ? `queue ${queue} can have only one of the two` : undefined;
    const attribute = each.isPartitioned ? "partitions" : `jobs.${row.name}`;
    const text = must(whyUnsupported(row.feature, each, advice), "the feature is excluded");
    throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute } });
  }
}

/**
 * Throws INVALID_ATTRIBUTE unless all messages of a queue will be in its one open partition, which alone can enforce a
 * queue-wide limit or a maximum length. `isReplaced` says that this call also replaces the partitions that are open now.
 */
async function checkHasDrained(
  calls: QueueCalls,
  call: QueueCall,
  isReplaced: boolean,
): Promise<void> {
  const { context, queue, location } = call;
  // This read comes first, because a partition that keeps no group stays empty once it is empty.
  const keepsGroups = await hasKeptGroups(calls, call);
  const { view, depths = [] } = await calls.directory.describe(location, context.signal);
  if (view === undefined) throw queueNotFound(queue);
  const draining = isReplaced
    ? [view]
    : depths.filter(({ partition }) => partition.stage !== "open" || partition.count > 1);
  const left = countMessages(draining);
  if (left === 0 && !keepsGroups) return;
  const text =
    left === 0
      ? `a queue-wide limit or a maximum length would not count the message groups that stay in the earlier partitions of queue ${queue} for their rate limit or hold: set it when those groups have been idle for long enough to refill their bursts, and their holds have ended`
      : `a queue-wide limit or a maximum length would not count the messages in the earlier partitions of queue ${queue} (${left} now): change to one partition without it, and set it when kqueuey queue show reports that those partitions are empty${adviceOnDelays(draining)}`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "partitions" } });
}

/** Whether a draining partition would still store the messages of a group, whose token bucket or hold it has. */
async function hasKeptGroups(
  { engine }: QueueCalls,
  { context, location }: QueueCall,
): Promise<boolean> {
  const answers = (location.partitions ?? [])
    .filter(
      ({ isByGroup, stage }) => isByGroup === true && (stage === "sealing" || stage === "sealed"),
    )
    .map(async ({ group, queueId }) => {
      const reply = await callEngine(engine, group, {
        kind: "drainStage",
        queueId,
        caller: context.signal,
      });
      if (reply.kind !== "drained") throw unexpectedReply(reply);
      return reply.stage === "accepting";
    });
  return (await Promise.all(answers)).includes(true);
}

/** Throws INVALID_ATTRIBUTE if a partition has messages whose groups can have others elsewhere, now or later. */
async function checkGroupsAreNotSpread(
  { directory }: QueueCalls,
  { context, queue, location }: QueueCall,
): Promise<void> {
  if (location.partitions === undefined) return;
  const { depths = [] } = await directory.describe(location, context.signal);
  const spread = depths.filter(
    ({ partition: { isByGroup, count, stage } }) =>
      isByGroup !== true && (count > 1 || stage !== "open"),
  );
  const left = countMessages(spread);
  if (left === 0) return;
  const text = `queue ${queue} has messages (${left} now) that were spread over its partitions regardless of their groups, so a group limit could not count them together: set it when the queue is empty, or change to one partition, wait until kqueuey queue show reports that the earlier partitions are empty, and then set the limit together with the number of partitions${adviceOnDelays(spread)}`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "partitions" } });
}

/** Workers cannot drain a delayed message, so waiting for it may take up to a year. */
function adviceOnDelays(depths: readonly Omit<PartitionDepth, "partition">[]): string {
  const count = depths.reduce((sum, { delayed }) => sum + delayed, 0);
  if (count === 0) return "";
  return `; delayed messages (${count} now) stay in their partitions until they are due: list them with kqueuey message peek --state delayed, and reschedule them, or cancel them and send them again`;
}

function countMessages(depths: readonly Omit<PartitionDepth, "partition">[]): number {
  return depths.reduce(
    (sum, { available, inFlight, delayed }) => sum + available + inFlight + delayed,
    0,
  );
}

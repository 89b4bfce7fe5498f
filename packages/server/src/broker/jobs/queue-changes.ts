/**
 * Checks the job attributes of a queue that is being created or updated. A request that turns nothing on and has
 * nothing to turn off is left out of the command, so it works at every feature level.
 */
import { KQueueyError } from "@kqueuey/contract";
import { changeJobAttributes, type QueueAttributeChanges as StoredChanges } from "@kqueuey/queue";
import type { QueueAttributeChanges } from "../broker.ts";
import { queueNotFound } from "../engine-call.ts";
import type { QueueCall } from "../message-finder.ts";
import type { QueueCalls } from "../queue-calls.ts";
import { CATALOGUE } from "../queue-directory.ts";
import { checkJobAttributes } from "./job-attributes.ts";
import { hasJobsLevel, requireJobsLevel } from "./job-level.ts";
import { readSchedules } from "./schedule-views.ts";
import { checkSupported, toStoredChanges } from "./stored-attributes.ts";

type Jobs = Pick<StoredChanges, "jobs">;

const ACTION = "setting a queue's job attributes";

/** Returns the job attributes of a new queue, and those that an existing queue must have as `requested`. */
export async function jobAttributesOfNew(
  { engine }: QueueCalls,
  queue: string,
  { jobs: given, fifo, partitions = 1 }: QueueAttributeChanges,
): Promise<Jobs & { readonly requested?: Jobs }> {
  if (given === undefined) return {};
  const requested = { jobs: toStoredChanges(checkJobAttributes(given)) };
  const jobs = changeJobAttributes(undefined, requested.jobs);
  if (jobs === undefined) return { requested };
  checkSupported(queue, jobs, { isFifo: fifo !== undefined, isPartitioned: partitions > 1 });
  await requireJobsLevel(engine, ACTION);
  return { requested, jobs };
}

/** Returns the job attributes of an update. Throws if the queue would end up with features that exclude each other. */
export async function jobChangesOf(
  calls: QueueCalls,
  { context, queue }: Omit<QueueCall, "location">,
  { jobs: given, partitions: count }: QueueAttributeChanges,
): Promise<Jobs> {
  const { engine, directory } = calls;
  const jobs = given && toStoredChanges(checkJobAttributes(given));
  if (jobs === undefined && (count === undefined || !hasJobsLevel(engine))) return {};
  const location = await directory.findAtLeader(queue, context.signal);
  const view = await directory.definitionAtLeader(location, context.signal);
  if (view === undefined) throw queueNotFound(queue);
  const { jobs: before, fifo } = view.attributes;
  const after = changeJobAttributes(before, jobs);
  if (before === undefined && after !== undefined) await requireJobsLevel(engine, ACTION);
  // A queue in group 0 gets a partition in a data group even if the number stays 1.
  const getsPartitions = count !== undefined && (count > 1 || location.group === CATALOGUE);
  const isPartitioned = getsPartitions || location.partitions !== undefined;
  checkSupported(queue, after, { isFifo: fifo !== undefined, isPartitioned });
  if (getsPartitions && location.partitions === undefined && hasJobsLevel(engine))
    await checkHasNoSchedules(calls, { context, queue, location });
  return jobs === undefined || (before ?? after) === undefined ? {} : { jobs };
}

async function checkHasNoSchedules(calls: QueueCalls, call: QueueCall): Promise<void> {
  if ((await readSchedules(calls, call, { limit: 1 })).schedules.length === 0) return;
  const text = `queue ${call.queue} has schedules, which partitioned queues do not support: delete them first`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "partitions" } });
}

/** Checks that the indexes of job control agree with the messages of a queue. */

import type { Place } from "../../format/fan-in/place.ts";
import type { Job } from "../../format/messages/job-record.ts";
import type { Core } from "../../state/core.ts";
import { purposeOf } from "../../state/outbox-messages.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { isSuccessor, successorOf } from "../../state/slots/slot-order.ts";
import { NOT_SET } from "../../state/timers/timer-heap.ts";

/** Returns a description of the first violated invariant, or undefined if all hold. */
export function checkJobs(core: Core, queue: QueueState): string | undefined {
  const parking = checkParking(core, queue);
  if (parking !== undefined) return parking;
  const pages = queue.pages.all().filter((page) => page.jobs !== undefined);
  const bytes = pages.reduce((sum, page) => sum + (page.jobs?.bytes ?? 0), 0);
  if (bytes !== queue.jobRecordBytes) return "the size of the job records is wrong";
  const counted = { inSlots: 0, timers: 0, followUps: 0, attemptLists: 0 };
  for (const page of pages) {
    if ((page.jobs?.expiries?.first ?? -1) >= 0) counted.timers += 1;
    for (let position = 0; position < page.used; position++) {
      const job = page.job(position);
      if (job === undefined) continue;
      if (!core.rules.hasJobRecords) return "a message has a job record below feature level 5";
      const found = checkJob(page, position, job);
      if (found !== undefined) return `message ${page.firstSequence + position} ${found}`;
      if (job.slot !== "") counted.inSlots += 1;
      if (job.followUp !== undefined) counted.followUps += 1;
      if (job.attempts !== "") counted.attemptLists += 1;
    }
  }
  const { jobs } = queue;
  if (jobs === undefined) return undefined;
  const inSlots = [...jobs.slots.values()].reduce((sum, { length }) => sum + length, 0);
  if (inSlots !== counted.inSlots) return "the index of slots does not match the messages";
  if (jobs.expiries.size !== counted.timers) return "an expiry timer has no message";
  if (jobs.waitingFollowUps !== counted.followUps)
    return "the count of follow-up messages is wrong";
  if (jobs.attemptLists !== counted.attemptLists)
    return "the count of messages with attempts is wrong";
  if (jobs.resultTimers.size !== jobs.results.size) return "a result has no timer";
  if (jobs.bucketTimers.size !== jobs.buckets.size) return "a token bucket has no timer";
  return jobs.dueAt < core.jobs.timers.dueAt ? "a timer is due before its lower bound" : undefined;
}

function checkParking(core: Core, { groups, fair, reviewFrom }: QueueState): string | undefined {
  const count = groups?.parkedCount ?? 0;
  if (!core.rules.replicatesParking)
    return count + reviewFrom > 0 ? "parked groups are stored below feature level 6" : undefined;
  if (fair !== undefined && fair.parked.size !== count) return "a parked group has no timer";
  const isLate = groups !== undefined && groups.parkedDueAt < core.jobs.timers.dueAt;
  return isLate ? "a parked group is due before the lower bound of the timers" : undefined;
}

function hasTimer({ jobs }: QueuePage, position: number): boolean {
  const timers = jobs?.expiries;
  return (
    timers !== undefined && timers.position !== NOT_SET && timers.dueAt <= timers.get(position)
  );
}

function isSamePlace(a: Place | undefined, b: Place | undefined): boolean {
  const isSameParent =
    a?.group === b?.group && a?.queueId === b?.queueId && a?.sequence === b?.sequence;
  return isSameParent && a?.index === b?.index;
}

function checkJob(page: QueuePage, position: number, job: Job): string | undefined {
  const state = page.state(position);
  const isInOutbox = state === STATE.outbox;
  if (state === STATE.dead) return "is deleted but has a job record";
  if (page.queue.fifo !== undefined && (job.priority !== "normal" || job.slot !== ""))
    return "has a priority or a slot in a FIFO queue";
  if (
    (job.followUp !== undefined) !==
    (isInOutbox && purposeOf({ page, position }) === "follow-up")
  )
    return "disagrees with the outbox on whether it is a follow-up message";
  if (job.followUp !== undefined && !isSamePlace(job.place, job.followUp.options.place))
    return "would arrive with another place than it holds in the outbox";
  if (isInOutbox && (job.slot !== "" || job.expiresAt > 0))
    return "has a slot or a time to live in the outbox";
  if (job.expiresAt > 0 && state !== STATE.leased && !hasTimer(page, position))
    return "has no timer for its time to live";
  if ((page.queue.jobs?.slots.get(job.slot)?.length ?? 0) > 2) return "is in an overfull slot";
  if (isSuccessor(page, position) && state !== STATE.delayed)
    return "does not wait for the in-flight message of its slot";
  const next = successorOf(page, position);
  if (next === undefined) return undefined;
  if (state !== STATE.leased) return "is waiting although its slot has a newer message";
  const endsFirst = page.visibleAt(position) < next.page.visibleAt(next.position);
  return endsFirst ? undefined : "is leased for longer than the next message of its slot waits";
}

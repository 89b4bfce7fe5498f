/** Runs the timers of job control at the start of an entry, queue by queue in the order of their ids. */

import { must } from "@kqueuey/base";
import type { Core } from "../../state/core.ts";
import { locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import type { QueueJobs } from "../../state/queue-jobs.ts";
import { expireMessage } from "../dead-letters/dead-letter.ts";
import { reviewDueGroups, wakeGroups } from "../limits/parking.ts";
import { updateExpiryTimer } from "../messages/job-index.ts";
import { detach } from "../messages/state-transitions.ts";
import { dropResult } from "../results/results.ts";

/** Performs up to `steps` of the transitions that are due, and returns the remaining steps. */
export function runJobTimers(core: Core, steps: number): number {
  const { timers } = core.jobs;
  if (timers.dueAt > core.now) return steps;
  let left = steps;
  timers.visitDue(core.now, (id) => {
    const queue = core.queues.get(id);
    const jobs = queue?.jobs;
    if (queue === undefined || jobs === undefined) return Number.POSITIVE_INFINITY;
    reviewDueGroups(core, queue);
    if (jobs.dueAt <= core.now) {
      // These timers can differ between replicas, so they must not use up steps.
      wakeGroups(core, queue, core.now);
      left = dropRecords(core, jobs, expireMessages(core, queue, jobs, left));
    }
    return jobs.dueAt;
  });
  return left;
}

function expireMessages(core: Core, queue: QueueState, jobs: QueueJobs, steps: number): number {
  const { expiries } = jobs;
  let left = steps;
  while (left > 0 && expiries.dueAt <= core.now) {
    const timer = must(expiries.first, "a timer that is due");
    const { page, position } = must(
      locate(queue, timer.key + timer.first),
      "the message of a timer",
    );
    if (page.state(position) === STATE.leased) stopLeasedTimers(core, page, position);
    page.jobs?.stopTimer(position);
    updateExpiryTimer(jobs, page);
    // A running handler may finish, and the message expires if it does not. A replica that has loaded a checkpoint
    // since has this timer again, so it must not use up a step.
    if (page.state(position) === STATE.leased) continue;
    left -= 1;
    core.touch(queue);
    core.touch(page);
    detach(core, page, position);
    expireMessage(core, page, position);
  }
  return left;
}

/**
 * Stops the due timers of a page's other leased messages. They use up no steps, so any number of them can be stopped in
 * one entry, and doing so while `first` is still the earliest timer saves a search and a heap update for each.
 */
function stopLeasedTimers(core: Core, page: QueuePage, first: number): void {
  const timers = must(page.jobs?.expiries, "the timers of a page");
  for (let position = 0; position < page.used; position++) {
    const time = timers.get(position);
    if (time > 0 && time <= core.now && position !== first && page.state(position) === STATE.leased)
      page.jobs?.stopTimer(position);
  }
}

function dropRecords(core: Core, jobs: QueueJobs, steps: number): number {
  let left = steps;
  for (; left > 0 && jobs.resultTimers.dueAt <= core.now; left--)
    dropResult(jobs, must(jobs.resultTimers.first, "a result"));
  for (; left > 0 && jobs.bucketTimers.dueAt <= core.now; left--) {
    const bucket = must(jobs.bucketTimers.first, "a bucket");
    jobs.bucketTimers.remove(bucket);
    jobs.buckets.remove(bucket);
  }
  return left;
}

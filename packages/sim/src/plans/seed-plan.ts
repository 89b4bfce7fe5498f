/**
 * Chooses the size of each run in a campaign. Most violations need only a few faults close together, so most runs have
 * about four seconds of faults and a hundred messages, which costs half as much as a full-length run. Occasional long
 * or busy runs cover bugs that need time or volume.
 */

import { type Plan, planOf } from "../plan.ts";
import { stream } from "../random-streams.ts";
import { nodesWithJobs, withJobs } from "../workload/jobs/draw-jobs.ts";
import type { WorkloadPlan } from "../workload/plan.ts";
import { withDataGroups } from "./group-plan.ts";
import { withPartitions } from "./partition-plan.ts";

const FAULTY_MS = [2_000, 4_000, 4_000, 4_000, 4_000, 8_000];
/** The maximum send rate of a run that is not busy, in messages per second. */
const RATE_MAX = 40;
/**
 * The estimated response time of a send, in ms. A sender already waits this long between sends, so `throttle` subtracts
 * it when it computes the pause.
 */
const RESPONSE_MS = 15;

/** Generates the plan of a seed, with a size that is also drawn from the seed. */
export function sizedPlanOf(
  seed: number,
  hasGroups = false,
  hasPartitions?: boolean,
  nodes?: number,
): Plan {
  const random = stream(seed, "size");
  const faultyMs = random.pick(FAULTY_MS);
  const ordinary = planOf(seed, { faultyMs });
  const plan = hasGroups
    ? withPartitions(withDataGroups(ordinary, faultyMs, nodes), hasPartitions)
    : ordinary;
  const isBusy = random.chance(1, 6);
  return isBusy ? plan : { ...plan, workload: throttle(plan.workload) };
}

/** Like `sizedPlanOf`, for a run with job control. */
export function sizedJobPlanOf(seed: number, hasPartitions?: boolean): Plan {
  return withJobs(sizedPlanOf(seed, true, hasPartitions, nodesWithJobs(seed)));
}

/** Lengthens the senders' pauses so that they send at most `RATE_MAX` messages per second. */
function throttle(workload: WorkloadPlan): WorkloadPlan {
  const { senders, sendMax, pauseMs } = workload;
  const betweenMs = (1_000 * senders * (sendMax + 1)) / 2 / RATE_MAX;
  return { ...workload, pauseMs: Math.max(pauseMs, Math.round(2 * (betweenMs - RESPONSE_MS))) };
}

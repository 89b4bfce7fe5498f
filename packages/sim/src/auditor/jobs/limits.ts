/** The auditor's model of limits: token buckets, in-flight limits, holds and pauses of message groups. */
import type { Message, Moment, Queue } from "../model.ts";
import { type JobAttributes, type Limit, limitOfGroup, type Rate } from "./job-attributes.ts";
import type { CopiedHold } from "./job-commands.ts";
import type { Bucket } from "./job-model.ts";

/** The key of the queue's own bucket. */
const WHOLE_QUEUE = "";
const FULL: Bucket = { fullAtUs: 0, takenAt: 0 };

/** Returns the cluster time from which a message group may have a lease, or infinity if time alone does not free it. */
export function groupFreeAt(queue: Queue, group: string): number {
  if (group === "") return 0;
  if (queue.attributes.jobs.pausedGroups.has(group)) return Number.POSITIVE_INFINITY;
  const limit = limitOfGroup(queue.attributes.jobs, group);
  if (queue.fifo === undefined && Number.isFinite(limit.inFlight)) {
    const leased = [...queue.live.values()].filter(
      (each) => each.state === "leased" && each.group === group,
    );
    if (leased.length >= limit.inFlight) return Number.POSITIVE_INFINITY;
  }
  const holds = queue.jobs.holds.get(group) ?? [];
  return Math.max(nextTokenAt(queue, group, limit), ...holds.map(({ untilMs }) => untilMs));
}

/** Returns the cluster time from which the limits allow a lease of one of these messages, or infinity. */
export function receivableAt(queue: Queue, messages: readonly Message[]): number {
  const { limit } = queue.attributes.jobs;
  if (queue.counters.inFlight >= limit.inFlight) return Number.POSITIVE_INFINITY;
  const groups = [...new Set(messages.map(({ group }) => group))];
  const earliest = Math.min(...groups.map((group) => groupFreeAt(queue, group)));
  return Math.max(earliest, nextTokenAt(queue, WHOLE_QUEUE, limit));
}

/** Suspends the leases of a message group for `ms`. */
export function holdGroup({ jobs }: Queue, group: string, ms: number, at: Moment): void {
  const hold = { fromMs: at.now, untilMs: at.now + ms };
  jobs.isUsed = true;
  jobs.holds.set(group, [...(jobs.holds.get(group) ?? []), hold]);
  const wakeAt = jobs.wakeups.get(group);
  if (wakeAt !== undefined) jobs.wakeups.set(group, Math.max(wakeAt, hold.untilMs));
}

/** Ends the holds and the debt of a resumed message group. */
export function liftGroup(queue: Queue, group: string, at: Moment): void {
  const { jobs } = queue;
  for (const hold of jobs.holds.get(group) ?? []) {
    jobs.hasLiftedHold ||= hold.untilMs > at.now;
    hold.untilMs = Math.min(hold.untilMs, at.now);
  }
  if ((jobs.buckets.get(group)?.takenAt ?? 0) > at.now) {
    const { rate } = limitOfGroup(queue.attributes.jobs, group);
    clearDebt(queue, group, at);
    const bucket = jobs.buckets.get(group) ?? FULL;
    jobs.buckets.set(group, rate ? { ...bucket, fullAtUs: fullAtUs(bucket, rate) } : FULL);
  }
  reviewGroup(queue, group, at);
}

/** Stores the holds of another partition, except those that a resume has lifted. Returns false if it cannot tell. */
export function copyHolds(queue: Queue, holds: readonly CopiedHold[], at: Moment): boolean {
  const { forgottenUpTo, versions } = queue.attributes.jobs.resumes;
  const latest = Math.max(0, ...versions.values());
  if (holds.some(({ seen, needed }) => needed > latest || seen < forgottenUpTo)) return false;
  for (const hold of holds) {
    const isLifted = (versions.get(hold.group) ?? 0) > hold.seen;
    if (!isLifted && !(queue.keepsGroups && queue.turnsAway(hold, at)))
      holdGroup(queue, hold.group, hold.ms, at);
  }
  return true;
}

/** Returns the parked FIFO groups to the rotation if their timers are due at `time`. */
export function wakeGroups({ jobs, fifo }: Queue, time: number): void {
  for (const [group, wakeAt] of jobs.wakeups) {
    if (wakeAt > time) continue;
    jobs.wakeups.delete(group);
    fifo?.groups.unpark(group);
  }
}

/**
 * Applies changed limits and pauses. A new rate of the queue ends its debt. The parked FIFO groups that may have a
 * lease now return to the rotation, in the order in which the attributes name them.
 */
export function reviewLimits(queue: Queue, before: JobAttributes, at: Moment): void {
  const { wakeups } = queue.jobs;
  const { limit, groupOverrides } = queue.attributes.jobs;
  if (JSON.stringify(limit.rate) !== JSON.stringify(before.limit.rate))
    clearDebt(queue, WHOLE_QUEUE, at);
  const named = [...before.groupOverrides.keys(), ...groupOverrides.keys(), ...before.pausedGroups];
  for (const group of [...named, ...wakeups.keys()]) reviewGroup(queue, group, at);
}

function reviewGroup(queue: Queue, group: string, at: Moment): void {
  const { wakeups } = queue.jobs;
  if (!wakeups.delete(group)) return;
  const freeAt = groupFreeAt(queue, group);
  if (freeAt > at.now) wakeups.set(group, freeAt);
  else queue.fifo?.groups.unpark(group);
}

/** Leaves a bucket that is in debt empty. */
function clearDebt({ jobs }: Queue, key: string, { now }: Moment): void {
  const bucket = jobs.buckets.get(key);
  if (bucket !== undefined && bucket.takenAt > now)
    jobs.buckets.set(key, { ...bucket, takenAt: now });
}

/** Returns how many leases the queue's own limit allows now. */
export function queueAllowance(queue: Queue, at: Moment): number {
  const { inFlight, rate } = queue.attributes.jobs.limit;
  const tokens = rate && tokensIn(queue.jobs.buckets.get(WHOLE_QUEUE) ?? FULL, rate, at.now);
  return Math.min(inFlight - queue.counters.inFlight, tokens ?? inFlight);
}

/** Takes the tokens for a lease of the message from the buckets of its queue and its group. */
export function charge({ queue, group, job }: Message, { now }: Moment): void {
  const { jobs } = queue.attributes;
  const { buckets } = queue.jobs;
  const limits = [[WHOLE_QUEUE, jobs.limit] as const, [group, limitOfGroup(jobs, group)] as const];
  for (const [key, { rate }] of limits) {
    if (rate === undefined) continue;
    const bucket = afterCharge(buckets.get(key) ?? FULL, rate, job?.cost ?? 1, now);
    buckets.set(key, bucket);
    queue.jobs.hasHadDebt ||= bucket.takenAt > now;
  }
}

function tokensIn(bucket: Bucket, rate: Rate, now: number): number {
  const missingUs = Math.max(0, fullAtUs(bucket, rate) - now * 1_000);
  const { count, perMs, isInCosts } = rate;
  const missing = isInCosts ? (missingUs * count) / (perMs * 1_000) : missingUs / refillUs(rate, 1);
  return rate.burst - Math.ceil(missing);
}

function nextTokenAt({ jobs }: Queue, key: string, { rate }: Limit): number {
  if (rate === undefined) return 0;
  const bucket = jobs.buckets.get(key) ?? FULL;
  return Math.ceil((fullAtUs(bucket, rate) - Math.floor(refillUs(rate, rate.burst - 1))) / 1_000);
}

/** No cost of the workload comes near the longest debt. */
function afterCharge(bucket: Bucket, rate: Rate, cost: number, now: number): Bucket {
  const chargeUs = Math.ceil(refillUs(rate, rate.isInCosts ? cost : 1));
  const untilUs = Math.max(fullAtUs(bucket, rate), now * 1_000) + chargeUs;
  const paidAt = Math.ceil((untilUs - Math.ceil(refillUs(rate, rate.burst))) / 1_000);
  return { fullAtUs: untilUs, takenAt: Math.max(now, paidAt) };
}

/** After a change of the rate, the bucket counts as having been at most empty when its last token was taken. */
function fullAtUs(bucket: Bucket, rate: Rate): number {
  return Math.min(bucket.fullAtUs, bucket.takenAt * 1_000 + Math.ceil(refillUs(rate, rate.burst)));
}

/** Returns the time in which a rate adds this many tokens. Only a rate of deliveries rounds the time of each token. */
function refillUs({ count, perMs, isInCosts }: Rate, tokens: number): number {
  return isInCosts ? (tokens * perMs * 1_000) / count : tokens * Math.ceil((perMs * 1_000) / count);
}

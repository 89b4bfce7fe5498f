/** The auditor's model of limits: token buckets, in-flight limits and holds of message groups. */
import type { Message, Moment, Queue } from "../model.ts";
import { type Limit, limitOfGroup, type Rate } from "./job-attributes.ts";
import type { Bucket } from "./job-model.ts";

/** The key of the queue's own bucket. */
const WHOLE_QUEUE = "";
const FULL: Bucket = { fullAtUs: 0, takenAt: 0 };

/** Returns the cluster time from which a message group may have a lease, or infinity if a lease has to end first. */
export function groupFreeAt(queue: Queue, group: string): number {
  if (group === "") return 0;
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

/** Returns the parked FIFO groups to the rotation if their timers are due at `time`. */
export function wakeGroups({ jobs, fifo }: Queue, time: number): void {
  for (const [group, wakeAt] of jobs.wakeups) {
    if (wakeAt > time) continue;
    jobs.wakeups.delete(group);
    fifo?.groups.unpark(group);
  }
}

/** Applies changed limits to the parked FIFO groups. Only those that may have a lease now return to the rotation. */
export function reviewGroups(queue: Queue, at: Moment): void {
  const { wakeups } = queue.jobs;
  for (const group of wakeups.keys()) wakeups.set(group, groupFreeAt(queue, group));
  wakeGroups(queue, at.now);
}

/** Returns how many leases the queue's own limit allows now. */
export function queueAllowance(queue: Queue, at: Moment): number {
  const { inFlight, rate } = queue.attributes.jobs.limit;
  const tokens = rate && tokensIn(queue.jobs.buckets.get(WHOLE_QUEUE) ?? FULL, rate, at.now);
  return Math.min(inFlight - queue.counters.inFlight, tokens ?? inFlight);
}

/** Takes the tokens for a lease of the message from the buckets of its queue and its group. */
export function charge({ queue, group }: Message, at: Moment): void {
  const { jobs } = queue.attributes;
  takeToken(queue, WHOLE_QUEUE, jobs.limit, at);
  takeToken(queue, group, limitOfGroup(jobs, group), at);
}

function tokensIn(bucket: Bucket, rate: Rate, now: number): number {
  const missingUs = Math.max(0, fullAtUs(bucket, rate) - now * 1_000);
  return rate.burst - Math.ceil(missingUs / intervalUs(rate));
}

function nextTokenAt({ jobs }: Queue, key: string, { rate }: Limit): number {
  if (rate === undefined) return 0;
  const bucket = jobs.buckets.get(key) ?? FULL;
  return Math.ceil((fullAtUs(bucket, rate) - (rate.burst - 1) * intervalUs(rate)) / 1_000);
}

function takeToken({ jobs }: Queue, key: string, { rate }: Limit, { now }: Moment): void {
  if (rate === undefined) return;
  const fromUs = Math.max(fullAtUs(jobs.buckets.get(key) ?? FULL, rate), now * 1_000);
  jobs.buckets.set(key, { fullAtUs: fromUs + intervalUs(rate), takenAt: now });
}

/** After a change of the rate, the bucket counts as having been at most empty when its last token was taken. */
function fullAtUs(bucket: Bucket, rate: Rate): number {
  return Math.min(bucket.fullAtUs, bucket.takenAt * 1_000 + rate.burst * intervalUs(rate));
}

function intervalUs({ count, perMs }: Rate): number {
  return Math.ceil((perMs * 1_000) / count);
}

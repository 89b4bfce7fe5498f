/** Evaluates and charges the rate and concurrency limits of a queue and of its message groups. See also parking.ts. */

import { must } from "@kqueuey/base";
import type { Key } from "../../format/keys.ts";
import { keyText } from "../../format/keys.ts";
import { BUCKETS_MAX } from "../../format/limits.ts";
import type { Limit } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { GroupBucket } from "../../state/limits/group-bucket.ts";
import { clearDebt, nextTokenAt, takeTokens, tokensIn } from "../../state/limits/rate-bucket.ts";
import type { GroupTable } from "../../state/order/group-table.ts";
import { jobsOf, type QueueState } from "../../state/queue.ts";
import type { QueueJobs } from "../../state/queue-jobs.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { NOT_SET } from "../../state/timers/timer-heap.ts";
import { dropsDetail } from "./memory-cap.ts";

/** Takes the place of a group number in the timer of the queue's own limit. */
export const WHOLE_QUEUE = 0;
const HEADROOM_FACTOR = 10;
/** The most messages that one receive of a worker requests. */
const PREFETCH_MAX = 1_000;

/** The limit that keeps a ready message from being leased. */
export interface Restriction {
  readonly reason: (typeof RESTRICTIONS)[number];
  /** The cluster time at which it ends. Undefined if it ends with a lease, or when the group is resumed. */
  readonly untilMs: number | undefined;
}

/** The reasons of a `Restriction`. */
export const RESTRICTIONS = [
  "queue-rate",
  "queue-in-flight",
  "group-rate",
  "group-in-flight",
  "group-held",
  "group-paused",
] as const;

/** Returns how many leases the queue's own limit allows now, while `inFlight` messages are leased. */
export function queueAllowance(
  core: Pick<Core, "now">,
  queue: QueueState,
  inFlight: number = queue.inFlight,
): number {
  const limit = queue.attributes.jobs?.limit;
  if (limit === undefined || queue.jobs === undefined) return Number.POSITIVE_INFINITY;
  const free = limit.inFlight === 0 ? Number.POSITIVE_INFINITY : limit.inFlight - inFlight;
  const tokens = limit.rate && tokensIn(queue.jobs.bucket, limit.rate, core.now);
  return Math.max(0, Math.min(free, tokens ?? free));
}

/**
 * Whether workers must not prefetch, because a limit could soon take effect. A queue's own limit is far away while it
 * allows ten times as many leases as are in flight, and ten receives of the largest size. Prefetched messages then take
 * no capacity that another worker needs, and can add at most a tenth to a burst of handlers. A rate in
 * costs is never far away, because one message can empty its bucket.
 */
export function isNearLimit(core: Core, queue: QueueState): boolean {
  const { limit, groupLimit, groupOverrides } = queue.attributes.jobs ?? {};
  if ((groupLimit ?? groupOverrides ?? limit?.rate?.unit) !== undefined) return true;
  return queueAllowance(core, queue) < HEADROOM_FACTOR * Math.max(queue.inFlight, PREFETCH_MAX);
}

/**
 * Takes the cost of one lease from the queue's bucket if its rate is in costs, and returns whether the rate then allows
 * another lease. The caller must have touched the queue.
 */
export function chargeCost(core: Core, queue: QueueState, cost: number): boolean {
  const rate = queue.attributes.jobs?.limit?.rate;
  if (rate?.unit === undefined) return true;
  const { bucket } = jobsOf(core, queue);
  takeTokens(bucket, rate, core.now, cost);
  return nextTokenAt(bucket, rate) <= core.now;
}

/** Ends a receive that has granted leases, and charges them to a rate of deliveries. The queue must be touched. */
export function chargeQueue(core: Core, queue: QueueState, leases: number): void {
  const rate = queue.attributes.jobs?.limit?.rate;
  if (rate !== undefined && rate.unit === undefined)
    takeTokens(jobsOf(core, queue).bucket, rate, core.now, leases);
  if (queueAllowance(core, queue) === 0 && queue.available > 0) countEvent(queue, "limited");
  wakeAtNextToken(core, queue);
}

/** Sets the timer that wakes the long polls when the queue's empty bucket has a token again. */
export function wakeAtNextToken(core: Core, queue: QueueState): void {
  const rate = queue.attributes.jobs?.limit?.rate;
  if (rate === undefined || queue.jobs === undefined) return;
  const time = nextTokenAt(queue.jobs.bucket, rate);
  if (time > core.now) setWakeup(queue.jobs, WHOLE_QUEUE, time);
}

/** Whether any message group of the queue may be limited, held or paused. */
export function limitsGroups({ jobs, attributes }: QueueState): boolean {
  if (jobs === undefined) return false;
  const limits = attributes.jobs?.groupLimit ?? attributes.jobs?.groupOverrides;
  return (limits ?? attributes.jobs?.pausedGroups) !== undefined || jobs.buckets.size > 0;
}

/** Whether the message group with this `keyText` is paused. */
export function isGroupPaused({ jobs, attributes }: QueueState, key: string): boolean {
  const paused = attributes.jobs?.pausedGroups;
  return paused !== undefined && jobs?.isAmong(paused, key) === true;
}

/** Returns the limit of a message group, if it has one. */
export function limitOfGroup(queue: QueueState, group: number): Limit | undefined {
  return limitOfKey(queue, keyOf(queue, group));
}

function limitOfKey({ jobs, attributes }: QueueState, key: string): Limit | undefined {
  const overrides = attributes.jobs?.groupOverrides;
  return (overrides && jobs?.overrideOf(overrides, key)) ?? attributes.jobs?.groupLimit;
}

function keyOf(queue: QueueState, group: number): string {
  return keyText(groupsOf(queue).keyOf(group));
}

function groupsOf({ groups }: QueueState): GroupTable {
  return must(groups, "the message groups of the queue");
}

/** Returns what keeps a message group from getting a lease now. A FIFO receive counts its in-flight messages itself. */
export function groupRestriction(
  core: Core,
  queue: QueueState,
  group: number,
): Restriction | undefined {
  const key = keyOf(queue, group);
  if (isGroupPaused(queue, key)) return { reason: "group-paused", untilMs: undefined };
  const limit = limitOfKey(queue, key);
  const bucket = queue.jobs?.buckets.get(key);
  if (bucket !== undefined) {
    const tokenAt = limit?.rate === undefined ? 0 : nextTokenAt(bucket, limit.rate);
    const untilMs = Math.max(tokenAt, bucket.heldUntil);
    const reason = untilMs === bucket.heldUntil ? "group-held" : "group-rate";
    if (untilMs > core.now) return { reason, untilMs };
  }
  const most = limit?.inFlight ?? 0;
  const isBusy = most > 0 && (queue.fair?.inFlight(group) ?? 0) >= most;
  return isBusy ? { reason: "group-in-flight", untilMs: undefined } : undefined;
}

/** Returns how many leases the limit, hold and pause of a message group allow at the cluster time `now`. */
export function groupAllowance(queue: QueueState, group: number, now: number): number {
  const key = keyOf(queue, group);
  const bucket = queue.jobs?.buckets.get(key);
  if (isGroupPaused(queue, key) || (bucket !== undefined && bucket.heldUntil > now)) return 0;
  const { inFlight = 0, rate } = limitOfKey(queue, key) ?? {};
  const leased = queue.fair?.inFlight(group) ?? 0;
  const free = inFlight === 0 ? Number.POSITIVE_INFINITY : inFlight - leased;
  const tokens = rate && (bucket === undefined ? rate.burst : tokensIn(bucket, rate, now));
  return Math.max(0, Math.min(free, tokens ?? free));
}

/** Returns what keeps a ready message of this group, or of none (0), from being leased now. */
export function restrictionOf(
  core: Core,
  queue: QueueState,
  group: number,
): Restriction | undefined {
  if (queue.jobs === undefined) return undefined;
  const ofGroup = group === 0 ? undefined : groupRestriction(core, queue, group);
  if (ofGroup !== undefined || queueAllowance(core, queue) > 0) return ofGroup;
  const rate = queue.attributes.jobs?.limit?.rate;
  const untilMs = rate === undefined ? 0 : nextTokenAt(queue.jobs.bucket, rate);
  if (untilMs > core.now) return { reason: "queue-rate", untilMs };
  return { reason: "queue-in-flight", untilMs: undefined };
}

/** Takes one token, or the cost of the leased message if the rate is in costs, from the bucket of a message group. */
export function chargeGroup(core: Core, queue: QueueState, group: number, cost: number): void {
  if (!limitsGroups(queue)) return;
  const key = keyOf(queue, group);
  const rate = limitOfKey(queue, key)?.rate;
  if (rate === undefined) return;
  const jobs = jobsOf(core, queue);
  const bucket = openBucket(core, queue, key);
  if (bucket === undefined) return;
  takeTokens(bucket, rate, core.now, rate.unit === undefined ? 1 : cost);
  jobs.bucketTimers.set(bucket, bucket.idleAt);
}

/** Suspends the leases of a message group until `time`. A longer hold stays. Returns false if the hold is dropped. */
export function holdGroup(core: Core, queue: QueueState, group: number, time: number): boolean {
  return holdKey(core, queue, groupsOf(queue).keyOf(group).slice(), time);
}

/** Like `holdGroup`, for a message group that may have no messages in the queue. */
export function holdKey(core: Core, queue: QueueState, key: Key, time: number): boolean {
  const jobs = jobsOf(core, queue);
  const bucket = openBucket(core, queue, keyText(key));
  if (bucket === undefined) return false;
  bucket.heldUntil = Math.max(bucket.heldUntil, time);
  jobs.bucketTimers.set(bucket, bucket.idleAt);
  // The timer of a parked group must be the one that a replica would derive from a checkpoint.
  const group = queue.groups?.find(key) ?? 0;
  const wakeup = group === 0 ? undefined : jobs.wakeupOf.get(group);
  if (wakeup !== undefined) jobs.wakeups.set(wakeup, Math.max(wakeup.dueAt, time));
  return true;
}

/** Ends the hold and the debt of the message group with this `keyText`. It does not bring back a parked group. */
export function liftHoldAndDebt(core: Core, queue: QueueState, key: string): void {
  const { jobs } = queue;
  const bucket = jobs?.buckets.get(key);
  if (jobs === undefined || bucket === undefined) return;
  jobs.buckets.touch(bucket);
  bucket.heldUntil = 0;
  if (bucket.takenAt > core.now) {
    clearDebt(bucket, core.now);
    // The record must not outlive its effect by the length of the debt, because it keeps a sealed partition alive.
    const rate = limitOfKey(queue, key)?.rate;
    if (rate === undefined) bucket.fullAtUs = 0;
    else takeTokens(bucket, rate, core.now, 0);
  }
  jobs.bucketTimers.set(bucket, bucket.idleAt);
}

/** Returns a group's bucket, ready to be changed. Returns undefined if the queue has too many. */
function openBucket(core: Core, queue: QueueState, key: string): GroupBucket | undefined {
  const jobs = jobsOf(core, queue);
  const known = jobs.buckets.get(key);
  if (known !== undefined) {
    jobs.buckets.touch(known);
    return known;
  }
  if (dropsDetail(core, queue, "bucket", jobs.buckets.size >= BUCKETS_MAX)) return undefined;
  const bucket = new GroupBucket(key);
  jobs.buckets.add(bucket);
  return bucket;
}

/** Sets the timer of a group in `QueueJobs.wakeups`. */
export function setWakeup(jobs: QueueJobs, group: number, time: number): void {
  const wakeup = jobs.wakeupOf.get(group) ?? { key: group, dueAt: time, position: NOT_SET };
  jobs.wakeupOf.set(group, wakeup);
  jobs.wakeups.set(wakeup, time);
}

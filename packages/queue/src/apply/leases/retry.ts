/**
 * Decides when a message is delivered again after a failed attempt.
 *
 * A worker that is killed cannot ask for a retry delay. In a queue without a retry policy, the *crash backoff*
 * therefore delays a job whose lease expires as its second or later consecutive crash (see worker-leases.ts). It never
 * applies to other consumers, such as those of the SQS API, for which an expiry is an ordinary way to retry.
 */

import type { RetryPolicy } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { FLAG_BACKOFF } from "../../state/pages/page-layout.ts";
import { type QueuePage, secondsOfRetention } from "../../state/queue.ts";
import {
  dropIfObsolete,
  hasDeadLetterQueue,
  isExhausted,
  moveToDeadLetterQueue,
  requeue,
} from "../dead-letters/dead-letter.ts";
import { expiresBy, recordFailedAttempt } from "../messages/job-index.ts";
import { putDelayed } from "../messages/state-transitions.ts";
import { hasCrashedTwice } from "./worker-leases.ts";

/** The failure reason of an attempt whose lease has expired. */
export const LEASE_EXPIRED = "lease expired";

/**
 * The delay is 5 s after the second attempt, so a job kills at most ten workers in five minutes however short its
 * leases are. The maximum is low because healthy jobs wait too, for example after a deployment that crashed in a loop.
 * The jitter separates the jobs that crashed together, which would otherwise return together and crash again.
 */
const CRASH_BACKOFF: RetryPolicy = {
  initialMs: 2_500,
  maxMs: 60_000,
  factorPercent: 200,
  jitterPercent: 20,
};

/**
 * A job that expires within this time gets no crash backoff. It needs that time to use up its attempts, or it would be
 * deleted by the expiry instead of becoming a dead letter.
 */
const EXPIRY_MARGIN_MS = 3_600_000;

/** Returns the delay after the given attempt, from 1. `seed` selects the jitter. */
export function backoffMs(policy: RetryPolicy, attempt: number, seed: number): number {
  const { maxMs, factorPercent, jitterPercent } = policy;
  let ms = policy.initialMs;
  // Unlike exponentiation, multiplication and division give the same result on every platform.
  for (let n = 1; n < attempt && ms < maxMs && factorPercent > 100; n++)
    ms = (ms * factorPercent) / 100;
  let hash = Math.imul(seed ^ Math.imul(attempt, 0x9e37_79b1), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 15), 0xc2b2_ae35);
  const share = ((hash >>> 16) / 0x1_0000) * (jitterPercent / 100);
  return Math.ceil(Math.min(ms, maxMs) * (1 - share));
}

/** Returns the delay that the queue's retry policy gives a message now, or undefined if the queue has no policy. */
export function policyDelayMs(page: QueuePage, position: number): number | undefined {
  const policy = page.queue.attributes.jobs?.retry;
  return policy && backoffMs(policy, page.receivesHere(position), page.firstSequence + position);
}

/** Returns the delay that follows the expiry of a message's lease. Its crash, if any, must have been recorded. */
export function expiryDelayMs(core: Core, page: QueuePage, position: number): number {
  return policyDelayMs(page, position) ?? crashDelayMs(core, page, position);
}

function crashDelayMs(core: Core, page: QueuePage, position: number): number {
  if (!core.rules.backsOffCrashes || !hasCrashedTwice(page, position)) return 0;
  const soon = core.now + EXPIRY_MARGIN_MS;
  if (expiresBy(page, position, soon) || outlivesRetention(core, page, position, soon)) return 0;
  return backoffMs(CRASH_BACKOFF, page.receivesHere(position), page.firstSequence + position);
}

/** Handles a detached message whose lease has expired. */
export function retryExpiredLease(core: Core, page: QueuePage, position: number): void {
  if (listsExpiredLeases(page, position))
    recordFailedAttempt(core, { page, position }, LEASE_EXPIRED);
  const isDelayed = retryAfter(core, page, position, expiryDelayMs(core, page, position));
  if (isDelayed && core.rules.renewsDuringBackoff) page.setFlag(position, FLAG_BACKOFF);
}

/** Whether an expired lease is added to the message's failed attempts, which a plain message does not keep. */
function listsExpiredLeases(page: QueuePage, position: number): boolean {
  const { jobs, attributes, history } = page.queue;
  if (jobs === undefined && page.jobs === undefined) return false;
  return (
    attributes.jobs?.retry !== undefined ||
    page.job(position) !== undefined ||
    history !== undefined
  );
}

/** Makes a detached message available after a delay, if it has a further attempt. Returns whether it is delayed. */
export function retryAfter(
  core: Core,
  page: QueuePage,
  position: number,
  delayMs: number,
): boolean {
  if (delayMs === 0 || isExhausted(core, page, position)) {
    requeue(core, page, position);
    return false;
  }
  if (dropIfObsolete(core, page, position)) return false;
  core.chain.number(delayMs);
  // Retention would delete the message before its next attempt.
  if (
    outlivesRetention(core, page, position, core.now + delayMs) &&
    hasDeadLetterQueue(core, page.queue)
  ) {
    moveToDeadLetterQueue(core, page, position);
    return false;
  }
  putDelayed(core, page, position, core.now + delayMs);
  return true;
}

/** Whether the message's retention period ends by the cluster time `time`. */
export function outlivesRetention(
  core: Core,
  page: QueuePage,
  position: number,
  time: number,
): boolean {
  if (!core.isUnderRetention(page, position)) return false;
  const seconds = secondsOfRetention(page.queue.retentionMsOf(page.firstSequence + position));
  return time >= core.retentionClock.add(page.enqueuedSecond(position), seconds) * 1_000;
}

/** Decides when a message is delivered again after a failed attempt. */

import type { RetryPolicy } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { FLAG_BACKOFF } from "../../state/pages/page-layout.ts";
import type { QueuePage } from "../../state/queue.ts";
import {
  dropIfObsolete,
  hasDeadLetterQueue,
  isExhausted,
  moveToDeadLetterQueue,
  requeue,
} from "../dead-letters/dead-letter.ts";
import { recordFailedAttempt } from "../messages/job-index.ts";
import { putDelayed } from "../messages/state-transitions.ts";

/** The failure reason of an attempt whose lease has expired. */
export const LEASE_EXPIRED = "lease expired";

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

/** Handles a detached message whose lease has expired, in a queue that uses job control. */
export function retryExpiredLease(core: Core, page: QueuePage, position: number): void {
  const delayMs = policyDelayMs(page, position);
  if (delayMs !== undefined || page.job(position) !== undefined || page.queue.history !== undefined)
    recordFailedAttempt(core, { page, position }, LEASE_EXPIRED);
  const isDelayed = retryAfter(core, page, position, delayMs ?? 0);
  if (isDelayed && core.rules.renewsDuringBackoff) page.setFlag(position, FLAG_BACKOFF);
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
  if (!core.hasRetention(page.queue)) return false;
  return (
    time >=
    core.retentionClock.add(page.enqueuedSecond(position), page.queue.retentionSeconds) * 1_000
  );
}

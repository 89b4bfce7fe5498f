/**
 * The rules of a queue's diagnosis that find lost work: a retention period deletes jobs, or a full queue refuses them.
 * A loss always needs attention, even if its cause is as deliberate as a pause or a rate limit.
 */

import { formatCount, formatShortDuration } from "@kqueuey/contract";
import {
  countMessages,
  type DiagnosedStats,
  describeLoad,
  type Evidence,
  RECENT_MS,
  type Verdict,
} from "./diagnosis-facts.ts";

/** Workers keep freeing some room in a queue that refuses sends, so it counts as full from this part of its maximum. */
const FULL_PART = 0.9;

/** Whether the statistics show a loss. */
export function isLosingJobs(stats: DiagnosedStats): boolean {
  return hasRecentDeletions(stats) || isFull(stats);
}

/** Reports a loss, together with the diagnosis of the backlog if there is one. */
export function checkLoss(evidence: Evidence, backlog: Verdict): Verdict {
  const loss = checkRetention(evidence) ?? checkLength(evidence);
  if (loss === undefined) return undefined;
  // The estimate of how long the workers need would count the deleted jobs as finished.
  const cause = backlog?.kind === "too_few_workers" ? undefined : backlog;
  const why = cause === undefined ? describeLoad(evidence) : `${cause.cause}: ${cause.facts}`;
  return {
    ...loss,
    facts: `${loss.facts}; ${why}`,
    next: cause === undefined ? `add workers, or ${loss.next}` : `${cause.next}; or ${loss.next}`,
  };
}

function checkRetention(evidence: Evidence): Verdict {
  if (!hasRecentDeletions(evidence)) return undefined;
  const { queue, expired, lastExpiredAgoMs = 0 } = evidence;
  return {
    kind: "retention",
    cause: "the retention period deletes unfinished jobs",
    facts: `${formatCount(expired)} deleted, the last ${formatShortDuration(lastExpiredAgoMs)} ago`,
    next: `keep the jobs: kqueuey queue set ${queue} --retention off`,
  };
}

function checkLength(evidence: Evidence): Verdict {
  if (!isFull(evidence)) return undefined;
  const { queue, maxMessages = 0 } = evidence;
  const count = countMessages(evidence);
  return {
    kind: "full",
    cause: count < maxMessages ? "the queue is nearly full" : "the queue is full",
    facts: `${formatCount(count)} of at most ${formatCount(maxMessages)} messages, and sends beyond that are refused`,
    next: `raise the maximum: kqueuey queue set ${queue} --max-messages COUNT`,
  };
}

/** The audit queue and a dead-letter queue are meant to keep their messages only for their retention period. */
function hasRecentDeletions({
  lastExpiredAgoMs = Infinity,
  isAuditQueue,
  isDeadLetterQueue,
}: DiagnosedStats): boolean {
  return lastExpiredAgoMs < RECENT_MS && !isAuditQueue && !isDeadLetterQueue;
}

function isFull(stats: DiagnosedStats): boolean {
  const { maxMessages = 0 } = stats;
  return maxMessages > 0 && countMessages(stats) >= FULL_PART * maxMessages;
}

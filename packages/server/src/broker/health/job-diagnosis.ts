/** The rules of a queue's diagnosis that find single jobs in trouble, although the workers may finish all others. */

import { formatCount, formatShortDuration } from "@kqueuey/contract";
import type { PeekQuery } from "../inspect-api.ts";
import { diagnoseBacklog } from "./backlog.ts";
import {
  type DiagnosedStats,
  describeBacklog,
  describeLoad,
  type Evidence,
  HUNG_FACTOR,
  LONG_MS,
  type Verdict,
} from "./diagnosis-facts.ts";

/** A job that holds up no other job appears hung at this multiple of the longest run time. */
const LONE_HUNG_FACTOR = 10;
const EXPIRIES_MIN = 5;
/** With the default backoff, so many attempts take several minutes, which outlasts a short outage of a dependency. */
const ENDLESS_ATTEMPTS_MIN = 10;
/** The first message of a FIFO group blocks it from this attempt on, or if it waits this long for its next one. */
const BLOCKER = { attemptsMin: 3, delayMsMin: 10_000 };

const HELD_MESSAGES: readonly PeekQuery[] = [
  { state: "in_flight", after: 0, limit: 100, bodyBytes: 0 },
  { state: "delayed", after: 0, limit: 100, bodyBytes: 0 },
];

/** Returns the peeks whose messages the rules of this file need. Most queues need none. */
export function peeksForDiagnosis(stats: DiagnosedStats): readonly PeekQuery[] {
  const problem = diagnoseBacklog(stats);
  if (problem === "blocked")
    return [...HELD_MESSAGES, { state: "ready", after: 0, limit: 1, bodyBytes: 0 }];
  return problem !== "unconsumed" && mayRetryEndlessly(stats) ? HELD_MESSAGES : [];
}

/** Whether a job may be failing in a queue that has no limit on its attempts. */
export function mayRetryEndlessly(stats: DiagnosedStats): boolean {
  const { deadLetterQueue, recentFailures = 0, inFlight, delayed } = stats;
  return deadLetterQueue === undefined && recentFailures > 1 && inFlight + delayed > 0;
}

/** Whether more jobs have recently expired than succeeded, and workers have not taken over since. */
export function isExpiring(stats: DiagnosedStats): boolean {
  const { recentExpiries = 0, recentDeliveries = 0, recentFailures = 0 } = stats;
  if (recentExpiries < EXPIRIES_MIN || recentExpiries <= recentDeliveries - recentFailures)
    return false;
  return stats.receivedPerSecond === 0 || 2 * stats.receivedPerSecond < stats.deletedPerSecond;
}

/**
 * Whether the first message of a FIFO group keeps the others waiting. The statistics of a group that advances look the
 * same, so the result is true for such a group too if the workers or the messages are unknown.
 */
function isGroupBlocked(evidence: Evidence): boolean {
  const { work, messages } = evidence;
  if (diagnoseBacklog(evidence) !== "blocked") return false;
  if (work === undefined || messages === undefined) return true;
  if (evidence.inFlight === 0 && evidence.deletedPerSecond === 0) return true;
  const runningMs = work.oldestJob?.runningMs ?? 0;
  if (runningMs >= Math.max(LONG_MS, HUNG_FACTOR * (work.longestRunMs ?? 0))) return true;
  const readySinceMs = messages.find(({ state }) => state === "ready")?.sentAtMs ?? 0;
  return messages.some(({ receiveCount, state, sentAtMs, remainingMs = 0 }) => {
    if (receiveCount >= BLOCKER.attemptsMin) return true;
    if (state !== "delayed") return false;
    // One quick retry is normal. A postponement uses no attempt, but unlike the queue's delay it affects old messages.
    return receiveCount > 0 ? remainingMs >= BLOCKER.delayMsMin : sentAtMs <= readySinceMs;
  });
}

/** Names the oldest job if it has run far longer than any job that has finished. */
export function checkHungJob(evidence: Evidence): Verdict {
  const { queue, work } = evidence;
  // A new leader has not yet seen how long the queue's jobs can take.
  if (work?.oldestJob === undefined || work.observedMs < LONG_MS) return undefined;
  const { messageId, runningMs } = work.oldestJob;
  const longestMs = work.longestRunMs ?? Infinity;
  if (runningMs < Math.max(LONG_MS, LONE_HUNG_FACTOR * longestMs)) return undefined;
  return {
    kind: "hung",
    cause: "a job appears hung",
    facts: `job ${messageId} has run for ${formatShortDuration(runningMs)}, and finished jobs took at most ${formatShortDuration(Math.max(1, longestMs))}; ${describeLoad(evidence)}`,
    next: `check what it waits for, restart its worker if it is stuck, and set handlerTimeoutMs: kqueuey message explain ${queue} ${messageId}`,
  };
}

/** Reports a queue in which most jobs reach the end of their time to live. */
export function checkExpiry(evidence: Evidence): Verdict {
  if (!isExpiring(evidence)) return undefined;
  const { queue, workers, limitedBy, recentDeliveries = 0 } = evidence;
  const remedy = limitedBy ? "raise the queue's limits" : "add workers";
  return {
    kind: "expiring",
    cause: "most jobs expire",
    facts: `${formatCount(recentDeliveries)} attempts started in 15 minutes`,
    next: `${workers === 0 ? `start a worker for ${queue}` : remedy}, or send the jobs with a longer ttlMs`,
  };
}

/** Reports parents whose children make no progress. A parent has no deadline, so nothing else ends its wait. */
export function checkParents({ queue, stalledParents = 0 }: Evidence): Verdict {
  if (stalledParents === 0) return undefined;
  const subject =
    stalledParents === 1 ? "1 parent has" : `${formatCount(stalledParents)} parents have`;
  return {
    kind: "stalled_parents",
    cause: "a parent's children make no progress",
    facts: `${subject} only failed children left, an unfinished cancellation, or no change for a day`,
    next: `list or redrive its children with \`kqueuey message children\`, or give up with \`kqueuey message cancel --descendants\`; find the parent's id: kqueuey message peek ${queue} --state delayed`,
  };
}

/** Reports a blocked FIFO group. */
export function checkGroups(evidence: Evidence): Verdict {
  if (!isGroupBlocked(evidence)) return undefined;
  return {
    kind: "blocked",
    cause: "a message group may be blocked",
    facts: describeBacklog(evidence),
    next: `find the message that holds back its group: kqueuey message peek ${evidence.queue} --state all`,
  };
}

/** Names a job that keeps failing in a queue without `attempts`, where nothing but a retention period ends it. */
export function checkEndlessRetries(evidence: Evidence): Verdict {
  const { queue, work, messages = [] } = evidence;
  // A job whose current attempt has lasted long has got past its error.
  const recovered = (work?.oldestJob?.runningMs ?? 0) >= LONG_MS ? work?.oldestJob : undefined;
  const job = messages.find(
    ({ messageId, receiveCount }) =>
      receiveCount >= ENDLESS_ATTEMPTS_MIN && messageId !== recovered?.messageId,
  );
  if (job === undefined || !mayRetryEndlessly(evidence)) return undefined;
  return {
    kind: "retrying",
    cause: "a job keeps failing, and the queue has no limit on attempts",
    facts: `job ${job.messageId} has had ${formatCount(job.receiveCount)} attempts${job.lastFailure ? `: ${job.lastFailure}` : ""}`,
    next: `fix the error, and let such jobs become dead letters: kqueuey queue set ${queue} --attempts 25`,
  };
}

/**
 * Builds the one-sentence explanation of why a message is not being delivered, including what to do or how long to
 * wait.
 */
import type { Explanation } from "./inspect-api.ts";

/** The facts about a message and its queue from which an explanation is derived. */
export interface ExplanationFacts {
  /** Undefined if the message is in neither the queue nor its dead-letter queue. */
  readonly message:
    | {
        readonly state: "ready" | "delayed" | "in_flight" | "moving";
        readonly sequence: number;
        readonly receiveCount: number;
        readonly remainingMs: number | undefined;
        readonly groupId: string | undefined;
        readonly lastFailure: string | undefined;
      }
    | undefined;
  readonly deadLetterQueue: string | undefined;
  readonly blocker:
    | {
        readonly messageId: string;
        readonly state: "ready" | "delayed" | "in_flight" | "moving";
        readonly remainingMs: number | undefined;
      }
    | undefined;
  readonly pausedForMs: number | undefined;
  readonly ahead: number;
  readonly isAheadInGroups: boolean;
  readonly isNoisy: boolean;
  readonly isFull: boolean;
  /** Why the message no longer exists, if the leader knows. */
  readonly fate?: "expired" | "removed" | undefined;
  readonly waiting: number;
  readonly lastReceiveAgoMs: number | undefined;
}

type Diagnosis = Pick<Explanation, "reason" | "text"> & {
  readonly remainingMs?: number | undefined;
};

const GONE = {
  expired: "gone: it expired at the end of its retention period, without being acknowledged",
  removed: "gone: it was acknowledged, purged or moved to another queue; it did not expire here",
  unknown: "gone: it was deleted, its retention period expired, or it was never in this queue",
} as const;

/** Picks the most relevant reason and describes it. */
export function buildExplanation(facts: ExplanationFacts): Explanation {
  const { message, blocker, deadLetterQueue } = facts;
  const { reason, text, remainingMs } = diagnose(facts);
  return {
    reason,
    text,
    remainingMs,
    sequence: message?.sequence,
    receiveCount: message?.receiveCount ?? 0,
    blockedBy: reason === "blocked" ? blocker?.messageId : undefined,
    deadLetterQueue,
  };
}

function diagnose(facts: ExplanationFacts): Diagnosis {
  const { message, deadLetterQueue } = facts;
  if (message === undefined) return { reason: "gone", text: GONE[facts.fate ?? "unknown"] };
  const { state, receiveCount, remainingMs } = message;
  if (deadLetterQueue !== undefined) {
    const why = message.lastFailure === undefined ? "" : `; last error: ${message.lastFailure}`;
    const text = `dead-lettered to ${deadLetterQueue} after being received ${times(receiveCount)}${why}`;
    return { reason: "dead_letter", text };
  }
  if (state === "moving") return { reason: state, text: "being moved to another queue" };
  if (state === "in_flight") {
    const text = `leased to a worker for ${formatRemaining(remainingMs)}, received ${times(receiveCount)} so far`;
    return { reason: state, text, remainingMs };
  }
  if (state === "delayed") {
    return { reason: state, text: `delayed for ${formatRemaining(remainingMs)}`, remainingMs };
  }
  return diagnoseReady(facts, message.groupId);
}

function diagnoseReady(facts: ExplanationFacts, groupId: string | undefined): Diagnosis {
  const { blocker, pausedForMs, ahead, isFull, waiting } = facts;
  if (pausedForMs !== undefined) {
    const text = `the queue has been paused for ${formatDuration(pausedForMs)}: resume it`;
    return { reason: "paused", text };
  }
  const group = groupId === undefined ? "its group" : `group ${groupId}`;
  if (blocker !== undefined) {
    const { messageId, remainingMs } = blocker;
    const how = blocker.state === "delayed" ? "delayed" : "leased to a worker";
    const text = `${group} waits for message ${messageId}, which is ${how} for ${formatRemaining(remainingMs)}`;
    return { reason: "blocked", text, remainingMs };
  }
  if (isFull) {
    const text = "the queue has reached the in-flight limit of FIFO queues";
    return { reason: "full", text };
  }
  const lastReceive = waiting > 0 ? "" : `; ${describeLastReceive(facts.lastReceiveAgoMs)}`;
  if (facts.isNoisy) {
    const text = `ready, but ${group} has many messages in flight: messages of other groups come first${lastReceive}`;
    return { reason: "behind", text };
  }
  if (ahead === 0)
    return { reason: "ready", text: `ready: the next receive gets it${lastReceive}` };
  return { reason: "behind", text: `ready: ${formatAhead(facts)} first${lastReceive}` };
}

function formatAhead({ ahead, isAheadInGroups }: ExplanationFacts): string {
  const count = ahead.toLocaleString("en-US");
  if (isAheadInGroups) return ahead === 1 ? "another group comes" : `${count} other groups come`;
  return ahead === 1 ? "another message comes" : `${count} other messages come`;
}

/** Describes the most recent receive. The most common problem is that no worker is running. */
function describeLastReceive(agoMs: number | undefined): string {
  if (agoMs === undefined) return "no worker has called receive since this leader was elected";
  if (agoMs < 1_000) return "a worker called receive just now";
  return `no worker has called receive for ${formatDuration(agoMs)}`;
}

function formatRemaining(ms: number | undefined): string {
  return ms === undefined || ms < 1_000 ? "less than a second more" : `${formatDuration(ms)} more`;
}

function times(count: number): string {
  return count === 1 ? "once" : `${count} times`;
}

const UNITS = [
  [86_400, "d"],
  [3_600, "h"],
  [60, "min"],
  [1, "s"],
] as const;

/** Formats a duration with at most two units: 14 s, 4 min 10 s, 3 h 5 min. */
export function formatDuration(ms: number): string {
  let seconds = Math.max(0, Math.round(ms / 1_000));
  const parts: string[] = [];
  for (const [unit, name] of UNITS) {
    const count = Math.floor(seconds / unit);
    if (count === 0 && parts.length === 0 && unit > 1) continue;
    seconds -= count * unit;
    if (count > 0 || parts.length === 0) parts.push(`${count} ${name}`);
    if (parts.length === 2 || seconds === 0) break;
  }
  return parts.join(" ");
}

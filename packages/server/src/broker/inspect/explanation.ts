/**
 * Builds the one-sentence explanation of why a message is not being delivered, including what to do or how long to
 * wait.
 */
import { formatCount, type HotChildCounts, ownerOfManagedQueue } from "@kqueuey/contract";
import { POSTPONEMENTS_COUNTED_MAX, type Restriction, undeliverableCauseOf } from "@kqueuey/queue";
import type { JobHolder } from "@kqueuey/replica";
import type { Explanation, PeekedMessage } from "../inspect-api.ts";
import type { JobDetails } from "../job-types.ts";
import { formatDuration } from "../messages/durations.ts";

/** The facts about a message and its queue from which an explanation is derived. */
export interface ExplanationFacts {
  /** The queue that the caller has named. */
  readonly queue?: string;
  /** Undefined if the message is in neither the queue nor its dead-letter queue. */
  readonly message:
    | {
        readonly state: PeekedMessage["state"];
        readonly sequence: number;
        readonly receiveCount: number;
        readonly remainingMs: number | undefined;
        readonly groupId: string | undefined;
        readonly lastFailure: string | undefined;
        readonly job?: JobDetails | undefined;
        readonly heldBy?: JobHolder | undefined;
        readonly isDeadLetter?: boolean;
      }
    | undefined;
  readonly deadLetterQueue: string | undefined;
  readonly blocker:
    | {
        readonly messageId: string;
        readonly heldBy?: JobHolder | undefined;
        readonly state: PeekedMessage["state"];
        readonly remainingMs: number | undefined;
      }
    | undefined;
  /** True if the caller may not see the names of workers. */
  readonly hidesWorkers?: boolean;
  readonly pausedForMs: number | undefined;
  readonly ahead: number;
  readonly isAheadInGroups: boolean;
  readonly isAheadEstimated?: boolean;
  readonly isNoisy: boolean;
  readonly isFull: boolean;
  /** Why the message no longer exists, if the leader knows. */
  readonly fate?: "expired" | "ttl-expired" | "removed" | undefined;
  /** True if the queue is subscribed to a topic. */
  readonly isSubscribed?: boolean | undefined;
  /** True if the message is delayed until the in-flight message of its slot ends. */
  readonly waitsForSlot?: boolean | undefined;
  /** The limit or hold that keeps a ready message from being delivered. */
  readonly restriction?:
    | { readonly reason: Restriction["reason"]; readonly remainingMs: number | undefined }
    | undefined;
  /** Absent if no worker has postponed the message. */
  readonly postponements?: number | undefined;
  /** Absent if the message's record is lost, or the caller may not read it. */
  readonly sentAgoMs?: number | undefined;
  readonly waiting: number;
  readonly lastReceiveAgoMs: number | undefined;
}

type FinishedDetails = NonNullable<PeekedMessage["finished"]>;

type Diagnosis = Pick<Explanation, "reason" | "text"> & {
  readonly remainingMs?: number | undefined;
};

/** The failure reason of a message that was dead-lettered at the end of its time to live. */
const EXPIRED = "expired";

const FAILED_INDEXES_SHOWN = 10;
/** A parent does not record how its children failed, so the advice covers every case. */
const FAILED_CHILDREN_ADVICE =
  "redrive those that are dead letters, and resend the others with a fanOut that names this parent's id; " +
  "otherwise cancel the parent with its descendants, or reschedule it and accept incomplete work";
const CLOSED_PARENT =
  "being cancelled with its descendants, so it will never run; if that cancellation has failed, repeat it";

const GONE = {
  expired: "gone: it expired at the end of its retention period, without being acknowledged",
  "ttl-expired": "gone: its time to live ended before a worker had processed it",
  removed:
    "gone: it was acknowledged, cancelled, replaced, purged or moved to another queue; it did not expire here",
  unknown:
    "gone: it was deleted or redriven, its retention period expired, or it was never in this queue",
} as const;

const COPY_HINT =
  "; a copy from a topic has its own id: kqueuey find with the id of the publish lists its copies";

const FINISHED = {
  done: "was acknowledged",
  dead: "was dead-lettered",
  cancelled: "was cancelled or replaced",
  expired: "expired",
  moved: "was moved to another queue",
} as const;

/** Picks the most relevant reason and describes it. */
export function buildExplanation(facts: ExplanationFacts): Explanation {
  const { message, blocker, deadLetterQueue, postponements } = facts;
  const { reason, text, remainingMs } = diagnose(facts);
  const heldBy = message?.heldBy;
  return {
    reason,
    text: text + describeUndeliverable(facts) + describePostponements(facts),
    remainingMs,
    sequence: message?.sequence,
    receiveCount: message?.receiveCount ?? 0,
    blockedBy: reason === "blocked" ? blocker?.messageId : undefined,
    deadLetterQueue,
    ...(message?.job !== undefined && { job: message.job }),
    ...(heldBy && { heldBy: facts.hidesWorkers ? { ...heldBy, worker: undefined } : heldBy }),
    ...(postponements !== undefined && { postponements }),
  };
}

/** Adds what the queue's history knows about a message that has left the queue. */
export function withHistory(
  explanation: Explanation,
  { record, history }: Pick<Explanation, "record" | "history">,
  wallMs: number,
): Explanation {
  const extended = { ...explanation, record, history };
  if (explanation.reason !== "gone" || history === undefined) return extended;
  if (record?.finished === undefined) {
    const reach = formatDuration(wallMs - history.sinceMs);
    return {
      ...extended,
      text: `${explanation.text}; the history of the last ${reach} has no record of it`,
    };
  }
  const { finished, receiveCount, job } = record;
  const ago = formatDuration(wallMs - finished.finishedAtMs);
  const since = finished.outcome === "dead" ? "; it is no longer a dead letter" : "";
  const isCancellation = finished.outcome === "cancelled" && finished.wasRunning;
  const how = isCancellation ? "was cancelled" : FINISHED[finished.outcome];
  const postponements = finished.postponements || undefined;
  const attempts = describeAttempts(receiveCount, finished) + sinceRedrive(job);
  const runs = describePostponements({ postponements }) + describeInterruptions(finished);
  const text = `finished: it ${how} ${ago} ago, ${attempts}${runs}${since}`;
  return {
    ...extended,
    text,
    receiveCount,
    job,
    ...(postponements !== undefined && { postponements }),
  };
}

/** Says when a message finished in relation to its attempts. A message without an attempt may still have run. */
function describeAttempts(count: number, finished: FinishedDetails): string {
  if (finished.wasRunning) return `during attempt ${count}`;
  const hasRun =
    finished.runMs !== undefined || finished.postponements + finished.interruptions > 0;
  return count === 0 && hasRun ? "without using an attempt" : afterAttempts(count);
}

function describeInterruptions({ interruptions }: FinishedDetails): string {
  return interruptions === 0
    ? ""
    : `; the shutdown of a worker has interrupted it ${times(interruptions)}`;
}

/** A redrive resets the count of attempts, but the list of failed attempts keeps the earlier ones. */
function sinceRedrive(job: JobDetails | undefined): string {
  return job?.attempts[0]?.isBeforeRedrive ? " since it was redriven" : "";
}

function diagnose(facts: ExplanationFacts): Diagnosis {
  const { message, deadLetterQueue } = facts;
  if (message === undefined) {
    const hint = facts.fate === undefined && facts.isSubscribed === true ? COPY_HINT : "";
    return { reason: "gone", text: GONE[facts.fate ?? "unknown"] + hint };
  }
  const { state, receiveCount, remainingMs } = message;
  const lastAttempt = message.job?.attempts.at(-1);
  if (deadLetterQueue !== undefined)
    return { reason: "dead_letter", text: describeDeadLetter(message, deadLetterQueue) };
  if (state === "moving") return { reason: state, text: "being moved to another queue" };
  if (state === "in_flight") {
    const text = `${describeLease(message, facts)}, on attempt ${receiveCount}`;
    return { reason: state, text, remainingMs };
  }
  if (facts.waitsForSlot === true) {
    const slot = message.job?.slot === undefined ? "its slot" : `slot ${message.job.slot}`;
    const text = `${slot} has another message in flight: this one is delivered after that one has ended`;
    return { reason: "slot", text };
  }
  const { children, childrenUnchangedMs, isClosed } = message.job ?? {};
  if (isClosed === true) return { reason: "children", text: CLOSED_PARENT };
  if (children !== undefined && childrenUnchangedMs !== undefined)
    return { reason: "children", text: describeChildren(children, childrenUnchangedMs) };
  if (state === "delayed") {
    const error = lastAttempt?.failure ? `; last error: ${lastAttempt.failure}` : "";
    const retry = lastAttempt === undefined ? "" : ` before its next attempt${error}`;
    return {
      reason: state,
      text: `delayed for ${formatRemaining(remainingMs)}${retry}`,
      remainingMs,
    };
  }
  const diagnosis = diagnoseReady(facts, message.groupId);
  const { queue = "" } = facts;
  if (ownerOfManagedQueue(queue) === undefined) return diagnosis;
  // The reason still tells a program that receives from the managed queue when it will get the message.
  return { ...diagnosis, text: describeDeadLetter(message, queue) };
}

function describeChildren(children: HotChildCounts, unchangedMs: number): string {
  const { total, done, failed, pending, failedIndexes } = children;
  const counts = `${formatCount(done)} of ${formatCount(total)} done, ${formatCount(failed)} failed, ${formatCount(pending)} pending`;
  const since = unchangedMs < 60_000 ? "" : `, unchanged for ${formatDuration(unchangedMs)}`;
  const text = `waiting for its children: ${counts}${since}`;
  if (failed === 0) return text;
  const shown = failedIndexes.slice(0, FAILED_INDEXES_SHOWN);
  const more = failed > shown.length ? ` and ${formatCount(failed - shown.length)} more` : "";
  const advice = pending === 0 ? `; ${FAILED_CHILDREN_ADVICE}` : "";
  return `${text}; failed ${failed === 1 ? "index" : "indexes"} ${shown.join(", ")}${more}${advice}`;
}

function describeLease(
  { heldBy, remainingMs }: Pick<PeekedMessage, "heldBy" | "remainingMs">,
  { hidesWorkers }: ExplanationFacts,
): string {
  if (heldBy === undefined) return `leased to a worker for ${formatRemaining(remainingMs)}`;
  const worker = hidesWorkers ? "a worker" : (heldBy.worker ?? "an unknown worker");
  const time = heldBy.runningMs < 1_000 ? "less than a second" : formatDuration(heldBy.runningMs);
  const held = heldBy.isWaiting
    ? `held for ${time} by ${worker}, which has not started it yet`
    : `running for ${time} on ${worker}`;
  return heldBy.isCancelled ? `cancelled, but still ${held}` : held;
}

/** Names the queue that stores the dead letter only if the user has chosen it. */
function describeDeadLetter(
  { lastFailure, receiveCount, job }: NonNullable<ExplanationFacts["message"]>,
  store: string,
): string {
  const start =
    ownerOfManagedQueue(store) === undefined ? `dead-lettered to ${store}` : "dead-lettered";
  // A worker can report the same text as its failure reason, which then also appears as an attempt.
  if (lastFailure === EXPIRED && job?.attempts.at(-1)?.failure !== EXPIRED)
    return `${start} because its time to live ended`;
  const why = lastFailure === undefined ? "" : `; last error: ${lastFailure}`;
  return `${start} ${afterAttempts(receiveCount)}${sinceRedrive(job)}${why}`;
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
    const how =
      blocker.state === "delayed"
        ? `delayed for ${formatRemaining(remainingMs)}`
        : describeLease(blocker, facts);
    const text = `${group} waits for message ${messageId}, which is ${how}`;
    return { reason: "blocked", text, remainingMs };
  }
  if (facts.restriction !== undefined) {
    const { reason, remainingMs } = facts.restriction;
    return {
      reason: "limited",
      text: describeRestriction(reason, group, remainingMs),
      remainingMs,
    };
  }
  if (isFull) {
    const text = "the queue has reached the in-flight limit of FIFO queues";
    return { reason: "full", text };
  }
  const lastReceive = waiting > 0 ? "" : `; ${describeLastReceive(facts.lastReceiveAgoMs)}`;
  if (facts.isNoisy) {
    const text = `available, but ${group} has many messages in flight: messages of other groups come first${lastReceive}`;
    return { reason: "behind", text };
  }
  if (ahead === 0)
    return { reason: "ready", text: `available: the next receive gets it${lastReceive}` };
  return { reason: "behind", text: `available: ${formatAhead(facts)} first${lastReceive}` };
}

function describeRestriction(
  reason: Restriction["reason"],
  group: string,
  remainingMs: number | undefined,
): string {
  const subject = reason.startsWith("queue") ? "the queue" : group;
  switch (reason) {
    case "queue-rate":
    case "group-rate":
      return `${subject} has reached its rate limit, which allows no delivery for ${formatRemaining(remainingMs)}`;
    case "queue-in-flight":
    case "group-in-flight":
      return `${subject} has reached its limit of messages in flight: deliveries continue when a worker finishes one`;
    case "group-held":
      return `a worker has put ${subject} on hold for ${formatRemaining(remainingMs)}`;
    case "group-paused":
      return `${subject} is paused: deliveries continue after \`kqueuey group resume\``;
  }
}

/** The dead letter of a subscription has no source queue in which it could be explained. */
function describeUndeliverable({ message, deadLetterQueue }: ExplanationFacts): string {
  const reason = message?.isDeadLetter ? (message.lastFailure ?? "") : "";
  if (deadLetterQueue !== undefined || undeliverableCauseOf(reason) === undefined) return "";
  return `; it is a dead letter because ${reason}`;
}

/** A postponement leaves no receive and no failed attempt, so nothing else explains the age of such a message. */
function describePostponements({
  postponements,
  sentAgoMs,
}: Pick<ExplanationFacts, "postponements" | "sentAgoMs">): string {
  if (postponements === undefined) return "";
  const bound = postponements >= POSTPONEMENTS_COUNTED_MAX ? "at least " : "";
  const since =
    sentAgoMs === undefined ? "" : ` since it was sent ${formatDuration(sentAgoMs)} ago`;
  return `; a worker has postponed this message ${bound}${times(postponements)}${since}`;
}

/** The leader may stop counting from this number on. */
const EXACT_AHEAD_END = 10_000;

function formatAhead({ ahead, isAheadInGroups, isAheadEstimated }: ExplanationFacts): string {
  const precision = isAheadEstimated === true ? "about " : "";
  const count = `${ahead < EXACT_AHEAD_END ? precision : "at least "}${ahead.toLocaleString("en-US")}`;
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

function afterAttempts(count: number): string {
  if (count === 0) return "before its first attempt";
  return `after ${count} ${count === 1 ? "attempt" : "attempts"}`;
}

function times(count: number): string {
  return count === 1 ? "once" : `${count} times`;
}

/**
 * The freedoms: the only ways in which the results of a cluster may differ from those of one node. Every field that is
 * not listed here must be equal, so a new field is compared without a change to the test.
 * docs/internals/equivalence.md lists them.
 */
import type { Fields, Tolerance } from "./difference.ts";
import type { Layout } from "./layouts.ts";
import { RECOVERY_MS, TIMER_DELAY_MS_MAX } from "./timing.ts";

/** The facts about a run that decide how far its latest result may differ. */
export interface RunConditions {
  readonly layout: Layout;
  /** The longest time by which the calls of one round have been delayed so far. */
  readonly delayMs: number;
  /** Whether the step ran during a failover, so that a response may be that of a retry. */
  readonly mayHaveRetried: boolean;
  /** Whether the leader of any Raft group has changed since the first receive. */
  readonly hasNewLeader: boolean;
  /** Whether any node has loaded its state again since the program began. */
  readonly hasRestarted: boolean;
}

/** Opaque values. Message ids are not among them, because `Caller.observe` replaces those with labels. */
const IDENTIFIERS = /^(sequence|sequenceNumber|receiptHandle|taskHandle)$/i;
/** The fields that describe partitions. A partitioned queue has no single Raft group. */
const PARTITIONING = /^(raftGroup|partitions|isRepartitioning)$/i;
/** Each partition decides from its own messages in flight which message groups are noisy. */
const NOISE = /^(noisyGroups|availableQuiet)$/;
/**
 * The times that a change of partitions moves forward. It is a change of attributes, which the reference does not make.
 * Once an empty partition is removed, a history is known to be complete only since its successors were created.
 */
const LATER_WITH_PARTITIONS = /^(modifiedAtMs|LastModifiedTimestamp|sinceMs)$/;
/** Estimates from samples, which each leader takes at its own times. */
const ESTIMATES =
  /^((sent|received|deleted|failed|published|delivered)PerSecond|recent(Failures|Expiries|Deliveries)|workers)$/;
/** Timestamps and durations, in milliseconds. */
const SQS_TIMES = /^kqueuey\.tick$|(Sent|Receive|Started)Timestamp$/;
const TIMES =
  /AtMs$|^(since|remaining|expiresIn|nextRuns|lastRun|oldestAge|wait|run|running|childrenUnchanged)Ms$/;
/** The fields that depend on the stored age of a message. */
const AGES = /^(oldestMs|lastExpired(At|Ago)Ms)$/;
/** The times in a history, which depend on that age only if the message may have ended with its retention period. */
const FINISH_TIMES = /^(finishedAtMs|waitMs|runMs)$/;
/** An age is stored in whole seconds. Each Raft group that a message passes through rounds it by its own clock. */
const AGE_ERROR_MS_MAX = 2_000;
/** Covers the delays of the reference itself, and the engine's tick. */
const SLACK_MS = 50;
/** How an explanation begins if the replica does not know why a message is gone. */
const UNKNOWN_FATE =
  "gone: it was deleted or redriven, its retention period expired, or it was never in this queue";

/** Returns the function that says whether a field may have different values on the reference and in a run. */
export function toleranceOf(conditions: RunConditions): Tolerance {
  const { layout, delayMs, mayHaveRetried, hasNewLeader, hasRestarted } = conditions;
  const driftMs = delayMs + TIMER_DELAY_MS_MAX + SLACK_MS + (layout.hasFailures ? RECOVERY_MS : 0);
  return (field, expected, actual, owner) => {
    if (layout.hasPartitions && PARTITIONING.test(field)) return true;
    if (layout.hasPartitions && NOISE.test(field)) return typeof actual === "number" && actual >= 0;
    if (IDENTIFIERS.test(field) || field === "raftGroup") return typeof expected === typeof actual;
    if (ESTIMATES.test(field)) return isEstimate(field, actual);
    if (mayHaveRetried && omitsDuplicates(field, expected, actual)) return true;
    if (layout.hasFailures && forgetsFate(field, expected, actual)) return true;
    if (hasRestarted && forgetsExpiries(field, expected, actual, owner)) return true;
    // The workers of failed attempts are also forgotten when their partition is removed.
    const mayForget = hasNewLeader || (layout.hasPartitions && "failedAtMs" in owner);
    if (mayForget && forgetsWorker(field, expected, actual, owner)) return true;
    if (typeof expected !== typeof actual) return false;
    const excess = Number(actual) - Number(expected);
    if (layout.hasPartitions && LATER_WITH_PARTITIONS.test(field) && excess > 0) return true;
    if (dependsOnAge(field, owner)) return Math.abs(excess) <= driftMs + AGE_ERROR_MS_MAX;
    if (TIMES.test(field) || SQS_TIMES.test(field)) return Math.abs(excess) <= driftMs;
    // The other timestamps of SQS are in seconds.
    return field.endsWith("Timestamp") && Math.abs(excess) <= 1;
  };
}

/** Sorts messages so that only the promised order remains: that within each message group of a FIFO queue. */
export function inPromisedOrder<T extends { label: string; groupId: string | undefined }>(
  queue: string,
  messages: readonly T[],
): T[] {
  const keyOf = ({ label, groupId = "" }: T): string => (queue.endsWith(".fifo") ? groupId : label);
  return messages.toSorted((one, other) => keyOf(one).localeCompare(keyOf(other), "en"));
}

/** Removes what an explanation says about the order of available messages, and the numbers in its text. */
export function withoutPosition<T extends { reason: string; text: string }>(explanation: T): T {
  const { reason, text } = explanation;
  return reason === "ready" || reason === "behind"
    ? { ...explanation, reason: "available", text: "" }
    : {
        ...explanation,
        text: text.replaceAll(
          /[0-9a-f-]{36}|less than a second |(\d[\d.,]* ?(ms|s|min|m|h|d)?\b ?)+/g,
          "#",
        ),
      };
}

function isEstimate(field: string, value: unknown): boolean {
  // The client omits these if they are 0.
  if (value === undefined) return /^(failedPerSecond|recent.*|workers)$/.test(field);
  return typeof value === "number" && value >= 0;
}

/** The retry of an executed send cannot tell which call stored a deduplication key, so it reports fewer duplicates. */
function omitsDuplicates(field: string, expected: unknown, actual: unknown): boolean {
  return /^duplicates?$/.test(field) && Number(actual ?? 0) < Number(expected);
}

/** A replica that has loaded a checkpoint cannot explain why an earlier message is gone. */
function forgetsFate(field: string, expected: unknown, actual: unknown): boolean {
  return (
    field === "text" &&
    String(expected).startsWith("gone: ") &&
    String(actual).startsWith(UNKNOWN_FATE)
  );
}

/** A node counts the expiries of a queue only since it loaded its state, so it may report fewer, but never more. */
function forgetsExpiries(
  field: string,
  expected: unknown,
  actual: unknown,
  owner: Fields,
): boolean {
  if (field === "lastExpiredAgoMs") return Number(actual ?? Infinity) > Number(expected);
  const isExpiry = "lastExpiredAtMs" in owner && /^(expired|lastExpiredAtMs)$/.test(field);
  return isExpiry && Number(actual ?? 0) < Number(expected);
}

/** A new leader does not know who holds a job or where an attempt has failed. */
function forgetsWorker(field: string, expected: unknown, actual: unknown, owner: Fields): boolean {
  if (field === "worker") return actual === undefined && !("outcome" in owner);
  if (field !== "text") return false;
  return actual === String(expected).replace(/(?<=running for #on )[^,;]+/, "an unknown worker");
}

function dependsOnAge(field: string, owner: Fields): boolean {
  return AGES.test(field) || (FINISH_TIMES.test(field) && owner["outcome"] === "expired");
}

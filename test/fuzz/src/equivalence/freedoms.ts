/**
 * The freedoms: the only ways in which the results of a cluster may differ from those of one node. Every field that is
 * not listed here must be equal, so a new field is compared without a change to the test.
 * docs/internals/equivalence.md lists them.
 */
import { DRIFT_MS_MAX } from "./timing.ts";

/** Opaque values. Message ids are not among them, because `Caller.observe` replaces those with labels. */
const IDENTIFIERS = /^(sequence|sequenceNumber|receiptHandle|taskHandle)$/i;
/** The fields whose purpose is to describe the layout. */
const LAYOUT = /^(raftGroup|partitions|isRepartitioning)$/i;
/** A change of partitions is a change of attributes, which the reference does not make. */
const MODIFICATION_TIMES = /^(modifiedAtMs|LastModifiedTimestamp)$/;
/** Estimates from samples, which each leader takes at its own times. */
const ESTIMATES = /^((sent|received|deleted|failed|published|delivered)PerSecond|workers)$/;
/** Timestamps and remaining times, in milliseconds. */
const TIMES =
  /AtMs$|^(sinceMs|remainingMs|expiresInMs|nextRunsMs|lastRunMs|kqueuey\.tick)$|(Sent|Receive|Started)Timestamp$/;
/** The cluster stores the age of a message in whole seconds, and each Raft group rounds it by its own clock. */
const AGE_ERROR_MS_MAX = 2_000 + DRIFT_MS_MAX;
/** The fields that depend on that age. A message in the history may have finished with its retention period. */
const AGES = /^(oldestMs|lastExpiredAtMs|finishedAtMs|waitMs|runMs)$/;

/** Whether a field may have different values on the reference and on a cluster. */
export function mayDiffer(field: string, expected: unknown, actual: unknown): boolean {
  if (IDENTIFIERS.test(field)) return typeof expected === typeof actual;
  if (LAYOUT.test(field) || ESTIMATES.test(field)) return true;
  const distance = Math.abs(Number(expected) - Number(actual));
  if (AGES.test(field)) return distance <= AGE_ERROR_MS_MAX;
  if (TIMES.test(field)) return distance <= DRIFT_MS_MAX;
  // The other timestamps of SQS are in seconds.
  return field.endsWith("Timestamp") && distance <= 1;
}

/** Like `mayDiffer`, for a cluster whose partitions change. */
export function mayDifferWithPartitions(
  field: string,
  expected: unknown,
  actual: unknown,
): boolean {
  // Once an empty partition is removed, a history is known to be complete only since its successors were created.
  return (
    field === "sinceMs" || MODIFICATION_TIMES.test(field) || mayDiffer(field, expected, actual)
  );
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

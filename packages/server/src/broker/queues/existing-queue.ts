/** Compares an existing queue with a create request, which makes queue creation idempotent. */
import type { QueueAttributeChanges, QueueView } from "@kqueuey/queue";
import { differingJobAttribute } from "../jobs/stored-attributes.ts";

/** The attributes whose value is a single number. */
export const NUMERIC_ATTRIBUTES = [
  "visibilityTimeoutMs",
  "delayMs",
  "retentionMs",
  "maximumMessageBytes",
  "receiveWaitMs",
] as const;

/** Returns the first attribute whose requested value differs from the queue's, or undefined if all match. */
export function differingAttribute(
  { attributes, extra }: QueueView,
  requested: {
    readonly changes: QueueAttributeChanges;
    readonly extra: ReadonlyMap<string, string>;
  },
): string | undefined {
  const { fifo, fairness, deadLetter } = requested.changes;
  const isSameFifo =
    (attributes.fifo === undefined) === (fifo === undefined) &&
    attributes.fifo?.deduplicationScope === fifo?.deduplicationScope &&
    attributes.fifo?.contentBasedDeduplication === fifo?.contentBasedDeduplication;
  if (!isSameFifo) return "fifo";
  const isSameFairness =
    fairness === undefined ||
    (fairness.inFlightMin === attributes.fairness?.inFlightMin &&
      fairness.inFlightPercent === attributes.fairness.inFlightPercent);
  if (!isSameFairness) return "fairness";
  for (const key of NUMERIC_ATTRIBUTES) {
    const value = requested.changes[key];
    if (value !== undefined && value !== attributes[key]) return key;
  }
  const isSameDeadLetter =
    deadLetter === undefined ||
    (deadLetter.queueId === attributes.deadLetter?.queueId &&
      deadLetter.maximumReceives === attributes.deadLetter.maximumReceives);
  if (!isSameDeadLetter) return "deadLetter";
  for (const [key, text] of requested.extra) if (extra.get(key) !== text) return key;
  return differingJobAttribute(attributes.jobs, requested.changes.jobs);
}

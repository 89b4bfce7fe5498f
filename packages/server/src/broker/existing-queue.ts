/** Whether a queue that is there already is the one that somebody wants to create. */
import type { QueueAttributeChanges, QueueView } from "@kqueuey/queue";

/** Attributes that are a number each. */
export const PLAIN_ATTRIBUTES = [
  "visibilityTimeoutMs",
  "delayMs",
  "retentionMs",
  "maximumMessageBytes",
  "receiveWaitMs",
] as const;

/** The first attribute that the queue has otherwise than it was asked for; undefined when there is none. */
export function differingAttribute(
  { attributes, extra }: QueueView,
  asked: {
    readonly changes: QueueAttributeChanges;
    readonly extra: ReadonlyMap<string, string>;
  },
): string | undefined {
  const { fifo, fairness, deadLetter } = asked.changes;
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
  for (const key of PLAIN_ATTRIBUTES) {
    const value = asked.changes[key];
    if (value !== undefined && value !== attributes[key]) return key;
  }
  const isSameDeadLetter =
    deadLetter === undefined ||
    (deadLetter.queueId === attributes.deadLetter?.queueId &&
      deadLetter.maximumReceives === attributes.deadLetter.maximumReceives);
  if (!isSameDeadLetter) return "deadLetter";
  for (const [key, text] of asked.extra) if (extra.get(key) !== text) return key;
  return undefined;
}

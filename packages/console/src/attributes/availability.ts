/**
 * Says why a feature is unavailable in a kind of queue. The console uses the reasons only to disable controls:
 * the cluster checks every request again, and it alone knows the rights of the access key.
 */
import {
  type DescribeQueueResponse,
  excludedBy,
  isFifoQueueName,
  QUEUE_FEATURES,
  type QueueFeature,
} from "@kqueuey/contract";

/** The features that the console words differently from the errors of the API. */
const NOUNS: Partial<Record<QueueFeature, string>> = {
  limits: "a queue-wide limit",
  maxLength: "a maximum length",
};

/** Returns the reason why the kind of a queue rules out a feature, or undefined if the queue can have it. */
export function whyUnavailable(
  feature: QueueFeature,
  { queue, partitions }: DescribeQueueResponse,
): string | undefined {
  const kind = excludedBy(feature, {
    isFifo: isFifoQueueName(queue),
    isPartitioned: partitions.filter(({ isDraining }) => !isDraining).length > 1,
  });
  if (kind === undefined) return undefined;
  const noun = NOUNS[feature] ?? QUEUE_FEATURES[feature].noun;
  return kind === "fifo"
    ? `A FIFO queue delivers in order, so it has no ${noun}.`
    : `A ${kind} queue cannot have ${noun}.`;
}

/**
 * Says why a job control feature is unavailable in a cluster or queue. The console uses the reasons only to disable
 * controls: the cluster checks every request again, and it alone knows the rights of the access key.
 */
import {
  type DescribeQueueResponse,
  excludedBy,
  isFifoQueueName,
  JOBS_LEVEL,
  QUEUE_FEATURES,
  type QueueFeature,
  UNIFORM_LEVEL,
} from "@kqueuey/contract";
import { useCluster } from "../api/cluster.ts";

/** The features that the console words differently from the errors of the API. */
const NOUNS: Partial<Record<QueueFeature, string>> = {
  limits: "a queue-wide limit",
  maxLength: "a maximum length",
};

/** Returns the reason why the cluster offers no job control at all. A level that is not known yet disables nothing. */
export function whyNoJobControl(level: number | undefined): string | undefined {
  if (level === undefined || level >= JOBS_LEVEL) return undefined;
  return `Job control needs feature level ${JOBS_LEVEL}, but the cluster is at level ${level}. Update every node, then run kqueuey cluster upgrade.`;
}

/** Returns `whyNoJobControl` for the connected cluster. */
export function useWhyNoJobControl(): string | undefined {
  return whyNoJobControl(useCluster().value?.level);
}

/** Returns whether the connected cluster can cancel a message that a worker is processing. */
export function useCanCancelRunning(): boolean {
  return (useCluster().value?.level ?? 0) >= UNIFORM_LEVEL;
}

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

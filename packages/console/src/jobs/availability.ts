/**
 * Says why a job control feature is unavailable in a cluster or queue. The console uses the reasons only to disable
 * controls: the cluster checks every request again, and it alone knows the rights of the access key.
 */
import { type DescribeQueueResponse, isFifoQueueName, JOBS_LEVEL } from "@kqueuey/contract";
import { useCluster } from "../api/cluster.ts";

/** The reason why each feature is unavailable in a queue. A feature that is available has no reason. */
export type QueueRestrictions = Readonly<
  Record<"priority" | "slot" | "limits" | "maxMessages" | "schedules", string | undefined>
>;

/** Returns the reason why the cluster offers no job control at all. A level that is not known yet disables nothing. */
export function whyNoJobControl(level: number | undefined): string | undefined {
  if (level === undefined || level >= JOBS_LEVEL) return undefined;
  return `Job control needs feature level ${JOBS_LEVEL}, but the cluster is at level ${level}. Update every node, then run kqueuey cluster upgrade.`;
}

/** Returns `whyNoJobControl` for the connected cluster. */
export function useWhyNoJobControl(): string | undefined {
  return whyNoJobControl(useCluster().value?.level);
}

/** Returns the features that the type of a queue rules out. */
export function restrictionsOf({ queue, partitions }: DescribeQueueResponse): QueueRestrictions {
  const unlessStandard = (feature: string): string | undefined =>
    isFifoQueueName(queue) ? `A FIFO queue delivers in order, so it has no ${feature}.` : undefined;
  const unlessWhole = (feature: string): string | undefined =>
    partitions.length > 0 ? `A partitioned queue cannot have ${feature}.` : undefined;
  return {
    priority: unlessStandard("priorities"),
    slot: unlessStandard("slots") ?? unlessWhole("slots"),
    limits: unlessWhole("rate or concurrency limits"),
    maxMessages: unlessWhole("a maximum length"),
    schedules: unlessWhole("schedules"),
  };
}

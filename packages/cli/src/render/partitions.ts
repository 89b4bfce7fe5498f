/** Renders the partitions of a queue and their placement for `queue show`. */
import type { ClusterStatus, QueuePartition } from "@kqueuey/client";
import { partitionName } from "@kqueuey/contract";
import { formatCount, renderTable } from "./table.ts";

/** Renders one row per partition. Without a cluster status, the leaders and replicas are unknown. */
export function renderPartitions(
  partitions: readonly QueuePartition[],
  status: ClusterStatus | undefined,
): string {
  return renderTable(
    [
      { title: "partition" },
      { title: "state" },
      { title: "available", align: "right" },
      { title: "in flight", align: "right" },
      { title: "delayed", align: "right" },
      { title: "group", align: "right" },
      { title: "leader", align: "right" },
      { title: "replicas" },
    ],
    partitions.map((partition) => {
      const group = status?.groups?.find(({ id }) => id === partition.raftGroup);
      return [
        partitionName(partition),
        partition.isDraining ? "draining" : "open",
        formatCount(partition.available),
        formatCount(partition.inFlight),
        formatCount(partition.delayed),
        String(partition.raftGroup),
        group === undefined ? "unknown" : String(group.leader ?? "none"),
        group?.replicas.join(" ") ?? "unknown",
      ];
    }),
  );
}

/** Converts partitions to their `--json` form, which adds the leader and the replicas of each one's group. */
export function partitionsToJson(
  partitions: readonly QueuePartition[],
  status: ClusterStatus | undefined,
): readonly Record<string, unknown>[] {
  return partitions.map((partition) => {
    const group = status?.groups?.find(({ id }) => id === partition.raftGroup);
    return {
      ...partition,
      ...(group && { leader: group.leader ?? null, replicas: group.replicas }),
    };
  });
}

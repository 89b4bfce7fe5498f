/** Runs every row of the conformance table (docs/reference/sqs.md) on clusters of several shapes. */
import { describe, expect, test } from "vitest";
import { BEHAVIOURS } from "../../../test/sqs/conformance/index.ts";
import { JOBS } from "../../../test/sqs/conformance/jobs.ts";
import { PARTITIONS } from "../../../test/sqs/conformance/partitions.ts";
import { withPartitions } from "../../../test/sqs/partitioning-broker.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { addNodeWithoutReplicas } from "../../../test/without-replicas.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { MemoryEdge } from "../../testing/memory-edge.ts";

const IN_GROUP_0 = "three nodes with their queues in group 0";
const PARTITIONED = "three nodes with four partitions per queue";

/**
 * The rows whose promises hold per partition or per message group in a partitioned queue. See
 * docs/specification/guarantees.md.
 */
const PER_PARTITION = [
  "ReceiveMessage: a group of a standard queue has at least 30 messages in flight",
  "ReceiveMessage: how many messages a receive returns",
  "ReceiveMessage: too many messages in flight",
  "CancelMessageMoveTask: a running task",
  "SendMessage: a deduplication id that was used in the last five minutes",
];

/**
 * Returns the rows that apply to a cluster. Those about the attribute `Partitions` must choose the number freely, and
 * those about job control need queues without partitions.
 */
function rowsOf(cluster: string) {
  const excluded =
    { [IN_GROUP_0]: PARTITIONS, [PARTITIONED]: [...PARTITIONS, ...JOBS] }[cluster] ?? [];
  const omitted = cluster === PARTITIONED ? PER_PARTITION : [];
  return BEHAVIOURS.filter((row) => !excluded.includes(row))
    .filter((row) => !omitted.some((start) => `${row.action}: ${row.behaviour}`.startsWith(start)))
    .map((row) => [row.action, row.behaviour, row] as const);
}

/** Each call goes to the next node. Time does not advance between calls, so the followers have stale replicas. */
const CALLERS: Readonly<Record<string, () => SqsCaller | Promise<SqsCaller>>> = {
  [IN_GROUP_0]: () =>
    new SqsCaller({ cluster: new MemoryCluster({ nodes: 3, placement: { isDisabled: true } }) }),
  [PARTITIONED]: () =>
    new SqsCaller({
      cluster: new MemoryCluster({ nodes: 3 }),
      wrap: (broker) => withPartitions(broker, 4),
    }),
  "three nodes with edges whose caches go stale": () =>
    new SqsCaller({
      cluster: new MemoryCluster({ nodes: 3 }),
      wrap: (_broker, { hosted, host }) => new MemoryEdge(hosted, { host }).backend.api.broker,
    }),
  "two nodes without replicas": async () => {
    const cluster = new MemoryCluster({ nodes: 3 });
    const through = [await addNodeWithoutReplicas(cluster), await addNodeWithoutReplicas(cluster)];
    return new SqsCaller({ cluster, through });
  },
};

describe.each(Object.entries(CALLERS))("SQS conformance on %s", (cluster, start) => {
  test.each(rowsOf(cluster))("%s: %s", async (_action, _behaviour, row) => {
    const sqs = await start();
    await row.test(sqs);
    expect(sqs.faults).toEqual([]);
  });
});

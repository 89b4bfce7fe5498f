/**
 * Enforces the limit on the number of queues per access key. A partition costs the cluster as much as a queue, so each
 * one counts as a queue until it has drained and is removed. Only the partitions that a change replaces are left out
 * for that change. A key can therefore repartition within its quota, and never holds more than twice as much.
 *
 * A managed dead-letter queue is included in its owner, unless it has been partitioned. A topic counts as a queue,
 * and is identified here by its stored name.
 */
import { KQueueyError, ownerOfManagedQueue } from "@kqueuey/contract";
import { isTopicName, type Partition } from "@kqueuey/queue";
import type { Broker, CallContext } from "../../broker/broker.ts";
import { scanQueueNames } from "../queue-scan.ts";

/** The queue quota of one access key. */
export interface QueueQuota {
  /** The access key id. */
  readonly id: string;
  readonly max: number;
  /**
   * Whether the key may manage the queue. Every such queue counts against the quota, regardless of which key created
   * it.
   */
  manages(queue: string): boolean;
  /** Returns the stored names of all topics from the local replica. */
  topics(): readonly string[];
  /** Returns a queue's partitions from the local replica, which is current while `exclusively` runs. */
  partitionsOf(queue: string): readonly Pick<Partition, "generation">[] | undefined;
  /** Runs `create` while no other node creates queues or partitions for this key. */
  exclusively<T>(create: () => Promise<T>): Promise<T>;
}

/** A call that gives a queue a number of partitions. */
interface QuotaRequest {
  readonly quota: QueueQuota;
  readonly queue: string;
  readonly partitions: number;
}

/** Throws LIMIT_REACHED if `queue` does not exist yet, and the quota has no room for it. */
export async function checkQueueQuota(
  broker: Pick<Broker, "listQueues">,
  context: CallContext,
  request: QuotaRequest,
): Promise<void> {
  const { others, exists } = await countUsage(broker, context, request);
  // Creating an existing queue must succeed and return its URL, as SQS clients expect.
  if (!exists) requireRoom(request, others);
}

/** Throws LIMIT_REACHED if the quota has no room for the new partitions of an existing queue. */
export async function checkPartitionQuota(
  broker: Pick<Broker, "listQueues">,
  context: CallContext,
  request: QuotaRequest,
): Promise<void> {
  const all = request.quota.partitionsOf(request.queue) ?? [{ generation: 0 }];
  const current = all.filter(({ generation }) => generation === all.at(-1)?.generation).length;
  const draining = all.length - current;
  // A key that is above its quota must be able to get below it.
  if (request.partitions === current || (request.partitions < current && draining === 0)) return;
  const { others, exists } = await countUsage(broker, context, request);
  if (exists) requireRoom(request, others + draining);
}

/** Counts the key's queues and partitions other than those of the request's queue. */
async function countUsage(
  broker: Pick<Broker, "listQueues">,
  context: CallContext,
  { quota, queue }: QuotaRequest,
): Promise<{ readonly others: number; readonly exists: boolean }> {
  let others = 0;
  let exists = false;
  const count = (names: readonly string[]): void => {
    for (const name of names) {
      const unpartitioned = ownerOfManagedQueue(name) === undefined ? 1 : 0;
      if (name === queue) exists = true;
      else if (quota.manages(name)) others += quota.partitionsOf(name)?.length ?? unpartitioned;
    }
  };
  for await (const names of scanQueueNames(broker, context)) count(names);
  count(quota.topics());
  return { others, exists };
}

function requireRoom({ quota: { id, max }, queue, partitions }: QuotaRequest, count: number): void {
  if (count + partitions <= max) return;
  const problem =
    partitions === 1
      ? `already manages ${count}: delete one`
      : `each partition counts as one, so it has room for ${Math.max(0, max - count)} partitions and not for ${partitions}: choose fewer, delete a queue`;
  const isTopic = isTopicName(queue);
  const details = { queues: count, queuesMax: max, ...(isTopic && { limit: "topics" }) };
  const text = `the access key ${id} has a limit of ${max} ${isTopic ? "queues or topics" : "queues"} and ${problem}, or use a key with a higher limit`;
  throw new KQueueyError("LIMIT_REACHED", text, { details });
}

/** Changes the number of a queue's partitions, and describes how far such a change has come. */
import { ByteWriter, type GroupId } from "@kqueuey/base";
import { describeUnavailablePartition, errorWithReason, KQueueyError } from "@kqueuey/contract";
import {
  encodePartitionQueue,
  GENERATION_MAX,
  GENERATIONS_MAX,
  LISTED_PARTITIONS_MAX,
  PARTITIONS_MAX,
} from "@kqueuey/queue";
import type { NodeEngine, PartitionDepth } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallContext, PartitionDescription, QueueAttributeChanges } from "../broker.ts";
import {
  callEngine,
  ifAppliedToDeletedQueue,
  rejectionError,
  unexpectedReply,
} from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";

/** What can keep earlier partitions in the way of a change, and how to remove it. */
const DRAIN_ADVICE = {
  keys: "a set counts for five minutes after its last send, and while it has messages of a FIFO group, a limited group or a slot, including delayed messages: wait until workers have finished them, or cancel or reschedule the delayed ones",
  listed: `all sets together may have ${LISTED_PARTITIONS_MAX} partitions: wait until the earlier ones have no messages and no history records`,
} as const;

/** Throws INVALID_ATTRIBUTE if the number of partitions is out of range. */
export function checkPartitionCount(count: number): void {
  if (Number.isInteger(count) && count >= 1 && count <= PARTITIONS_MAX) return;
  const text = `partitions is ${count}; it must be a whole number from 1 to ${PARTITIONS_MAX}`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "partitions" } });
}

/** Throws UNAVAILABLE unless `candidates` has a data group for partitions. */
export function requireDataGroup(candidates: readonly GroupId[]): void {
  if (candidates.length > 0) return;
  const text =
    "the cluster has no data group for partitions yet: see kqueuey cluster plan, and try again";
  throw new KQueueyError("UNAVAILABLE", text);
}

/** Creates the error for a FIFO queue whose deduplication ids apply across its message groups. */
export function wideDeduplicationError(queue: string): KQueueyError {
  const text = `queue ${queue} deduplicates across all its message groups, which partitions cannot do: set its deduplication scope to messageGroup in the same call`;
  return errorWithReason("deduplication-scope", text, { attribute: "partitions" });
}

/** Creates the error for a change that passed the broker's checks, and that group 0 then found to conflict. */
export function concurrentChangeError(queue: string): KQueueyError {
  const text = `the change conflicts with a concurrent change of the partitions or limits of queue ${queue}: check the queue with kqueuey queue show, and try again`;
  return new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "partitions" } });
}

/** Creates the error for a queue that cannot begin another generation. `what` says what was refused. */
function generationLimitError(what: string, cause: keyof typeof DRAIN_ADVICE): KQueueyError {
  const text = `${what}: at most ${GENERATIONS_MAX - 1} earlier sets of partitions may be draining, which kqueuey queue show reports, and a queue can be changed ${GENERATION_MAX} times in all; ${DRAIN_ADVICE[cause]}`;
  return new KQueueyError("LIMIT_REACHED", text);
}

/** The number of partitions that an update needs, and what its job attributes require of them. */
export type Partitioning = Pick<
  Parameters<typeof encodePartitionQueue>[1],
  "count" | "isByGroup" | "keepsCount" | "removesLimit" | "removesMaxMessages"
>;

/** A request to change the number of partitions. */
export interface PartitionChange extends Partitioning {
  readonly name: string;
  /** The FIFO attributes of the same call. */
  readonly fifo: QueueAttributeChanges["fifo"];
  readonly candidates: readonly GroupId[];
}

/**
 * Resolves once the new partitions take all new messages. The old ones drain afterwards. A queue in group 0 moves to
 * the data groups even if the number stays 1.
 */
export async function changePartitions(
  calls: QueueCalls,
  context: CallContext,
  { name, fifo, ...change }: PartitionChange,
): Promise<void> {
  const changed = calls.onQueue(context, name, async ({ queueId }) => {
    const writer = new ByteWriter();
    const requestId = calls.ids.make(context, "partition", name, () => change.count);
    const narrowsDeduplication = fifo?.deduplicationScope === "messageGroup";
    encodePartitionQueue(writer, { requestId, queueId, narrowsDeduplication, ...change });
    const request = { kind: "command", command: writer.take(), caller: context.signal } as const;
    const reply = await callEngine(calls.engine, METADATA_GROUP, request);
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    if (reply.outcome.kind !== "rejected") return;
    const { reason } = reply.outcome;
    if (reason === "wrong-kind") throw wideDeduplicationError(name);
    if (reason === "not-as-expected") throw concurrentChangeError(name);
    if (reason !== "limit-reached") throw rejectionError(reason, name);
    const machine = calls.engine.replica(METADATA_GROUP)?.machine;
    const listed = machine?.findQueue(name)?.partitions?.length ?? 0;
    const cause = listed + change.count > LISTED_PARTITIONS_MAX ? "listed" : "keys";
    throw generationLimitError(
      change.keepsCount === true
        ? `the first group limit of queue ${name} needs new partitions, which cannot be added now`
        : `the partitions of queue ${name} cannot be changed now`,
      cause,
    );
  });
  await changed.catch(ifAppliedToDeletedQueue(undefined));
}

/**
 * Returns a `catch` handler for a change of a queue. Group 0 responds only when every partition has the change, so its
 * timeout is replaced by an error that names a partition without a leader, if there is one.
 */
export function namingUnavailablePartition(
  engine: Pick<NodeEngine, "replica" | "leaderOf">,
  queue: string,
): (error: unknown) => never {
  return (error) => {
    const isUnavailable = KQueueyError.is(error) && error.code === "UNAVAILABLE";
    if (!isUnavailable || engine.leaderOf(METADATA_GROUP) === 0) throw error;
    const { partitions = [] } = engine.replica(METADATA_GROUP)?.machine.findQueue(queue) ?? {};
    const down = partitions.find(({ group }) => engine.leaderOf(group) === 0);
    if (down === undefined) throw error;
    const reason = `it has no leader, so the change of queue ${queue} may have reached only the other partitions; retry the request`;
    const text = describeUnavailablePartition(down, reason);
    throw errorWithReason("partition-unavailable", text, { resource: "quorum" });
  };
}

/** Converts the counts of the partitions for a queue's description. */
export function describePartitions(
  depths: readonly PartitionDepth[],
): readonly PartitionDescription[] {
  return depths.map(({ partition: { generation, index, group, stage }, ...counts }) => ({
    generation,
    index,
    raftGroup: group,
    isDraining: stage !== "open",
    ...counts,
  }));
}

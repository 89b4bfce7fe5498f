/** The read-only description of one queue. */

import { noisyTenants } from "../../apply/order/fair.ts";
import type { QueueId } from "../../format/ids.ts";
import type { QueueAttributes, Texts } from "../../format/queues/attributes.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";

/** A queue's settings and message counts. */
export interface QueueView extends FairnessView {
  readonly id: QueueId;
  readonly name: string;
  readonly placement: number;
  readonly attributes: QueueAttributes;
  readonly extra: Texts;
  readonly tags: Texts;
  /** In wall-clock ms, like `modifiedAtMs`. */
  readonly createdAtMs: number;
  readonly modifiedAtMs: number;
  /** The number of messages that are ready to be received, or that a move task is offering to their destination. */
  readonly available: number;
  /** The number of leased messages. */
  readonly inFlight: number;
  /** The number of messages whose delay has not ended. */
  readonly delayed: number;
  /** The number of dead letters, retries and follow-up messages that are in transit to other queues. */
  readonly outbox: number;
  /** Set if the counts are incomplete: for a sealed partition, and for group 0's record of a partitioned queue. */
  readonly isSealed?: true;
}

/** Describes a queue, or returns undefined if it does not exist. Group 0 counts no messages for a remote queue. */
export function viewQueue(core: Core, queueId: QueueId): QueueView | undefined {
  const queue = core.queues.get(queueId);
  if (queue === undefined) return viewRemoteQueue(core, queueId);
  // A partition in group 0 that has drained gets no more changes.
  const remote = queue.sealedAtMs === undefined ? undefined : core.catalogue.byId(queueId)?.remote;
  const { attributes, extra, tags, modifiedAtMs } = remote?.definition ?? queue;
  return {
    id: queue.id,
    name: queue.name,
    placement: queue.placement,
    attributes,
    extra,
    tags,
    createdAtMs: queue.createdAtMs,
    modifiedAtMs,
    available: queue.reportedAvailable,
    inFlight: queue.inFlight,
    delayed: queue.delayed,
    outbox: queue.inTransit,
    ...viewFairness(core, queue),
    ...(queue.sealedAtMs !== undefined && { isSealed: true }),
  };
}

function viewRemoteQueue({ catalogue }: Core, id: QueueId): QueueView | undefined {
  const record = catalogue.byId(id);
  if (record?.remote === undefined || record.state === "deleting") return undefined;
  const { name, placement } = record;
  const { attributes, extra, tags, createdAtMs, modifiedAtMs } = record.remote.definition;
  const counts = { available: 0, inFlight: 0, delayed: 0, outbox: 0 };
  const fairness = { noisyGroups: 0, availableQuiet: 0 };
  const times = { createdAtMs, modifiedAtMs };
  const view = { id, name, placement, attributes, extra, tags, ...times, ...counts, ...fairness };
  // The caller may believe that the queue is still in group 0, and must not take it for empty.
  return record.partitions === undefined ? view : { isSealed: true, ...view };
}

/** The fairness statistics of a queue. */
export interface FairnessView {
  /** The number of message groups that are currently noisy. */
  readonly noisyGroups: number;
  /** The number of ready messages that do not belong to a noisy group. */
  readonly availableQuiet: number;
}

/** Computes the fairness statistics of a queue. */
export function viewFairness(core: Core, queue: QueueState): FairnessView {
  const noisy = noisyTenants(core, queue);
  const ready = noisy.reduce((sum, tenant) => sum + (queue.fair?.ready(tenant) ?? 0), 0);
  return { noisyGroups: noisy.length, availableQuiet: queue.reportedAvailable - ready };
}

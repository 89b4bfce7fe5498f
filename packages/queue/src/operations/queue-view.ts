/** The read-only description of one queue. */
import type { QueueAttributes, Texts } from "../commands/attributes.ts";
import type { Core } from "../core.ts";
import type { QueueId } from "../ids.ts";
import { type FairnessView, viewFairness } from "../order/fair.ts";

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
  /** The number of messages that are ready to be received. */
  readonly available: number;
  /** The number of leased messages. */
  readonly inFlight: number;
  /** The number of messages whose delay has not ended. */
  readonly delayed: number;
  /** The number of messages in transit to a dead-letter queue in another Raft group. */
  readonly outbox: number;
}

/** Describes a queue. Returns undefined if it does not exist. */
export function viewQueue(core: Core, queueId: QueueId): QueueView | undefined {
  const queue = core.queues.get(queueId);
  if (queue === undefined) return undefined;
  return {
    id: queue.id,
    name: queue.name,
    placement: queue.placement,
    attributes: queue.attributes,
    extra: queue.extra,
    tags: queue.tags,
    createdAtMs: queue.createdAtMs,
    modifiedAtMs: queue.modifiedAtMs,
    available: queue.available,
    inFlight: queue.inFlight,
    delayed: queue.delayed,
    outbox: queue.outbox,
    ...viewFairness(queue),
  };
}

/**
 * Resolves the lanes of subscriptions to queues. A subscription names its queue, so a queue that is deleted and created
 * again is served again. The results come from this node's replica of group 0 and may be stale, so a lane is given up
 * only after a linearizable read (see metadata-read.ts).
 */
import type { GroupId } from "@kqueuey/base";
import type { Partition, QueueId, QueueMachine, SubscriptionLane } from "@kqueuey/queue";
import type { CopyPermission } from "../api/ports.ts";

/** A queue that accepts the copies of a lane. */
export interface AcceptingQueue {
  readonly kind: "queue";
  readonly queueId: QueueId;
  readonly group: GroupId;
  readonly isFifo: boolean;
  readonly partitions: readonly Partition[] | undefined;
  readonly isDeadLetter: boolean;
  readonly isDraining: boolean;
  /** Whether an undeliverable copy moves on to a dead-letter lane. */
  readonly deadLetters: boolean;
  /** The lanes of the queue's earlier subscriptions to a FIFO topic. Their copies must arrive first. */
  readonly predecessors: readonly number[];
}

/** Why the copies of a lane cannot be delivered. */
export interface Undeliverable {
  readonly kind: "undeliverable";
  readonly reason: "target-gone" | "forbidden" | "full";
  readonly deadLetters: boolean;
}

/** Where a lane leads. It is "pending" while its queue is being created. */
type LaneTarget = AcceptingQueue | Undeliverable | { readonly kind: "pending" };

/** What {@link LaneTargets} needs from its node. */
export interface LaneTargetsDeps {
  /** Returns the node's copy of group 0, which may be stale. */
  metadata(): QueueMachine | undefined;
  readonly acceptsCopies: CopyPermission;
}

const PENDING: LaneTarget = { kind: "pending" };

/** A cache of the targets, which lasts until the replica of group 0 applies another entry. */
export class LaneTargets {
  readonly #deps: LaneTargetsDeps;
  readonly #targets = new Map<number, LaneTarget>();
  #appliedIndex = -1;

  constructor(deps: LaneTargetsDeps) {
    this.#deps = deps;
  }

  /** Returns the target of the lane with this id. */
  of(laneId: number): LaneTarget {
    const metadata = this.#deps.metadata();
    if (metadata === undefined) return PENDING;
    if (metadata.appliedIndex !== this.#appliedIndex) {
      this.#appliedIndex = metadata.appliedIndex;
      this.#targets.clear();
    }
    let target = this.#targets.get(laneId);
    if (target === undefined) {
      target = this.#resolve(metadata, laneId);
      this.#targets.set(laneId, target);
    }
    return target;
  }

  #resolve(metadata: QueueMachine, laneId: number): LaneTarget {
    const lane = metadata.subscriptions.lane(laneId);
    const deadLetters = lane?.isDeadLetter === false && lane.subscription.deadLetterQueue !== "";
    const missing: Undeliverable = { kind: "undeliverable", reason: "target-gone", deadLetters };
    const entry = lane && metadata.findQueue(lane.queue);
    if (lane === undefined || entry === undefined || entry.state === "deleting") return missing;
    const { topic, queue, isTrusted, isDeadLetter } = lane;
    const { queueId, group } = entry;
    const target = metadata.transfers.target(queueId);
    if (entry.state === "reserved" || target === undefined) return PENDING;
    if (target.isFifo && topic.definition.attributes.fifo === undefined) return missing;
    const request = { topic: topic.name, queue, queueId, isTrusted };
    if (!this.#deps.acceptsCopies(request, metadata))
      return { kind: "undeliverable", reason: "forbidden", deadLetters };
    return {
      kind: "queue",
      queueId,
      group,
      isFifo: target.isFifo,
      partitions: target.partitions,
      isDeadLetter,
      isDraining: lane.subscription.isDraining,
      deadLetters,
      predecessors: target.isFifo ? predecessorsOf(lane) : [],
    };
  }
}

function predecessorsOf(lane: SubscriptionLane): readonly number[] {
  const { subscription, topic, queue, isDeadLetter } = lane;
  if (isDeadLetter) return [];
  return topic.draining
    .filter((each) => each.queue === queue && each.id < subscription.id)
    .map(({ id }) => id);
}

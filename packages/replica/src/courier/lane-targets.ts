/**
 * Resolves the lanes of subscriptions to queues. A subscription names its queue, so a queue that is deleted and created
 * again is served again. The results come from this node's replica of group 0 and may be stale, so a lane is given up
 * only after a linearizable read (see metadata-read.ts).
 *
 * The copies of a subscription that keeps them leave a lane only for a queue that accepts them. They are dropped only
 * when both the subscription and its queue have been removed.
 */
import type { GroupId } from "@kqueuey/base";
import type { Partition, QueueId, QueueMachine, SubscriptionLane } from "@kqueuey/queue";
import { firstLevelWith } from "@kqueuey/queue";
import type { CopyPermission } from "../api/ports.ts";

/** A queue that accepts the copies of a lane. */
export interface AcceptingQueue {
  readonly kind: "queue";
  readonly queueId: QueueId;
  readonly group: GroupId;
  readonly isFifo: boolean;
  readonly partitions: readonly Partition[] | undefined;
  readonly isDeadLetter: boolean;
  /** Whether the courier moves the excess of a full lane to the dead-letter lane. */
  readonly divertsExcess: boolean;
  /** The lanes of the queue's earlier subscriptions to a FIFO topic. Their copies must arrive first. */
  readonly predecessors: readonly number[];
}

/** Why the copies of a lane cannot be delivered. */
export interface Undeliverable {
  readonly kind: "undeliverable";
  readonly reason: "target-gone" | "forbidden" | "full";
  /** Whether the copies move on to a dead-letter lane. Otherwise they are dropped. */
  readonly deadLetters: boolean;
}

/** Where a lane leads. It is "pending" while its queue is being created, and "blocked" until an operator acts. */
type LaneTarget = AcceptingQueue | Undeliverable | { readonly kind: "pending" | "blocked" };

/** What {@link LaneTargets} needs from its node. */
export interface LaneTargetsDeps {
  /** Returns the node's copy of group 0, which may be stale. */
  metadata(): QueueMachine | undefined;
  readonly acceptsCopies: CopyPermission;
}

const PENDING: LaneTarget = { kind: "pending" };
const BLOCKED: LaneTarget = { kind: "blocked" };
const ANY_SIZE_LEVEL = firstLevelWith("keepsCopies");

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

  /**
   * Whether the lane's queue stores copies of any size once its Raft group has reached the cluster's feature level. A
   * data group can be a moment behind group 0.
   */
  acceptsAnySize(laneId: number): boolean {
    const metadata = this.#deps.metadata();
    if (metadata === undefined || metadata.level < ANY_SIZE_LEVEL) return false;
    return metadata.subscriptions.lane(laneId)?.isDeadLetter === true;
  }

  #resolve(metadata: QueueMachine, laneId: number): LaneTarget {
    const lane = metadata.subscriptions.lane(laneId);
    if (lane === undefined)
      return { kind: "undeliverable", reason: "target-gone", deadLetters: false };
    const entry = metadata.findQueue(lane.queue);
    if (entry === undefined || entry.state === "deleting")
      return this.#withoutQueue(metadata, lane, "target-gone");
    const { topic, queue, isTrusted, isDeadLetter } = lane;
    const { queueId, group } = entry;
    const target = metadata.transfers.target(queueId);
    if (entry.state === "reserved" || target === undefined) return PENDING;
    if (target.isFifo && topic.definition.attributes.fifo === undefined)
      return this.#withoutQueue(metadata, lane, "target-gone");
    const request = { topic: topic.name, queue, queueId, isTrusted };
    if (!this.#deps.acceptsCopies(request, metadata))
      return this.#withoutQueue(metadata, lane, "forbidden");
    // A FIFO group must not continue behind a dead letter, unless the subscriber has asked for a dead-letter queue.
    const mayDivert = !target.isFifo || lane.subscription.deadLetterQueue !== "";
    return {
      kind: "queue",
      queueId,
      group,
      isFifo: target.isFifo,
      partitions: target.partitions,
      isDeadLetter,
      divertsExcess: mayDivert && this.#canDivert(lane),
      predecessors: target.isFifo ? predecessorsOf(lane) : [],
    };
  }

  /** Decides what happens to the copies of a lane whose queue does not accept them. */
  #withoutQueue(
    metadata: QueueMachine,
    lane: SubscriptionLane,
    reason: Undeliverable["reason"],
  ): LaneTarget {
    const { queue, copyPolicy, isDraining } = lane.subscription;
    const kind = "undeliverable";
    if (copyPolicy !== "keep") return { kind, reason, deadLetters: this.#hasDeadLetterQueue(lane) };
    if (this.#canDivert(lane)) return { kind, reason, deadLetters: true };
    const isQueueGone = (metadata.findQueue(queue)?.state ?? "deleting") === "deleting";
    return isDraining && isQueueGone ? { kind, reason, deadLetters: false } : BLOCKED;
  }

  /** Whether the lane leads to the queue of a subscription that names a dead-letter queue or can use a managed one. */
  #hasDeadLetterQueue({ subscription, isDeadLetter }: SubscriptionLane): boolean {
    if (isDeadLetter) return false;
    if (subscription.deadLetterQueue !== "") return true;
    return this.of(subscription.id + 1).kind !== "undeliverable";
  }

  /** Whether the lane leads to the queue of a subscription that keeps its copies and has a dead-letter queue now. */
  #canDivert({ subscription, isDeadLetter }: SubscriptionLane): boolean {
    if (isDeadLetter || subscription.copyPolicy !== "keep") return false;
    return this.of(subscription.id + 1).kind === "queue";
  }
}

function predecessorsOf(lane: SubscriptionLane): readonly number[] {
  const { subscription, topic, queue, isDeadLetter } = lane;
  if (isDeadLetter) return [];
  return topic.draining
    .filter((each) => each.queue === queue && each.id < subscription.id)
    .map(({ id }) => id);
}

/**
 * Chooses the partitions for the outbox messages of partitioned queues. A message with a routing key, which is its
 * message group or its slot, is offered to each generation in turn, like a send. The courier remembers which partitions
 * have turned each key away. Those answers stay true, and a courier that has forgotten them only asks again. Any other
 * message goes to the oldest partition on its route that is not known to be sealed.
 */
import type { GroupId } from "@kqueuey/base";
import {
  type OutboxMessage,
  type Partition,
  type QueueId,
  routeOfSequence,
  routeOfSlot,
  slotToJoin,
  usablePartitions,
} from "@kqueuey/queue";

/**
 * Where a delivery sends one message: to a partition, to the queue that its subscription names, to the "queue" that the
 * message itself names, or nowhere.
 */
export type Offer = Partition | QueueId | "queue" | "omitted";

/** A message group or a slot. */
interface RoutingKey {
  /** The key of the group as text, if the route is that of the group. */
  readonly group: string | undefined;
  readonly slot: string | undefined;
  readonly route: number;
}

/** The maximum number of refusals that are remembered. */
const REMEMBERED_MAX = 100_000;

/** The choices of one period of leadership. */
export class Destinations {
  /** Increases with each refusal, which changes the partitions of waiting messages. */
  changes = 0;
  /** The routing keys that partitions have turned away. */
  readonly #refusals = new Set<string>();
  readonly #firstTopicId: () => number | undefined;

  constructor(firstTopicId: () => number | undefined) {
    this.#firstTopicId = firstTopicId;
  }

  /** Returns the groups to which the next shipment of a lane may go. */
  groupsFor(partitions: readonly Partition[]): readonly GroupId[] {
    return [...new Set(usablePartitions(partitions).map(({ group }) => group))];
  }

  /** Returns the partition in `group` that a message must be offered to, or undefined if it must go elsewhere. */
  partitionIn(
    group: GroupId,
    partitions: readonly Partition[],
    message: OutboxMessage,
  ): Partition | undefined {
    const next = this.#nextPartition(partitions, message);
    return next?.group === group ? next : undefined;
  }

  /**
   * A message may have been in the queue before, and its fencing tokens must not decrease. Without a routing key, it
   * therefore has one partition in each generation and never goes to an older generation. That is the partition to
   * which it was sent, or else the one that its id selects.
   */
  #nextPartition(partitions: readonly Partition[], message: OutboxMessage): Partition | undefined {
    const { isFifo, originQueue, originSequence } = message.envelope;
    const origin = partitions.find(({ queueId }) => queueId === originQueue);
    if (!isFifo && origin?.stage === "creating") return undefined;
    return usablePartitions(partitions).find((each) => {
      const { generation, count, index } = each;
      const key = routingKeyIn(each, message);
      if (key !== undefined)
        return key.route % count === index && !this.#refusals.has(refusalOf(each, key));
      if (!mayStore(each)) return false;
      if (origin !== undefined && generation <= origin.generation) return each === origin;
      return this.#routeOfId(originQueue, originSequence) % count === index;
    });
  }

  /**
   * With a constant fan-out, the sequence numbers of one subscription's copies can all have the same remainder, so they
   * are hashed. A redriven copy must take the same route even if its topic is gone, and older messages must keep
   * theirs. The hash therefore applies to every origin that is at least as new as the cluster's first topic.
   */
  #routeOfId(originQueue: number, originSequence: number): number {
    const isHashed = originQueue >= (this.#firstTopicId() ?? Number.POSITIVE_INFINITY);
    return isHashed ? routeOfSequence(originSequence) : originSequence;
  }

  /** Records that a partition did not take a message. Returns false unless it can go on to a newer one at once. */
  recordRefusal(
    partitions: readonly Partition[],
    message: OutboxMessage,
    partition: Partition,
  ): boolean {
    const newest = usablePartitions(partitions).at(-1)?.generation ?? 0;
    const key = routingKeyIn(partition, message);
    if (key === undefined || newest <= partition.generation) return false;
    if (this.#refusals.size >= REMEMBERED_MAX) this.#refusals.clear();
    this.changes += 1;
    this.#refusals.add(refusalOf(partition, key));
    return true;
  }

  /** Frees the memory. Call it when the outboxes are empty. */
  forget(): void {
    if (this.#refusals.size > 0) this.#refusals.clear();
  }
}

/**
 * Whether a partition may still take new messages. The next generation gets none before the seal is confirmed, because
 * a description with an older list could not notice them.
 */
export function mayStore({ stage }: Partition): boolean {
  return stage === "open" || stage === "sealing";
}

/** Chooses the key as `keyRouteIn` does for a send. The first word of a group key is what `routeOfKey` reads. */
function routingKeyIn(
  { isByGroup }: Partition,
  { envelope }: OutboxMessage,
): RoutingKey | undefined {
  const { isFifo, groupKey } = envelope;
  const slot = slotToJoin(envelope);
  if (isFifo || (isByGroup === true && groupKey !== undefined))
    return { group: groupKey?.join() ?? "", slot, route: groupKey?.[0] ?? 0 };
  return slot === undefined ? undefined : { group: undefined, slot, route: routeOfSlot(slot) };
}

/**
 * A refusal under a list that did not show `isByGroup` yet may have concerned the group, and not the slot. Each slot of
 * a group is offered once, because the partition must learn that its result for that slot is outdated.
 */
function refusalOf({ queueId, isByGroup }: Partition, { group, slot }: RoutingKey): string {
  return `${queueId} ${isByGroup === true} ${group ?? "-"} ${slot ?? ""}`;
}

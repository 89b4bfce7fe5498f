/**
 * Chooses the partitions for the outbox messages of partitioned queues. A message for a standard queue goes to the
 * oldest partition on its route that is not known to be sealed. A FIFO message is offered to each generation in turn,
 * like a send. The courier remembers which generations have turned its message group away. Those answers stay true, and
 * a courier that has forgotten them only asks again.
 */
import type { GroupId } from "@kqueuey/base";
import {
  type OutboxMessage,
  type Partition,
  partitionsOnRoute,
  usablePartitions,
} from "@kqueuey/queue";

/** The maximum number of message groups whose progress is remembered. */
const REMEMBERED_MAX = 100_000;

/** The choices of one period of leadership. */
export class Destinations {
  /** The newest generation that has turned each message group away, by target queue and group key. */
  readonly #passed = new Map<string, number>();

  /** Returns the groups to which the next shipment of a lane may go. */
  groupsFor(partitions: readonly Partition[], isFifo: boolean): readonly GroupId[] {
    const candidates = isFifo ? usablePartitions(partitions) : partitions.filter(mayStore);
    return [...new Set(candidates.map(({ group }) => group))];
  }

  /** Returns the partition in `group` that a message must be offered to, or undefined if it must go elsewhere. */
  partitionIn(
    group: GroupId,
    partitions: readonly Partition[],
    message: OutboxMessage,
  ): Partition | undefined {
    const next = message.envelope.isFifo
      ? this.#fifoPartition(partitions, message)
      : standardPartition(partitions, message);
    return next?.group === group ? next : undefined;
  }

  #fifoPartition(partitions: readonly Partition[], message: OutboxMessage): Partition | undefined {
    const passed = this.#passed.get(keyOf(message)) ?? -1;
    return partitionsOnRoute(partitions, routeOf(message)).find(
      ({ generation }) => generation > passed,
    );
  }

  /** Records that a partition did not take a FIFO message. Returns false if the list has no newer partition. */
  recordRefusal(
    partitions: readonly Partition[],
    message: OutboxMessage,
    { generation }: Partition,
  ): boolean {
    const newest = usablePartitions(partitions).at(-1)?.generation ?? 0;
    if (!message.envelope.isFifo || newest <= generation) return false;
    if (this.#passed.size >= REMEMBERED_MAX) this.#passed.clear();
    this.#passed.set(keyOf(message), generation);
    return true;
  }

  /** Frees the memory. Call it when the outboxes are empty. */
  forget(): void {
    if (this.#passed.size > 0) this.#passed.clear();
  }
}

/**
 * Returns the partition for a message of a standard queue. The message may have been in the queue before, and its
 * fencing tokens must not decrease, so it has one partition in each generation and never goes to an older generation.
 * That is the partition to which it was sent, or else the one that its id selects.
 */
function standardPartition(
  partitions: readonly Partition[],
  { envelope }: OutboxMessage,
): Partition | undefined {
  const origin = partitions.find(({ queueId }) => queueId === envelope.originQueue);
  if (origin?.stage === "creating") return undefined;
  if (origin !== undefined && mayStore(origin)) return origin;
  return partitionsOnRoute(partitions, envelope.originSequence).find(
    (each) => mayStore(each) && each.generation > (origin?.generation ?? -1),
  );
}

/**
 * Whether a partition may still take new messages. The next generation gets none before the seal is confirmed, because
 * a description with an older list could not notice them.
 */
function mayStore({ stage }: Partition): boolean {
  return stage === "open" || stage === "sealing";
}

function keyOf({ target, envelope }: OutboxMessage): string {
  return `${target}/${envelope.groupKey?.join() ?? ""}`;
}

/** The first word of the key is what `routeOfKey` reads from a send. */
function routeOf({ envelope }: OutboxMessage): number {
  return envelope.groupKey?.[0] ?? 0;
}

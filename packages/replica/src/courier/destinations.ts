/**
 * Chooses the partitions for the outbox messages of partitioned queues. The stream makes a delivery exactly-once, so a
 * message for a standard queue may go to any open partition. A FIFO message is offered to each generation in turn, like
 * a send. The courier remembers which generations have turned its message group away. Those answers stay true, and a
 * courier that has forgotten them only asks again.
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

  /** Returns the groups to which the next shipment of a lane may go. `turn` spreads those of a standard queue. */
  groupsFor(partitions: readonly Partition[], isFifo: boolean, turn: number): readonly GroupId[] {
    if (isFifo) return [...new Set(usablePartitions(partitions).map(({ group }) => group))];
    const open = openOf(partitions);
    const chosen = open[turn % Math.max(1, open.length)];
    return chosen === undefined ? [] : [chosen.group];
  }

  /** Returns the partition in `group` that a message must be offered to, or undefined if it must go elsewhere. */
  partitionIn(
    group: GroupId,
    partitions: readonly Partition[],
    message: OutboxMessage,
  ): Partition | undefined {
    if (!message.envelope.isFifo) {
      const here = openOf(partitions).filter((partition) => partition.group === group);
      return here[message.sequence % Math.max(1, here.length)];
    }
    const passed = this.#passed.get(keyOf(message)) ?? -1;
    const next = partitionsOnRoute(partitions, routeOf(message)).find(
      ({ generation }) => generation > passed,
    );
    return next?.group === group ? next : undefined;
  }

  /** Records that a partition did not take a FIFO message. Returns false if the list has no newer one to offer it to. */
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
 * Returns the partitions that take new messages. A generation gets none before a partition of the previous one is
 * sealed, because a description with an older list could not notice them.
 */
function openOf(partitions: readonly Partition[]): readonly Partition[] {
  const sealing = partitions.filter(({ stage }) => stage === "sealing");
  if (sealing.length === sealing[0]?.count) return [];
  return partitions.filter(({ stage }) => stage === "open");
}

function keyOf({ target, envelope }: OutboxMessage): string {
  return `${target}/${envelope.groupKey?.join() ?? ""}`;
}

/** The first word of the key is what `routeOfKey` reads from a send. */
function routeOf({ envelope }: OutboxMessage): number {
  return envelope.groupKey?.[0] ?? 0;
}

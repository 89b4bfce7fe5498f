/**
 * The leaders of the partitions of queues, as far as responses have named them. A node names a partition's leader
 * whenever it had to forward a call there, so a wrong or missing entry costs one forwarded call.
 */
import { CLIENT_CAPS, type PartitionKey, routeOfRequestId } from "@kqueuey/contract";

interface Leaders {
  readonly count: number;
  /** The leaders of the partitions that take new messages, by index. */
  readonly byIndex: Map<number, string>;
  /** The leaders of the Raft groups that have issued receipts, including those of draining partitions. */
  readonly byGroup: Map<number, string>;
}

/** Maps a queue and a partition key to a node's URL. */
export class PartitionLeaders {
  readonly #queues = new Map<string, Leaders>();

  /** Returns the queue's number of partitions, which is 1 until a response has stated it. */
  countOf(queue: string): number {
    return this.#queues.size === 0 ? 1 : (this.#queues.get(queue)?.count ?? 1);
  }

  get(queue: string, key: PartitionKey | undefined): string | undefined {
    if (key === undefined || this.#queues.size === 0) return undefined;
    const leaders = this.#queues.get(queue);
    if (typeof key === "number") return leaders?.byGroup.get(key);
    return leaders?.byIndex.get(routeOfRequestId(key) % leaders.count);
  }

  /** Records the leader of the partition that `key` selects among `count` partitions. */
  set(queue: string, key: PartitionKey, count: number, url: string): void {
    this.setCount(queue, count);
    const leaders = this.#queues.get(queue);
    if (typeof key === "number") leaders?.byGroup.set(key, url);
    else leaders?.byIndex.set(routeOfRequestId(key) % count, url);
  }

  /** Records the number of partitions. A new number discards the leaders that are known by index. */
  setCount(queue: string, count: number): void {
    const leaders = this.#queues.get(queue);
    if (leaders?.count === count) return;
    if (CLIENT_CAPS.partitionLeaders(this.#queues.size)) this.#queues.clear();
    this.#queues.set(queue, { count, byIndex: new Map(), byGroup: leaders?.byGroup ?? new Map() });
  }

  /** Forgets a queue that is not partitioned, or not any more because it was deleted and created again. */
  delete(queue: string): void {
    this.#queues.delete(queue);
  }
}

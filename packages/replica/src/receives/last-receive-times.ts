/**
 * Tracks when each queue last got a receive request. The explain query uses the time to distinguish a queue that has no
 * workers from a queue whose workers are busy.
 */
import type { MonotonicMs } from "@kqueuey/base";
import type { QueueId, QueueMachine } from "@kqueuey/queue";

/** Deleted queues are pruned each time the map grows past a multiple of this size. */
const PRUNE_EVERY = 1_000;

/** The time of the last receive on this leader, by queue. */
export class LastReceiveTimes {
  readonly #times = new Map<QueueId, MonotonicMs>();

  /** Records a receive on `queue`, and occasionally prunes deleted queues. */
  record(queue: QueueId, nowMs: MonotonicMs, machine: Pick<QueueMachine, "queueIds">): void {
    const known = this.#times.size;
    this.#times.set(queue, nowMs);
    if (this.#times.size === known || known % PRUNE_EVERY !== 0) return;
    const alive = new Set(machine.queueIds());
    for (const id of this.#times.keys()) if (!alive.has(id)) this.#times.delete(id);
  }

  /** Returns the time of the queue's last receive, or undefined if there was none since this node became leader. */
  of(queue: QueueId): MonotonicMs | undefined {
    return this.#times.get(queue);
  }
}

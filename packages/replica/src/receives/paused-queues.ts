/**
 * The set of queues that an operator has paused. Every node keeps the set. The leader makes receives on those queues
 * wait as if the queues were empty, so that workers get messages as soon as a queue is resumed.
 */
import type { GroupId } from "@kqueuey/base";
import type { QueueId } from "@kqueuey/queue";

const NONE: readonly QueueId[] = [];

/** The paused queues, and those that were recently resumed. */
export class PausedQueues {
  #paused: ReadonlySet<QueueId> = new Set();
  #resumed: QueueId[] = [];

  has(queue: QueueId): boolean {
    return this.#paused.has(queue);
  }

  /** Returns true if the queue has been resumed, and `takeResumed` has not returned it yet. */
  isResuming(queue: QueueId): boolean {
    return this.#resumed.includes(queue);
  }

  /** Replaces the set of paused queues. */
  set(queues: Iterable<QueueId>): void {
    const paused = new Set(queues);
    for (const queue of this.#paused) if (!paused.has(queue)) this.#resumed.push(queue);
    this.#paused = paused;
  }

  /** Returns a leader's view. The queues are in group 0, so no other leader may take the resumed ones. */
  viewOf(group: GroupId): Pick<PausedQueues, "has" | "takeResumed"> {
    return group === 0 ? this : { has: (queue) => this.has(queue), takeResumed: () => NONE };
  }

  /** Returns the queues that were resumed since the last call, whose waiting receives must be woken. */
  takeResumed(): readonly QueueId[] {
    return this.#resumed.length === 0 ? NONE : this.#resumed.splice(0);
  }
}

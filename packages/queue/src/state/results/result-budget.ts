/**
 * Tracks how much of a Raft group's memory for results each queue uses, so that the queue that uses the most can be
 * found without a scan. The sizes follow from the replicated results, so every replica finds the same queue.
 */

import { NOT_SET, type NumberedTimer, TimerHeap } from "../timers/timer-heap.ts";
import type { ByteTotal } from "../units/record-table.ts";

/** The sizes of the result tables of one Raft group. */
export class ResultBudget implements ByteTotal {
  bytes = 0;
  /** The number of results that were evicted since the state was loaded. It is not replicated. */
  evicted = 0;
  readonly #queues = new Map<number, NumberedTimer>();
  /** The heap puts the lowest `dueAt` first, so that field holds a queue's negated size. */
  readonly #bySize = new TimerHeap<NumberedTimer>({ dueAt: 0 }, (a, b) => a.key < b.key);

  /** The id of the queue whose results use the most memory, or 0 if there are no results. The lowest id wins a tie. */
  get largestQueue(): number {
    return this.#bySize.first?.key ?? 0;
  }

  onResize(queueId: number, change: number): void {
    const entry = this.#queues.get(queueId) ?? { key: queueId, dueAt: 0, position: NOT_SET };
    const bytes = change - entry.dueAt;
    if (bytes > 0) {
      this.#queues.set(queueId, entry);
      this.#bySize.set(entry, -bytes);
    } else {
      this.#queues.delete(queueId);
      this.#bySize.remove(entry);
    }
  }
}

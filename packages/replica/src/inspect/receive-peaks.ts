/**
 * Estimates the number of a queue's workers. A receive does not identify its client, so the leader records how many
 * receives were open at the same time. A worker that is busy with its messages has no open receive, so the estimate is
 * the peak over a period.
 */
import type { QueueId } from "@kqueuey/queue";

/** A peak is reported for one to two of these periods. It exceeds the longest wait of a receive. */
const PERIOD_MS = 30_000;

/** The highest number of concurrent receives of each queue in the last 30 to 60 seconds. */
export class ReceivePeaks {
  #current = new Map<QueueId, number>();
  #previous = new Map<QueueId, number>();
  #periodEndMs = 0;

  /** Records that `count` receives of a queue are open. */
  record(queue: QueueId, count: number, nowMs: number): void {
    if (nowMs >= this.#periodEndMs) this.#startPeriod(nowMs);
    if (count > (this.#current.get(queue) ?? 0)) this.#current.set(queue, count);
  }

  /** Returns the peak of a queue. */
  of(queue: QueueId, nowMs: number): number {
    if (nowMs >= this.#periodEndMs) this.#startPeriod(nowMs);
    return Math.max(this.#current.get(queue) ?? 0, this.#previous.get(queue) ?? 0);
  }

  #startPeriod(nowMs: number): void {
    const isNext = nowMs < this.#periodEndMs + PERIOD_MS;
    this.#previous = isNext ? this.#current : new Map();
    this.#current = new Map();
    this.#periodEndMs = (isNext ? this.#periodEndMs : nowMs) + PERIOD_MS;
  }
}

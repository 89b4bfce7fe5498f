/**
 * Estimates the number of each queue's workers. Workers that give a name are counted by it. For the others, the leader
 * records how many receives were open at the same time. A worker that is busy with its messages has no open receive, so
 * the estimate covers a period.
 */
import type { QueueId } from "@kqueuey/queue";

/** A worker is counted for one to two of these periods. It exceeds the longest wait of a receive. */
const PERIOD_MS = 30_000;
/** The number of names that one period keeps for all queues together. Each queue may keep its first name beyond it. */
const NAMES_MAX = 20_000;

/** The workers of a queue or partition. */
export interface WorkerCounts {
  /** The estimate for the last 30 to 60 seconds. */
  readonly recent: number;
  /** The workers that wait for this partition now, at any node. */
  readonly watching: number;
}

/** What one period has seen of a queue's workers. */
interface Observed {
  readonly names: Set<string>;
  unnamedPeak: number;
  watchingPeak: number;
}

/** The estimates of one period of leadership. */
export class WorkerEstimates {
  readonly #openUnnamed = new Map<QueueId, number>();
  #current = new Map<QueueId, Observed>();
  #previous = new Map<QueueId, Observed>();
  #nameCount = 0;
  #periodEndMs = 0;

  /** Records a new receive, before it is counted as open. `name` is empty if the worker gave none. */
  onReceive(queue: QueueId, name: string, nowMs: number): void {
    const observed = this.#observed(queue, nowMs);
    const { names, unnamedPeak } = observed;
    if (name === "") {
      observed.unnamedPeak = Math.max(unnamedPeak, (this.#openUnnamed.get(queue) ?? 0) + 1);
    } else if (!names.has(name) && (this.#nameCount < NAMES_MAX || names.size === 0)) {
      names.add(name);
      this.#nameCount += 1;
    }
  }

  /** Records that a receive without a name has opened (1) or ended (-1). */
  countUnnamed(queue: QueueId, change: 1 | -1): void {
    this.#openUnnamed.set(queue, (this.#openUnnamed.get(queue) ?? 0) + change);
  }

  /** Records how many workers wait for a partition. They may be the same workers that send its receives. */
  onWatch(queue: QueueId, workers: number, nowMs: number): void {
    const observed = this.#observed(queue, nowMs);
    observed.watchingPeak = Math.max(observed.watchingPeak, workers);
  }

  /** Returns the estimate for a queue. */
  of(queue: QueueId, nowMs: number): number {
    if (nowMs >= this.#periodEndMs) this.#startPeriod(nowMs);
    return Math.max(countOf(this.#current.get(queue)), countOf(this.#previous.get(queue)));
  }

  #observed(queue: QueueId, nowMs: number): Observed {
    if (nowMs >= this.#periodEndMs) this.#startPeriod(nowMs);
    let observed = this.#current.get(queue);
    if (observed === undefined) {
      observed = { names: new Set(), unnamedPeak: 0, watchingPeak: 0 };
      this.#current.set(queue, observed);
    }
    return observed;
  }

  #startPeriod(nowMs: number): void {
    const isNext = nowMs < this.#periodEndMs + PERIOD_MS;
    this.#previous = isNext ? this.#current : new Map();
    this.#current = new Map();
    this.#nameCount = 0;
    this.#periodEndMs = (isNext ? this.#periodEndMs : nowMs) + PERIOD_MS;
    for (const [queue, open] of this.#openUnnamed) if (open === 0) this.#openUnnamed.delete(queue);
  }
}

function countOf(observed: Observed | undefined): number {
  if (observed === undefined) return 0;
  return Math.max(observed.names.size + observed.unnamedPeak, observed.watchingPeak);
}

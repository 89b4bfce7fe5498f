/**
 * Computes the send, receive and delete rates of queues. The state machine already has cumulative counters, so only the
 * last two samples of them are kept, five seconds apart. There is no timer: the leader samples when it gets a request,
 * and without requests there is no activity to measure.
 */
import type { MonotonicMs } from "@kqueuey/base";
import type { QueueId, QueueStats } from "@kqueuey/queue";

const SAMPLE_INTERVAL_MS = 5_000;

type Counters = Pick<QueueStats, "taken" | "granted" | "removed">;

interface Sample {
  readonly atMs: MonotonicMs;
  readonly counters: ReadonlyMap<QueueId, Counters>;
}

/** Rates in thousandths of a message per second. */
export interface Rates {
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
}

/** The rates of an idle queue. */
export const ZERO_RATES: Rates = { sent: 0, received: 0, deleted: 0 };
const ZERO_COUNTERS: Counters = { taken: 0, granted: 0, removed: 0 };

/** The last two samples of all queues' counters. */
export class QueueRates {
  #before: Sample | undefined;
  #last: Sample | undefined;

  /** Returns true if there is no sample yet or the last one is five seconds old. */
  isDue(nowMs: MonotonicMs): boolean {
    return this.#last === undefined || nowMs - this.#last.atMs >= SAMPLE_INTERVAL_MS;
  }

  /** Stores the current counters and drops the older of the two previous samples. */
  sample(nowMs: MonotonicMs, queues: readonly QueueStats[]): void {
    this.#before = this.#last;
    const counters = new Map(queues.map((queue) => [queue.id, queue]));
    this.#last = { atMs: nowMs, counters };
  }

  /** Returns the combined rates of `queues`, which are zero until there is an earlier sample. */
  of(queues: readonly QueueStats[], nowMs: MonotonicMs): Rates {
    const sample = this.#before ?? this.#last;
    const elapsedMs = nowMs - (sample?.atMs ?? nowMs);
    if (sample === undefined || elapsedMs <= 0) return ZERO_RATES;
    let [taken, granted, removed] = [0, 0, 0];
    for (const queue of queues) {
      const before = sample.counters.get(queue.id) ?? ZERO_COUNTERS;
      taken += Math.max(0, queue.taken - before.taken);
      granted += Math.max(0, queue.granted - before.granted);
      removed += Math.max(0, queue.removed - before.removed);
    }
    const rate = (count: number): number => Math.round((count * 1_000_000) / elapsedMs);
    return { sent: rate(taken), received: rate(granted), deleted: rate(removed) };
  }
}

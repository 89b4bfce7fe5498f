/**
 * How fast queues take messages in and give them out. What they did since their creation is in their state already; two
 * notes of it, five to ten seconds old, are all that this keeps. Nothing runs for it: a leader notes when it is asked
 * for something, and where nobody asks nothing happens that would have a rate.
 */
import type { MonotonicMs } from "@kqueuey/base";
import type { QueueId, QueueStats } from "@kqueuey/queue";

const NOTE_EVERY_MS = 5_000;

type Counters = Pick<QueueStats, "taken" | "granted" | "gone">;

interface Note {
  readonly atMs: MonotonicMs;
  readonly counters: ReadonlyMap<QueueId, Counters>;
}

/** Thousandths of a message a second. */
export interface Rates {
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
}

export const STILL: Rates = { sent: 0, received: 0, deleted: 0 };
const NEW: Counters = { taken: 0, granted: 0, gone: 0 };

export class QueueRates {
  #before: Note | undefined;
  #last: Note | undefined;

  /** Whether the last note is five seconds old. */
  isDue(nowMs: MonotonicMs): boolean {
    return this.#last === undefined || nowMs - this.#last.atMs >= NOTE_EVERY_MS;
  }

  note(nowMs: MonotonicMs, figures: readonly QueueStats[]): void {
    this.#before = this.#last;
    const counters = new Map(figures.map((queue) => [queue.id, queue]));
    this.#last = { atMs: nowMs, counters };
  }

  /** Those of the queues together: zeroes until there is something to compare with. */
  of(queues: readonly QueueStats[], nowMs: MonotonicMs): Rates {
    const note = this.#before ?? this.#last;
    const tookMs = nowMs - (note?.atMs ?? nowMs);
    if (note === undefined || tookMs <= 0) return STILL;
    let [taken, granted, gone] = [0, 0, 0];
    for (const queue of queues) {
      const before = note.counters.get(queue.id) ?? NEW;
      taken += Math.max(0, queue.taken - before.taken);
      granted += Math.max(0, queue.granted - before.granted);
      gone += Math.max(0, queue.gone - before.gone);
    }
    const rate = (count: number): number => Math.round((count * 1_000_000) / tookMs);
    return { sent: rate(taken), received: rate(granted), deleted: rate(gone) };
  }

  /** Another node leads, or another state came in place of this one. */
  clear(): void {
    this.#before = undefined;
    this.#last = undefined;
  }
}

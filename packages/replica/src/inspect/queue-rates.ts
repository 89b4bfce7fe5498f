/**
 * Computes the send, receive, delete and failure rates of queues. The state machine already has cumulative counters, so
 * only the last two samples of them are kept, five seconds apart. There is no timer: the leader samples when it gets a
 * request, and without requests there is no activity to measure.
 */
import type { MonotonicMs } from "@kqueuey/base";
import type { QueueId, QueueMachine, QueueStats } from "@kqueuey/queue";

const SAMPLE_INTERVAL_MS = 5_000;

/** A queue's statistics, with the counts of two job events if it has had any. */
export interface QueueCounters extends QueueStats {
  /** The number of deliveries that a worker reported as failed or whose lease expired. */
  readonly failures?: number;
  /** The number of times that a receive reached a limit. */
  readonly limitHits?: number;
}

/** The counters of all queues at one time. */
interface CounterSample {
  readonly atMs: MonotonicMs;
  readonly counters: ReadonlyMap<QueueId, QueueCounters>;
}

/** Rates in thousandths of a message per second. */
export interface Rates {
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
}

/** The rates of an idle queue. */
export const ZERO_RATES: Rates = { sent: 0, received: 0, deleted: 0 };

type Counter = "taken" | "granted" | "removed" | "failures" | "limitHits";

/** The last two samples of all queues' counters. */
export class QueueRates {
  #before: CounterSample | undefined;
  #last: CounterSample | undefined;

  /** Returns true if there is no sample yet or the last one is five seconds old. */
  isDue(nowMs: MonotonicMs): boolean {
    return this.#last === undefined || nowMs - this.#last.atMs >= SAMPLE_INTERVAL_MS;
  }

  /** Stores the current counters and drops the older of the two previous samples. */
  sample(nowMs: MonotonicMs, queues: readonly QueueCounters[]): void {
    this.#before = this.#last;
    const counters = new Map(queues.map((queue) => [queue.id, queue]));
    this.#last = { atMs: nowMs, counters };
  }

  /** Returns the combined rates of `queues`, which are zero until there is an earlier sample. */
  of(queues: readonly QueueCounters[], nowMs: MonotonicMs): Rates {
    return {
      sent: this.rateOf("taken", queues, nowMs),
      received: this.rateOf("granted", queues, nowMs),
      deleted: this.rateOf("removed", queues, nowMs),
    };
  }

  /** Returns the combined rate of one counter of `queues`, in thousandths per second. */
  rateOf(counter: Counter, queues: readonly QueueCounters[], nowMs: MonotonicMs): number {
    const sample = this.#before ?? this.#last;
    if (sample === undefined) return 0;
    let count = 0;
    for (const queue of queues)
      count += increase(sample.counters.get(queue.id)?.[counter], queue[counter]);
    return toRate(count, nowMs - sample.atMs);
  }
}

/** Returns the current counters of all queues of a state machine. */
export function readCounters(machine: QueueMachine): readonly QueueCounters[] {
  return machine.stats().map((queue) => withEvents(machine, queue));
}

/** Adds the counts of a queue's job events to its statistics. */
export function withEvents(machine: QueueMachine, queue: QueueStats): QueueCounters {
  const events = machine.jobs.events(queue.id);
  if (events === undefined) return queue;
  const failures = (events.failed ?? 0) + (events.leaseExpired ?? 0);
  return { failures, limitHits: events.limited ?? 0, ...queue };
}

/** Returns by how much a counter has grown. An absent counter is 0, and one that has decreased has not grown. */
export function increase(before: number | undefined, now: number | undefined): number {
  return Math.max(0, (now ?? 0) - (before ?? 0));
}

/** Converts a count within a period to thousandths per second. */
export function toRate(count: number, elapsedMs: number): number {
  return elapsedMs <= 0 ? 0 : Math.round((count * 1_000_000) / elapsedMs);
}

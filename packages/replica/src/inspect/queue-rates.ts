/**
 * Computes the send, receive, delete and failure rates of queues. The state machine already has cumulative counters, so
 * only the last two samples of them are kept, five seconds apart. There is no timer: the leader samples when it gets a
 * request, and without requests there is no activity to measure.
 */
import type { MonotonicMs } from "@kqueuey/base";
import type { QueueId, QueueMachine, QueueStats } from "@kqueuey/queue";
import { forEachSlice, ITEMS_PER_SLICE, type Sliced } from "./sliced-work.ts";

const SAMPLE_INTERVAL_MS = 5_000;

/** A queue's statistics, with the counts of some job events if it has had any. */
export interface QueueCounters extends QueueStats {
  /** The number of deliveries that a worker reported as failed or whose lease expired. */
  readonly failures?: number;
  /** The number of times that a receive reached a limit. */
  readonly limitHits?: number;
  /** The number of messages whose time to live has ended. */
  readonly expiries?: number;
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

const COUNTERS = ["taken", "granted", "removed", "failures", "limitHits"] as const;
type Counter = (typeof COUNTERS)[number];

/** The last two samples of all queues' counters. */
export class QueueRates {
  #before: CounterSample | undefined;
  #last: CounterSample | undefined;

  /** Returns true if there is no sample yet or the last one is five seconds old. */
  isDue(nowMs: MonotonicMs): boolean {
    return this.#last === undefined || nowMs - this.#last.atMs >= SAMPLE_INTERVAL_MS;
  }

  /** Stores the current counters and drops the older of the two previous samples. */
  *sample(nowMs: MonotonicMs, queues: readonly QueueCounters[]): Sliced {
    const counters = new Map<QueueId, QueueCounters>();
    yield* forEachSlice(queues, (slice) => {
      for (const queue of slice) {
        // Both samples share the object of an idle queue, and an unused queue needs none.
        const known = this.#last?.counters.get(queue.id);
        const kept = haveEqualCounters(known, queue) ? known : queue;
        if (kept !== undefined) counters.set(queue.id, kept);
      }
    });
    this.#before = this.#last;
    this.#last = { atMs: nowMs, counters };
  }

  /** Takes a sample that has the counters of the last one, because none has changed. */
  repeatSample(nowMs: MonotonicMs): void {
    this.#before = this.#last;
    this.#last &&= { atMs: nowMs, counters: this.#last.counters };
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

function haveEqualCounters(before: QueueCounters | undefined, now: QueueCounters): boolean {
  return COUNTERS.every((counter) => (before?.[counter] ?? 0) === (now[counter] ?? 0));
}

/** Returns the counters of all queues. It skips those that are created meanwhile, so that no name appears twice. */
export function* readCounters(machine: QueueMachine): Sliced<readonly QueueCounters[]> {
  const newest = machine.queueIds().at(-1) ?? 0;
  const all: QueueCounters[] = [];
  for (;;) {
    const loads = machine.loads({ after: all.at(-1)?.id ?? 0, max: ITEMS_PER_SLICE });
    for (const load of loads) {
      if (load.id > newest) return all;
      all.push(withEvents(machine, load));
    }
    if (loads.length < ITEMS_PER_SLICE) return all;
    yield;
  }
}

/** Adds the counts of a queue's job events to its statistics. */
export function withEvents(machine: QueueMachine, queue: QueueStats): QueueCounters {
  const events = machine.jobs.events(queue.id);
  if (events === undefined) return queue;
  const failures = (events.failed ?? 0) + (events.leaseExpired ?? 0);
  return { failures, limitHits: events.limited ?? 0, expiries: events.ttlExpired ?? 0, ...queue };
}

/** Returns by how much a counter has grown. An absent counter is 0, and one that has decreased has not grown. */
export function increase(before: number | undefined, now: number | undefined): number {
  return Math.max(0, (now ?? 0) - (before ?? 0));
}

/** Converts a count within a period to thousandths per second. */
export function toRate(count: number, elapsedMs: number): number {
  return elapsedMs <= 0 ? 0 : Math.round((count * 1_000_000) / elapsedMs);
}

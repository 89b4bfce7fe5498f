/**
 * Keeps the last hour of the statistics of a Raft group's queues. Every replica samples its own state machine, so the
 * samples need no requests and survive a change of leader. Rates are differences of cumulative counters, so a burst
 * between two samples is not missed. A sample for which no entry was applied visits no queue.
 */
import type { MonotonicMs } from "@kqueuey/base";
import { isManagedQueue, type QueueId, type QueueMachine } from "@kqueuey/queue";
import {
  type GroupSamples,
  type RecentFailures,
  SAMPLE_INTERVAL_MS,
} from "../api/inspect-query.ts";
import { increase, type QueueCounters, toRate, withEvents } from "./queue-rates.ts";
import {
  areEqual,
  EMPTY_VALUES,
  SAMPLES_MAX,
  SampleSeries,
  type SampleValues,
} from "./sample-series.ts";

/** The maximum number of queues and partitions with samples. Those that were empty and idle for an hour need none. */
export const SAMPLED_QUEUES_MAX = 10_000;
/** A sample of many queues is spread over several ticks, so that it does not delay calls. */
export const QUEUES_PER_TICK = 250;
/** Counting starts this long after the replica has caught up, so that a replayed log does not appear as traffic. */
const SETTLE_MS = 1_000;
/** The number of samples that the recent failures cover, which makes 15 minutes. */
const RECENT_SAMPLES = 30;

/** The replica that a {@link QueueSamples} samples. */
export interface QueueSamplesDeps {
  readonly machine: QueueMachine;
  readonly raft: { status(): Readonly<Record<"leader" | "commit" | "applied", number>> };
  clusterNow(nowMs: MonotonicMs): number;
}

/** A sample that is being taken, or the most recent complete one. */
interface Pass {
  /** The monotonic time in units of the interval, so that the replicas of one node sample together. */
  readonly number: number;
  readonly clusterMs: number;
  readonly appliedIndex: number;
  /** The id of the last queue that has been visited. */
  after: QueueId | 0;
  total: SampleValues;
  /** The total without the managed dead-letter queues. */
  ownerTotal: SampleValues;
}

/** What is known about one queue. */
interface Tracked {
  counters: QueueCounters;
  /** The number of the last pass that found the queue. */
  seenIn: number;
  series: SampleSeries | undefined;
  /** The counters at the baseline, if the queue was created after the replica had caught up. */
  readonly initial: QueueCounters | undefined;
  /** The expiries that the recent passes have found, if there were any. */
  expiries?: readonly { readonly pass: number; readonly count: number }[];
}

/** The samples of one replica. */
export class QueueSamples {
  readonly #deps: QueueSamplesDeps;
  readonly #queues = new Map<QueueId, Tracked>();
  #seriesCount = 0;
  #total = new SampleSeries();
  #ownerTotal = new SampleSeries();
  #caughtUpAtMs: number | undefined;
  /** The newest queue at that time. The counters of later queues include nothing from a replayed log. */
  #newestReplayed = 0;
  /** The number of the first pass, which only reads the counters and yields no sample. */
  #baseline = 0;
  #last: Pass | undefined;
  #current: Pass | undefined;

  constructor(deps: QueueSamplesDeps) {
    this.#deps = deps;
  }

  /** True while a sample needs further ticks. */
  get isSampling(): boolean {
    return this.#current !== undefined;
  }

  /** Starts or continues a sample if one is due. */
  tick(nowMs: MonotonicMs): void {
    if (this.#current === undefined) {
      const last = this.#last;
      if (last === undefined ? !this.#isSettled(nowMs) : numberAt(nowMs) <= last.number) return;
      const pass = this.#newPass(nowMs);
      if (last === undefined) this.#baseline = pass.number;
      else if (pass.appliedIndex === last.appliedIndex && this.#isIdle(last)) {
        this.#last = pass;
        return;
      }
      this.#current = pass;
    }
    this.#continue(this.#current);
  }

  /** Discards the samples, because the state machine was replaced. */
  restart(): void {
    this.#queues.clear();
    this.#seriesCount = 0;
    this.#total = new SampleSeries();
    this.#ownerTotal = new SampleSeries();
    this.#caughtUpAtMs = undefined;
    this.#last = undefined;
    this.#current = undefined;
  }

  /** Returns the samples of a queue or partition, of the whole group (0), or of its queues that are not managed. */
  read(queue: QueueId | 0 | "owners", nowMs: MonotonicMs): GroupSamples {
    const last = this.#last;
    const series = this.#seriesOf(queue);
    const isLeftOut = series === undefined && this.#seriesCount >= SAMPLED_QUEUES_MAX;
    if (last === undefined || isLeftOut) return { ageMs: 0, samples: [] };
    const length = Math.min(SAMPLES_MAX, last.number - this.#baseline);
    const samples = Array.from({ length }, (_, at) => {
      const back = length - 1 - at;
      const { oldest, ...values } = series?.valuesOf(last.number - back) ?? EMPTY_VALUES;
      const ageMs = last.clusterMs - back * SAMPLE_INTERVAL_MS - (oldest - 1) * 1_000;
      return { oldestMs: oldest === 0 ? 0 : Math.max(0, Math.round(ageMs)), ...values };
    });
    return { ageMs: Math.max(0, Math.round(nowMs - last.number * SAMPLE_INTERVAL_MS)), samples };
  }

  /**
   * Adds up a queue's recent samples and what it has counted since. Returns undefined if nothing has failed or
   * expired, except for a partition, whose deliveries belong to the failure ratio of its queue.
   */
  recentFailures(queue: QueueCounters): RecentFailures | undefined {
    const isPartition = queue.parent !== undefined;
    if (!isPartition && (queue.failures ?? 0) + (queue.expiries ?? 0) === 0) return undefined;
    const tracked = this.#queues.get(queue.id);
    if (tracked === undefined && !this.#isNew(queue.id)) return undefined;
    const newest = Math.max(tracked?.seenIn ?? 0, this.#last?.number ?? 0);
    const initial = newest - this.#baseline < RECENT_SAMPLES ? tracked?.initial : undefined;
    let failures = increase(tracked?.counters.failures, queue.failures) + (initial?.failures ?? 0);
    let deliveries = increase(tracked?.counters.granted, queue.granted) + (initial?.granted ?? 0);
    for (let back = 0; back < RECENT_SAMPLES; back++) {
      const { failed, received } = tracked?.series?.valuesOf(newest - back) ?? EMPTY_VALUES;
      failures += (failed * SAMPLE_INTERVAL_MS) / 1_000_000;
      deliveries += (received * SAMPLE_INTERVAL_MS) / 1_000_000;
    }
    const recent = { failures: Math.round(failures), deliveries: Math.round(deliveries) };
    let expiries = increase(tracked?.counters.expiries, queue.expiries) + (initial?.expiries ?? 0);
    for (const { count } of recentExpiries(tracked, newest)) expiries += count;
    if (expiries > 0) return { expiries, ...recent };
    return isPartition || recent.failures > 0 ? recent : undefined;
  }

  /** Returns the period that `recentFailures` covers, which is shorter than 15 minutes after a start. */
  countedMs(nowMs: MonotonicMs): number {
    const sinceMs = (this.#caughtUpAtMs ?? nowMs) + SETTLE_MS;
    return Math.round(Math.min(RECENT_SAMPLES * SAMPLE_INTERVAL_MS, Math.max(0, nowMs - sinceMs)));
  }

  #seriesOf(queue: QueueId | 0 | "owners"): SampleSeries | undefined {
    if (queue === "owners") return this.#ownerTotal;
    return queue === 0 ? this.#total : this.#queues.get(queue)?.series;
  }

  #isNew(queue: QueueId): boolean {
    return this.#caughtUpAtMs !== undefined && queue > this.#newestReplayed;
  }

  #isSettled(nowMs: MonotonicMs): boolean {
    if (this.#caughtUpAtMs === undefined) {
      const { leader, commit, applied } = this.#deps.raft.status();
      if (leader === 0 || applied < commit) return false;
      this.#caughtUpAtMs = nowMs;
      this.#newestReplayed = this.#deps.machine.queueIds().at(-1) ?? 0;
    }
    return nowMs >= this.#caughtUpAtMs + SETTLE_MS;
  }

  /** Whether a pass recorded a sample in which all rates were zero. */
  #isIdle({ number, total }: Pass): boolean {
    const rates = total.sent + total.received + total.deleted + total.failed;
    return number > this.#baseline && rates === 0;
  }

  #newPass(nowMs: MonotonicMs): Pass {
    const number = numberAt(nowMs);
    const clusterMs = this.#deps.clusterNow(nowMs) - (nowMs - number * SAMPLE_INTERVAL_MS);
    const { appliedIndex } = this.#deps.machine;
    return {
      number,
      clusterMs,
      appliedIndex,
      after: 0,
      total: EMPTY_VALUES,
      ownerTotal: EMPTY_VALUES,
    };
  }

  /** Visits the next queues, and completes the pass if they are the last. */
  #continue(pass: Pass): void {
    const { machine } = this.#deps;
    const loads = machine.loads({ after: pass.after, max: QUEUES_PER_TICK });
    for (const load of loads) this.#visit(pass, withEvents(machine, load));
    if (loads.length === QUEUES_PER_TICK) return;
    for (const [id, { seenIn, series }] of this.#queues) {
      if (seenIn === pass.number) continue;
      this.#queues.delete(id);
      if (series !== undefined) this.#seriesCount -= 1;
    }
    if (this.#last !== undefined) {
      this.#total.record(this.#last.number + 1, pass.total);
      this.#ownerTotal.record(this.#last.number + 1, pass.ownerTotal);
    }
    this.#last = pass;
    this.#current = undefined;
  }

  #visit(pass: Pass, counters: QueueCounters): void {
    const known = this.#queues.get(counters.id);
    const before = known?.counters;
    const initial = this.#last === undefined && this.#isNew(counters.id) ? counters : undefined;
    const tracked: Tracked = known ?? { counters, seenIn: pass.number, series: undefined, initial };
    if (known === undefined) this.#queues.set(counters.id, tracked);
    tracked.counters = counters;
    tracked.seenIn = pass.number;
    pass.after = counters.id;
    const last = this.#last;
    if (last === undefined) return;
    const count = increase(before?.expiries, counters.expiries);
    if (count > 0)
      tracked.expiries = [{ pass: pass.number, count }, ...recentExpiries(tracked, pass.number)];
    // Dividing by whole intervals keeps the area under a chart equal to the count, even if a sample is taken late.
    const elapsedMs = (pass.number - last.number) * SAMPLE_INTERVAL_MS;
    const values = valuesOf(this.#deps.machine, counters, before, elapsedMs);
    pass.total = add(pass.total, values);
    if (!isManagedQueue(counters.name)) pass.ownerTotal = add(pass.ownerTotal, values);
    if (tracked.series?.isEmptySince(last.number - SAMPLES_MAX + 1) === true) {
      tracked.series = undefined;
      this.#seriesCount -= 1;
    }
    if (tracked.series === undefined) {
      if (this.#seriesCount >= SAMPLED_QUEUES_MAX || areEqual(values, EMPTY_VALUES)) return;
      tracked.series = new SampleSeries();
      this.#seriesCount += 1;
    }
    // If the process was suspended, the values also stand for the samples that it missed.
    tracked.series.record(last.number + 1, values);
  }
}

function recentExpiries(
  tracked: Tracked | undefined,
  newest: number,
): NonNullable<Tracked["expiries"]> {
  return tracked?.expiries?.filter(({ pass }) => pass > newest - RECENT_SAMPLES) ?? [];
}

function numberAt(nowMs: MonotonicMs): number {
  return Math.floor(nowMs / SAMPLE_INTERVAL_MS);
}

function valuesOf(
  machine: QueueMachine,
  queue: QueueCounters,
  before: QueueCounters | undefined,
  elapsedMs: number,
): SampleValues {
  const { id, available, inFlight, delayed } = queue;
  const oldestSecond = machine.oldestSecond(id);
  return {
    available,
    inFlight,
    delayed,
    // The time is negative for a message that was moved here from before this group's time began.
    oldest: oldestSecond === undefined ? 0 : Math.max(0, oldestSecond) + 1,
    sent: toRate(increase(before?.taken, queue.taken), elapsedMs),
    received: toRate(increase(before?.granted, queue.granted), elapsedMs),
    deleted: toRate(increase(before?.removed, queue.removed), elapsedMs),
    failed: toRate(increase(before?.failures, queue.failures), elapsedMs),
  };
}

function add(a: SampleValues, b: SampleValues): SampleValues {
  const haveMessages = a.oldest > 0 && b.oldest > 0;
  return {
    available: a.available + b.available,
    inFlight: a.inFlight + b.inFlight,
    delayed: a.delayed + b.delayed,
    oldest: haveMessages ? Math.min(a.oldest, b.oldest) : a.oldest + b.oldest,
    sent: a.sent + b.sent,
    received: a.received + b.received,
    deleted: a.deleted + b.deleted,
    failed: a.failed + b.failed,
  };
}

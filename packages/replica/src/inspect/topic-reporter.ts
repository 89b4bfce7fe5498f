/**
 * Reports the counters, backlogs and rates of the topics in a data group. As for queues, a rate is the growth of a
 * counter since the older of two samples, which the leader takes five seconds apart.
 */
import { type CopyCounts, type QueueId, type QueueMachine, TOPIC_ROW } from "@kqueuey/queue";
import type { TopicReport, TopicRow, TopicSelection } from "../api/topic-report.ts";
import { increase, toRate } from "./queue-rates.ts";
import { ITEMS_PER_SLICE, type Sliced } from "./sliced-work.ts";

interface Sample {
  readonly atMs: number;
  /** The `rateCounters` of each topic that has any. */
  readonly topics: ReadonlyMap<QueueId, readonly number[]>;
}

/** The collaborators of {@link TopicReporter}. */
interface TopicReporterDeps {
  machine(): QueueMachine;
  clusterNow(): number;
}

/** The reporter of one period of leadership. */
export class TopicReporter {
  readonly #deps: TopicReporterDeps;
  #before: Sample | undefined;
  #last: Sample | undefined;

  constructor(deps: TopicReporterDeps) {
    this.#deps = deps;
  }

  /** Stores the current counters, and drops the older of the two previous samples. */
  *sample(): Sliced {
    const machine = this.#deps.machine();
    const atMs = this.#deps.clusterNow();
    const topics = new Map<QueueId, readonly number[]>();
    let rows = 0;
    for (const id of machine.queueIds().slice()) {
      const counters = machine.topics.rateCounters(id);
      if (counters !== undefined) topics.set(id, counters);
      rows += counters === undefined ? 1 : counters.length / 2;
      if (rows < ITEMS_PER_SLICE) continue;
      rows = 0;
      yield;
    }
    this.#before = this.#last;
    this.#last = { atMs, topics };
  }

  /** Takes a sample that has the counters of the last one, because none has changed. */
  repeatSample(): void {
    this.#before = this.#last;
    this.#last &&= { atMs: this.#deps.clusterNow(), topics: this.#last.topics };
  }

  /** Returns a report for each selected topic or partition that this group has. */
  report(selections: readonly TopicSelection[]): readonly TopicReport[] {
    const nowMs = this.#deps.clusterNow();
    const sample = this.#before ?? this.#last;
    const rateOf = (before: number | undefined, now: number): number =>
      toRate(increase(before, now), nowMs - (sample?.atMs ?? nowMs));
    return selections.flatMap(({ queueId, subscriptions }) => {
      const counts = this.#deps.machine().topics.counts(queueId, nowMs);
      if (counts === undefined) return [];
      const selected = new Set(subscriptions);
      const sampled = sample?.topics.get(queueId);
      const earlier = deliveredByRow(sampled ?? []);
      const deliveredRate = rateOf(earlier.get(TOPIC_ROW), counts.delivered);
      const rows = [rowOf(counts, rateOf(sampled?.[0], counts.published), deliveredRate)];
      for (const each of counts.subscriptions) {
        if (selected.has(each.id))
          rows.push(rowOf(each, 0, rateOf(earlier.get(each.id), each.delivered)));
      }
      return { queueId, nextOutboxNumber: counts.nextOutboxNumber, rows };
    });
  }
}

function deliveredByRow(counters: readonly number[]): ReadonlyMap<number, number> {
  const delivered = new Map<number, number>();
  for (let at = 0; at < counters.length; at += 2)
    delivered.set(at === 0 ? TOPIC_ROW : (counters[at] ?? 0), counters[at + 1] ?? 0);
  return delivered;
}

/** The fields are listed one by one, because rest and spread syntax make a report of many topics much slower. */
function rowOf(
  counts: CopyCounts | CopyCounts["subscriptions"][number],
  publishedRate: number,
  deliveredRate: number,
): TopicRow {
  const isTopic = "published" in counts;
  return {
    id: isTopic ? TOPIC_ROW : counts.id,
    published: isTopic ? counts.published : 0,
    filtered: isTopic ? 0 : counts.filtered,
    isFull: !isTopic && counts.isFull,
    delivered: counts.delivered,
    deadLettered: counts.deadLettered,
    dropped: counts.dropped,
    discarded: counts.discarded,
    lastDropAtMs: counts.lastDropAtMs,
    waiting: counts.backlog.count,
    waitingBytes: counts.backlog.bytes,
    oldestAgeMs: counts.backlog.oldestAgeMs,
    publishedRate,
    deliveredRate,
  };
}

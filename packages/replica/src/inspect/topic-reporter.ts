/**
 * Reports the counters, backlogs and rates of the topics in a data group. As for queues, a rate is the growth of a
 * counter since the older of two samples, which the leader takes five seconds apart.
 */
import { type CopyCounts, type QueueId, type QueueMachine, TOPIC_ROW } from "@kqueuey/queue";
import type { TopicReport, TopicRow, TopicSelection } from "../api/topic-report.ts";
import { increase, toRate } from "./queue-rates.ts";

interface Sample {
  readonly atMs: number;
  readonly topics: ReadonlyMap<QueueId, CopyCounts | undefined>;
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
  sample(): void {
    const { topics } = this.#deps.machine();
    const atMs = this.#deps.clusterNow();
    this.#before = this.#last;
    this.#last = { atMs, topics: new Map(topics.ids().map((id) => [id, topics.counts(id, atMs)])) };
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
      const earlier = new Map(sampled && rowsOf(sampled, selected).map((row) => [row.id, row]));
      const rows = rowsOf(counts, selected).map((row) => ({
        publishedRate: rateOf(earlier.get(row.id)?.published, row.published),
        deliveredRate: rateOf(earlier.get(row.id)?.delivered, row.delivered),
        ...row,
      }));
      return { queueId, nextOutboxNumber: counts.nextOutboxNumber, rows };
    });
  }
}

function rowsOf(
  { subscriptions, nextOutboxNumber: _, ...totals }: CopyCounts,
  selected: ReadonlySet<number>,
): readonly Omit<TopicRow, "publishedRate" | "deliveredRate">[] {
  const rows = [
    { id: TOPIC_ROW, filtered: 0, isFull: false, ...totals },
    ...subscriptions.filter(({ id }) => selected.has(id)).map((row) => ({ published: 0, ...row })),
  ];
  return rows.map(({ backlog: { count, bytes, oldestAgeMs }, ...row }) => ({
    waiting: count,
    waitingBytes: bytes,
    oldestAgeMs,
    ...row,
  }));
}

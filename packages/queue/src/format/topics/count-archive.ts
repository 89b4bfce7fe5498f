/**
 * Keeps the counters of a topic's drained partitions in group 0, so that its statistics do not fall when they are
 * removed. The queue id of the command is that of the partition.
 *
 *     archiveCounts  u16 count · rows
 *     archive        u16 count · u48 ids of partitions · u16 count · rows
 *     row            u48 id · u64 published, filtered, delivered, dead-lettered and dropped · u48 time of the last drop
 */
import type { Codec } from "@kqueuey/base";
import { list, struct, u16, u48, u53 } from "@kqueuey/base";
import { SUBSCRIPTION_LIMITS } from "./subscription.ts";

/** The id of the row that has the totals of a topic. */
export const TOPIC_ROW = 0;

/** The cumulative counters of a subscription or of a whole topic. */
export interface CounterRow {
  /** The id of the subscription, or `TOPIC_ROW`. */
  readonly id: number;
  /** It is 0 for a subscription. */
  readonly published: number;
  /** It is 0 for a topic. */
  readonly filtered: number;
  readonly delivered: number;
  readonly deadLettered: number;
  readonly dropped: number;
  /** In wall-clock ms, or 0 if nothing was dropped. */
  readonly lastDropAtMs: number;
}

/** The sums over the archived partitions of a topic. */
export interface CountArchive {
  /** The archived partitions that may still exist, and must not be counted twice. */
  readonly partitions: readonly number[];
  readonly rows: readonly CounterRow[];
}

const COUNTER_ROW = struct<CounterRow>({
  id: u48,
  published: u53,
  filtered: u53,
  delivered: u53,
  deadLettered: u53,
  dropped: u53,
  lastDropAtMs: u48,
});

/** The rows of one topic. */
export const COUNTER_ROWS: Codec<readonly CounterRow[]> = list(
  u16,
  COUNTER_ROW,
  SUBSCRIPTION_LIMITS.recordsPerTopic + 1,
);

/** The archive in the catalogue record of a topic. */
export const COUNT_ARCHIVE: Codec<CountArchive> = struct<CountArchive>({
  partitions: list(u16, u48),
  rows: COUNTER_ROWS,
});

/** The archive of a topic that has lost no partition. */
export const EMPTY_ARCHIVE: CountArchive = { partitions: [], rows: [] };

/** Adds two rows that have the same id. */
export function addCounterRows(one: CounterRow, other: CounterRow): CounterRow {
  const sum = (name: keyof CounterRow): number =>
    Math.min(one[name] + other[name], Number.MAX_SAFE_INTEGER);
  return {
    id: one.id,
    published: sum("published"),
    filtered: sum("filtered"),
    delivered: sum("delivered"),
    deadLettered: sum("deadLettered"),
    dropped: sum("dropped"),
    lastDropAtMs: Math.max(one.lastDropAtMs, other.lastDropAtMs),
  };
}

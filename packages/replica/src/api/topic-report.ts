/** The query with which a data group reports the counters and backlogs of its topics. */
import type { CounterRow, QueueId } from "@kqueuey/queue";

/** Selects rows of one topic or partition. The row with the totals is always included. */
export interface TopicSelection {
  readonly queueId: QueueId;
  /** The ids of the subscriptions. */
  readonly subscriptions: readonly number[];
}

/** The counters, the backlog and the recent rates of a subscription or of a whole topic. */
export interface TopicRow extends CounterRow {
  /** The part of `dropped` that an operator has discarded. */
  readonly discarded: number;
  readonly waiting: number;
  readonly waitingBytes: number;
  readonly oldestAgeMs: number;
  /** Whether the subscribed queue refuses copies because of its maximum length. */
  readonly isFull: boolean;
  /** The rates are in thousandths of a message per second. */
  readonly publishedRate: number;
  readonly deliveredRate: number;
}

/** What a group knows about one topic or partition. A subscription that it does not know has no row. */
export interface TopicReport {
  readonly queueId: QueueId;
  /** All waiting copies have lower outbox numbers. */
  readonly nextOutboxNumber: number;
  readonly rows: readonly TopicRow[];
}

/** The maximum number of selections in one query. */
export const TOPIC_SELECTIONS_MAX = 100;

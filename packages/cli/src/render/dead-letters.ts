/** Renders the number of a queue's dead letters. */
import type { QueueStatsPage } from "@kqueuey/client";
import { ownerOfManagedQueue } from "@kqueuey/contract";
import { formatCount } from "./table.ts";

/** The statistics of one queue. */
export type QueueRow = QueueStatsPage["queues"][number];

/** The number of messages in each queue that stores a queue's dead letters. It is undefined if it is unknown. */
export type DeadLetterCounts = ReadonlyMap<string, number | undefined>;

/** The statistics of a queue with the counts of its dead letters. */
export interface OwnerRow extends QueueRow {
  readonly deadLetterCounts?: DeadLetterCounts;
}

/** A page without managed queues. `total.deadLetters` is the number of messages in them. */
export interface OwnerPage extends QueueStatsPage {
  readonly queues: readonly OwnerRow[];
}

/** Formats a count: "1 dead letter", "1,234 dead letters". */
export function formatDeadLetters(count: number): string {
  return `${formatCount(count)} dead ${count === 1 ? "letter" : "letters"}`;
}

/** Formats a table cell. It names a dead-letter queue that the user has chosen, because other queues may share it. */
export function formatDeadLetterCounts(counts: DeadLetterCounts = new Map()): string {
  const parts = [...counts].map(([store, count]) => {
    const shown = count === undefined ? "unknown" : formatCount(count);
    const isImplied = counts.size === 1 && ownerOfManagedQueue(store) !== undefined;
    return isImplied ? shown : `${shown} in ${store}`;
  });
  return parts.join(", ") || "-";
}

/** Returns the value of `deadLetters` in JSON output, which is null if the number is unknown. */
export function deadLetterCountsToJson(counts: DeadLetterCounts | undefined): number | null {
  if (counts === undefined) return null;
  const known = [...counts.values()].filter((count) => count !== undefined);
  return known.length < counts.size ? null : known.reduce((sum, count) => sum + count, 0);
}

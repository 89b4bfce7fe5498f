/** Renders the number of a queue's dead letters. */
import type { DeadLetterCount, QueueStatsPage } from "@kqueuey/client";
import type { Amount } from "@kqueuey/client/shared";
import { ownerOfManagedQueue } from "@kqueuey/contract";
import { formatCount } from "./table.ts";

/** The statistics of one queue. */
export type QueueRow = QueueStatsPage["queues"][number];

/** The number of a queue's dead letters in each queue that stores them. It is undefined if it is unknown. */
export type DeadLetterCounts = ReadonlyMap<string, Amount | undefined>;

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

/** Names the source of some dead letters, or says why it has no name. */
export function formatSource({ kind, source }: Pick<DeadLetterCount, "kind" | "source">): string {
  return source ?? (kind === "deleted" ? "deleted queues" : "queues that you may not see");
}

/** Formats a table cell. It names a dead-letter queue that the user has chosen, because other queues may share it. */
export function formatDeadLetterCounts(counts: DeadLetterCounts = new Map()): string {
  const parts = [...counts].map(([store, amount]) => {
    const bound = amount?.isExact === false ? "up to " : "";
    const shown = amount === undefined ? "unknown" : bound + formatCount(amount.count);
    const isImplied = counts.size === 1 && ownerOfManagedQueue(store) !== undefined;
    return isImplied ? shown : `${shown} in ${store}`;
  });
  return parts.join(", ") || "-";
}

/** Returns the value of `deadLetters` in JSON output, which is null if the number is unknown. */
export function deadLetterCountsToJson(counts: DeadLetterCounts | undefined): number | null {
  if (counts === undefined) return null;
  const known = [...counts.values()].filter((count) => count !== undefined);
  return known.length < counts.size ? null : known.reduce((sum, { count }) => sum + count, 0);
}

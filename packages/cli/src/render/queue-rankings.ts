/** Renders the queues with the most failures, the oldest backlog and no worker. */
import type { QueueRow } from "./dead-letters.ts";
import { formatShortDuration } from "./progress.ts";
import { formatCount, renderPairs } from "./table.ts";

type RankedRow = QueueRow & { readonly failedMessages?: number };

/** The lists, each with its most urgent queue first. */
export type QueueRankings = Readonly<
  Record<"failures" | "oldest" | "withoutWorkers", readonly RankedRow[]>
>;

/** Renders each list that has any queues, below an empty line and its title. */
export function renderRankings(rankings: QueueRankings): string {
  return [
    renderList("most failures", rankings.failures, describeFailures),
    renderList("oldest backlog", rankings.oldest, describeBacklog),
    renderList("no worker", rankings.withoutWorkers, describeBacklog),
  ].join("");
}

function renderList(
  title: string,
  rows: readonly RankedRow[],
  describe: (row: RankedRow) => string,
): string {
  if (rows.length === 0) return "";
  return `\n${title}:\n${renderPairs(rows.map((row) => [`  ${row.name}`, describe(row)]))}`;
}

function describeFailures(row: RankedRow): string {
  const { recentFailures = 0, recentDeliveries = 0, failedPerSecond = 0, failedMessages = 0 } = row;
  if (recentFailures + failedPerSecond === 0)
    return `${formatCount(failedMessages)} failed earlier, and still wait for a retry`;
  if (recentFailures === 0) return `${failedPerSecond} attempts fail per second`;
  const attempts = Math.max(recentFailures, recentDeliveries);
  return `${formatCount(recentFailures)} of ${formatCount(attempts)} attempts failed in 15 minutes`;
}

function describeBacklog({ available, inFlight, oldestMs }: QueueRow): string {
  return `${formatCount(available)} available, ${formatCount(inFlight)} in flight, the oldest is ${formatShortDuration(oldestMs)} old`;
}

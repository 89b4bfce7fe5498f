/** Computes the failure rate that the console shows for a queue. */
import type { QueueStats } from "@kqueuey/contract";

/** Formats the failed share of the deliveries that ended recently: `0%`, `<1%`, `25%`. */
export function failureRateOf(
  stats: Pick<QueueStats, "failedPerSecond" | "deletedPerSecond" | "receivedPerSecond">,
): string {
  const { failedPerSecond, deletedPerSecond, receivedPerSecond } = stats;
  if (failedPerSecond === 0) return "0%";
  // A dead-lettered message counts as both failed and deleted, so the sum can exceed the number of deliveries.
  const ended = Math.min(receivedPerSecond, failedPerSecond + deletedPerSecond);
  const percent = (100 * failedPerSecond) / Math.max(ended, failedPerSecond, deletedPerSecond);
  return percent < 1 ? "<1%" : `${Math.round(percent)}%`;
}

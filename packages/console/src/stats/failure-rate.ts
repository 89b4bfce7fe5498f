/** Computes the failure rate that the console shows for a queue. */
import type { QueueStats } from "@kqueuey/contract";

/** Formats the failed share of the deliveries that ended recently: `0%`, `<1%`, `25%`. */
export function failureRateOf(
  stats: Pick<QueueStats, "failedPerSecond" | "deletedPerSecond">,
): string {
  const { failedPerSecond, deletedPerSecond } = stats;
  if (failedPerSecond === 0) return "0%";
  const percent = (100 * failedPerSecond) / (failedPerSecond + deletedPerSecond);
  return percent < 1 ? "<1%" : `${Math.round(percent)}%`;
}

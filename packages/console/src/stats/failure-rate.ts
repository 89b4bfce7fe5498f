/** Computes the failure rate that the console shows for a queue. */
import type { QueueStats } from "@kqueuey/contract";

type DeliveryRates = Pick<QueueStats, "failedPerSecond" | "deletedPerSecond" | "receivedPerSecond">;

const WARNING_PERCENT = 5;
const CRITICAL_PERCENT = 50;

/** Formats a failure rate: `0%`, `<1%`, `25%`. */
export function formatFailureRate(percent: number): string {
  return percent > 0 && percent < 1 ? "<1%" : `${Math.round(percent)}%`;
}

/** Returns how serious the failure rate is, or undefined if it is low. */
export function failureSeverityOf(percent: number): "warning" | "critical" | undefined {
  if (percent >= CRITICAL_PERCENT) return "critical";
  return percent >= WARNING_PERCENT ? "warning" : undefined;
}

/** Returns the failed share of the deliveries that ended in the last seconds. */
export function failedPercentOf({
  failedPerSecond,
  deletedPerSecond,
  receivedPerSecond,
}: DeliveryRates): number {
  if (failedPerSecond === 0) return 0;
  // A dead-lettered message counts as both failed and deleted, so the sum can exceed the number of deliveries.
  const ended = Math.min(receivedPerSecond, failedPerSecond + deletedPerSecond);
  return (100 * failedPerSecond) / Math.max(ended, failedPerSecond, deletedPerSecond);
}

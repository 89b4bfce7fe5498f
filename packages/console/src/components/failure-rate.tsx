/** The failure rate of a queue, as all pages show it. */
import type { ReactNode } from "react";
import { failureSeverityOf, formatFailureRate } from "../stats/failure-rate.ts";

/** Shows a high failure rate as a badge, so that it stands out among other numbers without relying on colour. */
export function FailureRate({ percent }: { readonly percent: number }): ReactNode {
  const severity = failureSeverityOf(percent);
  const text = formatFailureRate(percent);
  return severity === undefined ? (
    text
  ) : (
    <strong className={`alarm alarm--${severity}`}>{text}</strong>
  );
}

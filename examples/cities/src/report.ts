/** Formats the demo's final results. */
import type { Summary } from "./ledger.ts";

/** Formats the totals as a table. The last column marks the counts that must be zero. */
export function summaryTable(summary: Summary): string {
  const rows: readonly (readonly [string, string, string])[] = [
    ["sent", formatNumber(summary.sent), ""],
    ["delivered", formatNumber(summary.delivered), ""],
    ["acknowledged", formatNumber(summary.acknowledged), ""],
    ["redelivered", formatNumber(summary.redelivered), ""],
    ["lost", formatNumber(summary.lost), mustBeZero(summary.lost)],
    [
      "delivered after acknowledgement",
      formatNumber(summary.deliveredAfterAck),
      mustBeZero(summary.deliveredAfterAck),
    ],
    ["stored twice", formatNumber(summary.storedTwice), mustBeZero(summary.storedTwice)],
    ["longest pause", `${(summary.longestPauseMs / 1_000).toFixed(2)} s`, ""],
  ];
  return rows
    .map(([name, value, note]) => `  ${name.padEnd(34)}${value.padStart(12)}  ${note}`.trimEnd())
    .join("\n");
}

/** Formats the `count` countries with the largest populations, one per line. */
export function topCountries(population: ReadonlyMap<string, number>, count: number): string {
  const names = new Intl.DisplayNames(["en"], { type: "region" });
  return [...population]
    .toSorted((a, b) => b[1] - a[1])
    .slice(0, count)
    .map(
      ([code, sum]) => `  ${(names.of(code) ?? code).padEnd(30)}${formatNumber(sum).padStart(16)}`,
    )
    .join("\n");
}

/** Returns whether two maps have the same total for every country. */
export function sameSums(
  left: ReadonlyMap<string, number>,
  right: ReadonlyMap<string, number>,
): boolean {
  if (left.size !== right.size) return false;
  return [...left].every(([country, sum]) => right.get(country) === sum);
}

/** Formats a number with thousands separators. */
export function formatNumber(value: number): string {
  return value.toLocaleString("en-US");
}

function mustBeZero(value: number): string {
  return value === 0 ? "ok" : "MUST BE 0";
}

/** Formats the demo's final results. */
import type { Verdict } from "./ledger.ts";

/** Formats the totals as a table. The last column marks the counts that must be zero. */
export function verdictTable(summary: Verdict): string {
  const rows: readonly (readonly [string, string, string])[] = [
    ["sent", number(summary.sent), ""],
    ["delivered", number(summary.delivered), ""],
    ["acknowledged", number(summary.tombstoned), ""],
    ["redelivered", number(summary.redelivered), ""],
    ["lost", number(summary.lost), mustBeZero(summary.lost)],
    [
      "delivered after acknowledgement",
      number(summary.deliveredAfterTombstone),
      mustBeZero(summary.deliveredAfterTombstone),
    ],
    ["stored twice", number(summary.storedTwice), mustBeZero(summary.storedTwice)],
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
    .map(([code, sum]) => `  ${(names.of(code) ?? code).padEnd(30)}${number(sum).padStart(16)}`)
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
export function number(value: number): string {
  return value.toLocaleString("en-US");
}

function mustBeZero(value: number): string {
  return value === 0 ? "ok" : "MUST BE 0";
}

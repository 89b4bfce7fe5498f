/** Formats runs, comparisons of two runs and deviations from the committed figures as text tables. */
import type { Deviation } from "./committed-figures.ts";
import { type Amounts, type Measurement, type Run, sumBy } from "./measurement.ts";

/** How finely a report lists the calls, in addition to the figures. */
export interface Listing {
  readonly by: "package" | "file" | "function";
  /** The maximum number of files or functions for each case. */
  readonly rows: number;
}

type Row = readonly string[];

/** Formats the figures of each case, followed by the files or functions with the most calls. */
export function formatRun(run: Run, listing: Listing): string {
  const tables = Object.entries(run).map(([name, measurement]) => {
    const calls = Object.entries(callsOf(measurement, listing)).sort(([, a], [, b]) => b - a);
    const amounts = [...Object.entries(measurement.figures), ...calls.slice(0, listing.rows)];
    const rows = amounts.map(([label, amount]) => [`  ${label}`, formatAmount(amount)]);
    return formatTable([[name, `per ${measurement.unit}`], ...rows]);
  });
  return tables.join("\n");
}

/** Formats the cases that both runs have, followed by the files or functions whose calls have changed most. */
export function formatComparison(before: Run, after: Run, listing: Listing): string {
  const tables = Object.entries(after).map(([name, current]) => {
    const earlier = before[name];
    if (earlier === undefined) return `${name} is missing from the earlier run.\n`;
    const calls = pairsOf(callsOf(earlier, listing), callsOf(current, listing))
      .filter(({ from, to }) => from !== to)
      .sort((a, b) => Math.abs(b.to - b.from) - Math.abs(a.to - a.from));
    const pairs = [...pairsOf(earlier.figures, current.figures), ...calls.slice(0, listing.rows)];
    return formatTable([
      [`${name}, per ${current.unit}`, "before", "after", "change"],
      ...pairs.map(({ label, from, to }) => [`  ${label}`, ...formatChange(from, to)]),
    ]);
  });
  return tables.join("\n");
}

/** Formats the figures that have left their tolerance. */
export function formatDeviations(deviations: readonly Deviation[]): string {
  return formatTable([
    ["Figure", "committed", "measured", "change", "tolerance"],
    ...deviations.map(({ caseName, figure, committed, measured }) => [
      `${caseName}: ${figure}`,
      ...formatChange(committed.value, measured),
      formatAmount(committed.tolerance),
    ]),
  ]);
}

/** The calls by package are among the figures, so that listing adds nothing. */
function callsOf({ functions }: Measurement, { by }: Listing): Amounts {
  if (by === "package") return {};
  return by === "file" ? sumBy(functions, (key) => key.slice(0, key.indexOf(" "))) : functions;
}

function pairsOf(before: Amounts, after: Amounts): { label: string; from: number; to: number }[] {
  return Object.keys({ ...before, ...after }).map((label) => ({
    label,
    from: before[label] ?? 0,
    to: after[label] ?? 0,
  }));
}

function formatChange(from: number, to: number): Row {
  const amounts = [formatAmount(from), formatAmount(to)];
  if (from === to) return [...amounts, ""];
  if (from === 0) return [...amounts, "new"];
  return [...amounts, `${to > from ? "+" : ""}${(100 * (to / from - 1)).toFixed(1)}%`];
}

function formatAmount(amount: number): string {
  const digits = amount >= 1_000 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 4 };
  return amount.toLocaleString("en-US", digits);
}

/** Aligns the first column to the left, and the others to the right. */
function formatTable(rows: readonly Row[]): string {
  const widthOf = (column: number): number =>
    Math.max(...rows.map((row) => row[column]?.length ?? 0));
  const lines = rows.map((row) =>
    row.map((cell, column) =>
      column === 0 ? cell.padEnd(widthOf(0)) : cell.padStart(widthOf(column)),
    ),
  );
  return lines.map((cells) => `${cells.join("  ").trimEnd()}\n`).join("");
}

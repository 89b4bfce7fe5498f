/** Formats results for the terminal: all metrics of one workload, and the comparison table that ends a run. */

import { displayName, formatValue } from "./report.ts";
import type { Result } from "./results.ts";
import type { Comparison } from "./schedule.ts";
import { kqueuey } from "./systems/kqueuey.ts";
import type { System } from "./systems/system.ts";
import type { ComparedMetric } from "./workload.ts";

/** Lists the median of every metric of one workload, grouped by system. */
export function formatMetrics({ systems }: Comparison, results: readonly Result[]): string {
  const lines = systems.flatMap((system) => [
    `  ${displayName(system.name)} (${system.variant})`,
    ...results
      .filter((result) => belongsTo(result, system))
      .map(({ metric, median, unit }) =>
        `    ${metric.padEnd(28)}${formatValue(median).padStart(12)} ${unit}`.trimEnd(),
      ),
  ]);
  return lines.join("\n");
}

/** Returns a legend, and a table with a row for each compared metric of each workload and a column for each system. */
export function formatComparisonTable(
  comparisons: readonly Comparison[],
  results: readonly Result[],
): string {
  const systems = [...new Set(comparisons.flatMap((comparison) => comparison.systems))];
  const heading = (system: System): string => {
    const variants = systems.filter(({ name }) => name === system.name);
    const number = variants.length > 1 ? ` ${variants.indexOf(system) + 1}` : "";
    return `${displayName(system.name)}${number}`;
  };
  const rows = comparisons.flatMap(({ workload, systems: participants }) =>
    workload.metrics.map((metric) => {
      const ofRow = results.filter(
        (each) => each.title === workload.title && each.metric === metric.name,
      );
      return [
        workload.size === undefined ? workload.name : `${workload.name}, ${workload.size}`,
        metric.label,
        ...systems.map((system) =>
          participants.includes(system) ? cell(ofRow, system, metric) : "-",
        ),
      ];
    }),
  );
  return [
    ...systems.map((system) => `${heading(system)}: ${system.variant}`),
    "In parentheses is KQueuey's speed as a multiple of the peer's: above 1, KQueuey is faster. A dash means not run.",
    ...warmUpWarnings(comparisons),
    "",
    ...alignColumns(["Workload", "Metric", ...systems.map(heading)], rows),
  ].join("\n");
}

/** Warns about each system that got a shorter warm-up than it needs. */
function warmUpWarnings(comparisons: readonly Comparison[]): string[] {
  const warnings = comparisons.flatMap(({ systems, settings }) =>
    systems
      .filter(({ warmUpSeconds = 0 }) => warmUpSeconds > settings.warmUpSeconds)
      .map(
        ({ name, warmUpSeconds }) =>
          `${displayName(name)} got ${settings.warmUpSeconds} s of warm-up instead of ${warmUpSeconds} s, so these figures understate its speed.`,
      ),
  );
  return [...new Set(warnings)];
}

function cell(ofRow: readonly Result[], system: System, metric: ComparedMetric): string {
  const value = ofRow.find((result) => belongsTo(result, system))?.median;
  if (value === undefined) return "failed";
  if (metric.moreIsBetter === undefined) return formatValue(value);
  const ours = ofRow.find((result) => belongsTo(result, kqueuey))?.median ?? 0;
  if (system === kqueuey || ours === 0 || value === 0) return formatValue(value);
  const ratio = metric.moreIsBetter ? ours / value : value / ours;
  return `${formatValue(value)} (${ratio.toFixed(ratio < 10 ? 2 : 1)}×)`;
}

function belongsTo(result: Result, system: System): boolean {
  return result.system === system.name && result.variant === system.variant;
}

/** Aligns the two label columns to the left and the values to the right. */
function alignColumns(header: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const widths = header.map((title, column) =>
    Math.max(title.length, ...rows.map((row) => row[column]?.length ?? 0)),
  );
  const pad = (text: string, column: number): string =>
    column < 2 ? text.padEnd(widths[column] ?? 0) : text.padStart(widths[column] ?? 0);
  const rule = widths.map((width) => "-".repeat(width));
  return [header, rule, ...rows].map((row) => row.map(pad).join("  "));
}

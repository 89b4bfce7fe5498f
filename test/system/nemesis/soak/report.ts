/** Formats the result of a soak run, for the terminal and as a Markdown page. */
import type { RunReport } from "../run.ts";
import type { GrowthCheck } from "./growth-check.ts";
import type { Sample } from "./sample.ts";
import type { SoakOptions } from "./soak-plan.ts";
import { median } from "./trend.ts";

/** The settings, counts and samples of one soak run. */
export interface Result extends SoakOptions, RunReport {
  readonly machine: string;
  readonly commit: string;
  readonly at: string;
  /** Empty if the run was too short to evaluate growth. */
  readonly growthChecks: readonly GrowthCheck[];
}

/** Formats the result as Markdown tables, which are also readable in a terminal. */
export function describeResult(result: Result): string {
  return [
    table(
      ["Queue", "Jobs confirmed", "Deliveries", "Jobs ended", "Failed calls"],
      queueRows(result),
    ),
    "",
    table(["Measurement", "Value"], countRows(result)),
    "",
    table(
      ["Fault", "Count", "Recovery time (median)", "Recovery time (maximum)"],
      faultRows(result),
    ),
    "",
    result.growthChecks.length === 0
      ? "The run was too short to evaluate growth."
      : table(
          ["Measurement", "Median", "Growth in the second half", "Bound", "Within bound"],
          result.growthChecks.map(growthCheckRow),
        ),
  ].join("\n");
}

/** Returns the complete report as a Markdown page. `plot` is the path of the SVG relative to that page. */
export function describePage(result: Result, plot: string): string {
  const { at, commit, minutes, seed, machine } = result;
  return [
    "# Soak test report",
    `Measured on ${at} at commit ${commit}, for ${minutes} minutes with seed ${seed}, on ${machine}. The same machine generated the load.`,
    describeLoad(result),
    `**${describeVerdict(result)}**`,
    describeResult(result),
    `![Throughput, latency, memory, disk and more over time](${plot})\n`,
  ].join("\n\n");
}

function describeLoad({ clients, rate, bodyBytes, backlog }: Result): string {
  const load = `${clients} clients sent a total of ${rate} messages per second, each of ${bodyBytes} bytes`;
  return `${load}. The standing backlog was ${formatCount(backlog)} messages.`;
}

function describeVerdict(result: Result): string {
  if (result.violations.length > 0) return result.violations.join("; ");
  const grew = result.growthChecks.length === 0 ? "" : " All growth was within its bound.";
  return `No message was lost, stored twice, altered or delivered after its tombstone.${grew}`;
}

function queueRows({ queues }: Result): string[][] {
  return Object.entries(queues).map(([queue, counts]) => [
    queue,
    ...["confirmed", "deliveries", "ended", "failedCalls"].map((name) =>
      formatCount(counts[name] ?? 0),
    ),
  ]);
}

function countRows(result: Result): string[][] {
  const terms = result.samples.map(({ term }) => term).filter((term) => term > 0);
  const latencies = (read: (sample: Sample) => number | undefined): string => {
    const values = result.samples.flatMap((sample) => read(sample) ?? []);
    return values.length === 0 ? "–" : `${median(values).toFixed(1)} ms`;
  };
  return [
    ["elections", formatCount(terms.length === 0 ? 0 : Math.max(...terms) - Math.min(...terms))],
    ["send latency, median of the medians", latencies(({ p50Ms }) => p50Ms)],
    ["send latency, median of the 99th percentiles", latencies(({ p99Ms }) => p99Ms)],
  ];
}

function faultRows({ faults }: Result): string[][] {
  const kinds = [...new Set(faults.map(({ kind }) => kind))];
  return kinds.map((kind) => {
    const healed = faults
      .filter((fault) => fault.kind === kind)
      .map(({ atS, healedAtS }) => healedAtS - atS);
    const longest = Math.max(...healed);
    return [
      kind,
      formatCount(healed.length),
      `${median(healed).toFixed(1)} s`,
      `${longest.toFixed(1)} s`,
    ];
  });
}

function growthCheckRow({ what, unit, trend, bound, holds }: GrowthCheck): string[] {
  const limit = trend.level * bound.ofLevel + bound.plus;
  return [
    what,
    inUnit(trend.level, unit),
    inUnit(trend.growth, unit),
    inUnit(limit, unit),
    holds ? "yes" : "**no**",
  ];
}

function inUnit(value: number, unit: GrowthCheck["unit"]): string {
  return `${value.toFixed(1)} ${unit}`.trim();
}

function formatCount(value: number): string {
  return value.toLocaleString("en-US");
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)].join("\n");
}

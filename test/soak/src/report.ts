/** Formats the result of a soak run, for the terminal and as a Markdown page. */
import type { FaultKind, FaultRecord } from "./fault-schedule.ts";
import type { GrowthCheck } from "./growth-check.ts";
import type { Counts } from "./ledger.ts";
import type { Sample } from "./sample.ts";
import { median } from "./trend.ts";

/** The settings, counts and samples of one soak run. */
export interface Result {
  readonly seed: number;
  readonly minutes: number;
  readonly machine: string;
  readonly commit: string;
  readonly at: string;
  readonly clients: number;
  readonly rate: number;
  readonly backlog: number;
  readonly bodyBytes: number;
  /** The totals of each queue that has a ledger, by its name. */
  readonly queues: Readonly<Record<string, Counts>>;
  /** The number of messages whose send failed or had an unknown outcome, plus other calls that failed after retries. */
  readonly failures: number;
  /** The number of messages that were still in those queues at the end. */
  readonly left: number;
  readonly elections: number;
  readonly faults: readonly FaultRecord[];
  readonly samples: readonly Sample[];
  /** Empty if the run was too short to evaluate growth. */
  readonly growthChecks: readonly GrowthCheck[];
}

/** The counts that must be 0, with their labels. */
const VIOLATIONS: readonly (readonly [keyof Counts, string])[] = [
  ["lost", "confirmed but lost"],
  ["resurrected", "delivered after the tombstone"],
  ["phantoms", "delivered but never sent"],
  ["duplicated", "stored twice"],
  ["altered", "delivered with other contents"],
];

/** Describes each failed check. The list is empty if the run passed. */
export function listProblems(result: Result): readonly string[] {
  const counts: readonly (readonly [number, string])[] = [
    ...Object.entries(result.queues).flatMap(([queue, totals]) =>
      VIOLATIONS.map(
        ([name, label]) => [totals[name], `messages of ${queue} were ${label}`] as const,
      ),
    ),
    [result.left, "messages could not be drained"],
  ];
  return [
    ...counts.flatMap(([count, what]) => (count === 0 ? [] : [`${count} ${what}`])),
    ...result.growthChecks
      .filter(({ holds }) => !holds)
      .map(
        ({ what, unit, trend }) =>
          `${what} grew by ${inUnit(trend.growth, unit)} in the second half`,
      ),
  ];
}

/** Formats the result as Markdown tables, which are also readable in a terminal. */
export function describeResult(result: Result): string {
  return [
    table(["Queue", "Sends confirmed", "Deliveries", "Messages tombstoned"], queueRows(result)),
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
  const problems = listProblems(result);
  if (problems.length > 0) return problems.join("; ");
  const grew = result.growthChecks.length === 0 ? "" : " All growth was within its bound.";
  return `No message was lost, stored twice, altered or delivered after its tombstone.${grew}`;
}

function queueRows({ queues }: Result): string[][] {
  return Object.entries(queues).map(([queue, { acknowledged, deliveries, tombstoned }]) => [
    queue,
    ...[acknowledged, deliveries, tombstoned].map(formatCount),
  ]);
}

function countRows(result: Result): string[][] {
  const total = (name: keyof Counts): string =>
    formatCount(Object.values(result.queues).reduce((sum, counts) => sum + counts[name], 0));
  const latencies = (read: (sample: Sample) => number | undefined): string => {
    const values = result.samples.flatMap((sample) => read(sample) ?? []);
    return values.length === 0 ? "–" : `${median(values).toFixed(1)} ms`;
  };
  return [
    ["failed sends and calls", formatCount(result.failures)],
    ...VIOLATIONS.map(([name, label]) => [label, total(name)]),
    ["elections", formatCount(result.elections)],
    ["send latency, median of the medians", latencies(({ p50Ms }) => p50Ms)],
    ["send latency, median of the 99th percentiles", latencies(({ p99Ms }) => p99Ms)],
  ];
}

function faultRows({ faults }: Result): string[][] {
  const kinds = [...new Set(faults.map(({ kind }) => kind))];
  return kinds.map((kind: FaultKind) => {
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

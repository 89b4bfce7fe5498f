/** Formats the results of the scaling benchmark as Markdown: the measurements, and the ratios beside their targets. */
import { formatValue } from "../report.ts";
import type { ScaleResult } from "./measure.ts";

/** A measured value. It is undefined if its measurement was skipped. */
type Metric = (result: ScaleResult) => number | undefined;

/** A ratio of one metric between two configurations, which are given as indexes into `CONFIGURATIONS`. */
interface Ratio {
  readonly label: string;
  readonly phase: "quota" | "fixed" | "growing" | "disk";
  readonly metric: Metric;
  readonly of: readonly [numerator: number, denominator: number];
  readonly target: readonly ["at least" | "at most", number];
}

const MIB = 2 ** 20;
const [ONE_ON_3, ONE_ON_9, GROUPS_ON_3, GROUPS_ON_9] = [0, 1, 2, 3];

const ROWS: Readonly<Record<string, Metric>> = {
  "Under the quota: messages/s": ({ quota }) => quota?.perSecond,
  "Under the quota: share of throttled periods": ({ quota }) => quota?.throttledShare,
  "Under the quota: utilization of the load process": ({ quota }) => quota?.loadUtilization,
  "Fixed load: messages/s": ({ fixed }) => fixed.perSecond,
  "Fixed load: busiest thread, µs per message": ({ fixed }) => fixed.busiestThreadMicros,
  "Fixed load: all nodes, µs per message": ({ fixed }) => fixed.totalMicros,
  "Growing load: messages/s": ({ growing }) => growing.perSecond,
  "Growing load: busiest thread, µs per message": ({ growing }) => growing.busiestThreadMicros,
  "Growing load: all nodes, µs per message": ({ growing }) => growing.totalMicros,
  "Disk per node: empty, MiB": ({ disk }) => disk.emptyBytes / MIB,
  "Disk per node: added by the backlog, MiB": ({ disk }) => disk.growthBytes / MIB,
};

const RATIOS: readonly Ratio[] = [
  {
    label: "Throughput under the quota",
    phase: "quota",
    metric: ({ quota }) => quota?.perSecond,
    of: [GROUPS_ON_9, GROUPS_ON_3],
    target: ["at least", 2.2],
  },
  {
    label: "Throughput under the quota (control)",
    phase: "quota",
    metric: ({ quota }) => quota?.perSecond,
    of: [ONE_ON_9, ONE_ON_3],
    target: ["at most", 1],
  },
  ...(["fixed", "growing"] as const).map(
    (phase): Ratio => ({
      label: `Busiest thread per message, ${phase} load`,
      phase,
      metric: (result) => result[phase].busiestThreadMicros,
      of: [GROUPS_ON_9, ONE_ON_3],
      target: ["at most", 0.4],
    }),
  ),
  {
    label: "Disk per node for the backlog",
    phase: "disk",
    metric: ({ disk }) => disk.growthBytes,
    of: [GROUPS_ON_9, GROUPS_ON_3],
    target: ["at most", 0.45],
  },
];

/** Returns the report. `results` must be in the order of `CONFIGURATIONS`. */
export function formatReport(results: readonly ScaleResult[]): string {
  const measurements = Object.entries(ROWS).map(([label, metric]) => [
    label,
    ...results.map(metric).map((value) => (value === undefined ? "skipped" : formatValue(value))),
  ]);
  const ratios = RATIOS.map((ratio) => ratioRow(ratio, results));
  return [
    table(["Measurement", ...results.map(({ name }) => name)], measurements),
    table(["Ratio", "Configurations", "Value", "Target", "Result"], ratios),
    results.flatMap(notesOf).join("\n"),
  ].join("\n\n");
}

function ratioRow(ratio: Ratio, results: readonly ScaleResult[]): readonly string[] {
  const { label, phase, metric, target } = ratio;
  const compared = ratio.of.flatMap((index) => results[index] ?? []);
  const names = compared.map(({ name }) => name).join(" / ");
  const [numerator, denominator] = compared.map(metric);
  if (numerator === undefined || denominator === undefined)
    return [label, names, "", target.join(" "), "skipped"];
  const value = numerator / denominator;
  const isMet = target[0] === "at least" ? value >= target[1] : value <= target[1];
  const isValid = phase === "disk" || compared.every((one) => one[phase]?.problems.length === 0);
  const verdict = isMet ? "met" : "missed";
  return [label, names, value.toFixed(3), target.join(" "), isValid ? verdict : "invalid"];
}

function notesOf({ name, quota, fixed, growing, skipReason }: ScaleResult): readonly string[] {
  const phases = { "under the quota": quota, "at fixed load": fixed, "at growing load": growing };
  const notes = Object.entries(phases).flatMap(([phase, result]) =>
    (result?.problems ?? []).map((problem) => `- Invalid ${phase} (${name}): ${problem}.`),
  );
  if (skipReason === undefined) return notes;
  return [...notes, `- Skipped the quota (${name}), because no cgroup is usable: ${skipReason}.`];
}

/** Formats a Markdown table with aligned columns. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const all = [header, ...rows];
  const widths = header.map((_, column) => Math.max(...all.map((row) => row[column]?.length ?? 0)));
  const line = (row: readonly string[]): string =>
    `| ${row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(" | ")} |`;
  return [header, widths.map((width) => "-".repeat(width)), ...rows].map(line).join("\n");
}

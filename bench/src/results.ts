/** The format of the benchmark's results (`--json`), and the aggregation of trials into medians. */
import type { Measurements, Tuning } from "./load-protocol.ts";
import type { Machine } from "./machine.ts";
import type { System } from "./systems/system.ts";
import type { Workload } from "./workload.ts";

/** One metric of one workload on one system: the value from every trial and their median. */
export interface Result {
  /** The short alias, such as W1. */
  readonly workload: string;
  readonly name: string;
  readonly title: string;
  readonly bodyBytes: number;
  readonly system: string;
  readonly variant: string;
  readonly warmUpSeconds: number;
  readonly tuning: Tuning;
  readonly metric: string;
  readonly unit: string;
  readonly median: number;
  readonly runs: readonly number[];
}

/** The complete output of a benchmark run. */
export interface Results {
  readonly machine: Machine;
  readonly commit: string;
  readonly configuration: Readonly<Record<string, unknown>>;
  readonly results: readonly Result[];
  readonly skipped: readonly { readonly system: string; readonly why: string }[];
}

/** The trials of one workload on one system, and the conditions that they share. */
export interface Series {
  readonly trials: readonly Measurements[];
  readonly tuning: Tuning;
  readonly warmUpSeconds: number;
}

/** Aggregates the trials of one workload on one system into one result per metric. */
export function summarize(
  workload: Workload,
  system: System,
  { trials, tuning, warmUpSeconds }: Series,
): Result[] {
  const metrics = new Set(trials.flatMap((measurements) => Object.keys(measurements)));
  return [...metrics].map((metric) => {
    const runs = trials.flatMap((measurements) => measurements[metric] ?? []);
    return {
      workload: workload.alias,
      name: workload.name,
      title: workload.title,
      bodyBytes: workload.bodyBytes,
      system: system.name,
      variant: system.variant,
      warmUpSeconds,
      tuning,
      metric,
      unit: unitOf(metric),
      median: median(runs),
      runs,
    };
  });
}

/** Returns the median, or 0 for an empty list. For an even count it is the mean of the two middle values. */
export function median(values: readonly number[]): number {
  return quantile(values, 0.5);
}

/** Returns a quantile by linear interpolation between the two nearest values, or 0 for an empty list. */
export function quantile(values: readonly number[], fraction: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  const position = (sorted.length - 1) * fraction;
  const [below = 0, above = 0] = [sorted[Math.floor(position)], sorted[Math.ceil(position)]];
  return below === above ? below : below + (above - below) * (position % 1);
}

function unitOf(metric: string): string {
  if (/CallsPerSecond$/.test(metric)) return "calls/s";
  if (/CpuMicros$/.test(metric)) return "µs per call";
  if (metric === "yardstick") return "µs";
  if (/PerSecond|^perSecond/.test(metric)) return "messages/s";
  if (/CpuPerMillion/.test(metric)) return "CPU s per million";
  if (/Percent$/.test(metric)) return "%";
  if (/MiB/.test(metric)) return "MiB";
  if (/Ms$|Stall|Work$|loopDelay/.test(metric)) return "ms";
  return "";
}

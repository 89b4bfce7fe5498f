/** The format in which the runner saves its results, and the statistics of samples. */
import type { Measurements } from "./load-protocol.ts";
import type { Machine } from "./machine.ts";

/** One measurement of one case on one system. Ratios compare the samples that have the same run and round. */
export interface Sample {
  readonly system: { readonly name: string; readonly title: string; readonly variant: string };
  /** It is empty if the workload has no cases. */
  readonly caseTitle: string;
  /** The load of the case, if the workload has several. A case is compared only with cases that have the same load. */
  readonly loadTitle?: string | undefined;
  readonly run: number;
  readonly round: number;
  readonly values: Measurements;
}

/** Everything that was measured for one workload. A file of results holds an array of these. */
export interface Result {
  readonly workload: string;
  readonly machine: Machine;
  /** The command that repeats the measurement, without a baseline. */
  readonly command: string;
  /** The name and version of each peer, by its name in `--peers`. */
  readonly versions: Readonly<Record<string, string>>;
  readonly samples: Sample[];
  /** Failures and warnings, which the report prints below the table. */
  readonly notes: string[];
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

/** The description of a workload, which is one row of the table in `workloads/table.ts`. */
import type { Run, Timing } from "./run.ts";

/** A workload produces one table of the report. */
export interface Workload {
  readonly name: string;
  readonly title: string;
  /** The names of the systems that are compared with KQueuey. */
  readonly peers: readonly string[];
  /** The cases that `--cases` can select. */
  readonly cases?: readonly { readonly name: string }[];
  /** The label of each reported metric. Ratios use the first metric. */
  readonly metrics: Readonly<Record<string, string>>;
  /**
   * The heading of a column that divides each case by the first one, or by the first one with the same `loadTitle`. A
   * table with this column has one row per case, and shows the other systems in further columns. With `false`, the
   * table has one column per system, which shows the first metric, followed by the ratios.
   */
  readonly caseRatio?: string | false;
  /** The chart of the README, if this workload provides it. */
  readonly chart?: ChartOptions;
  readonly timing: Timing;
  readonly measure: (run: Run) => Promise<void>;
}

/** One case in a chart. Its title has the form "load: unit". */
export interface Panel {
  readonly caseTitle: string;
  readonly better: "higher" | "lower";
}

/** What a chart shows. */
export interface ChartOptions {
  readonly title: string;
  readonly metric: string;
  /** The names of the systems, in the order of their bars. */
  readonly systems: readonly string[];
  readonly panels: readonly Panel[];
}

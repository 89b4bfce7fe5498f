/** The description of a workload, from which the benchmark plans its trials. */
import type { Measurements, Tuning } from "./load-protocol.ts";
import type { System } from "./systems/system.ts";

/** The settings of a trial. */
export interface Settings {
  /** Whether the trial is part of a quick run. */
  readonly quick: boolean;
  readonly seconds: number;
  readonly warmUpSeconds: number;
  /** The backlog sizes, in messages, that W5 measures. */
  readonly growth: readonly number[];
}

/** A metric on which systems are compared. */
export interface ComparedMetric {
  readonly name: string;
  /** Says what the value is, including its unit. */
  readonly label: string;
  /** It is absent for a metric that only explains the others, and for which the table shows no ratio. */
  readonly moreIsBetter?: boolean;
}

/** The messages per second at which latency is measured. The higher rate can saturate a machine with two cores. */
export const PACED_RATES: readonly number[] = [500, 100];

/** How busy all cores were. Near 100 %, a latency mostly measures the wait for a core. */
export const MACHINE_CPU: ComparedMetric = {
  name: "machineCpuPercent",
  label: "machine's CPU use, %",
};

/** A workload at one size, which is run on each participating system. */
export interface Workload {
  readonly name: string;
  /** The short name, such as W1. */
  readonly alias: string;
  readonly title: string;
  /** Distinguishes the workloads that share a name. */
  readonly size?: string;
  readonly bodyBytes: number;
  /** The rows of the comparison table. A sweep maximises the first metric. */
  readonly metrics: readonly [ComparedMetric, ...ComparedMetric[]];
  /** Whether each system's tunings are tried first, to select the best one. */
  readonly swept?: boolean;
  /** Whether the workload is part of a quick run. */
  readonly quick?: boolean;
  /** A warm-up that is part of the workload's definition, and that `--warm-up` does not change. */
  readonly fixedWarmUpSeconds?: number;
  appliesTo(system: System): boolean;
  run(system: System, tuning: Tuning, settings: Settings): Promise<Measurements>;
  /** Estimates the duration of one trial's load, including the warm-up. */
  loadSeconds(settings: Settings): number;
}

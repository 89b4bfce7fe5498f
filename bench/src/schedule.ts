/** Decides which systems run each workload and with which warm-up, and estimates how long that takes. */
import { DEFAULT_WARM_UP_SECONDS, type Options, QUICK_WARM_UP_LIMIT_SECONDS } from "./options.ts";
import { kqueuey } from "./systems/kqueuey.ts";
import type { System } from "./systems/system.ts";
import type { Settings, Workload } from "./workload.ts";

/** The measured seconds of a trial in a tuning sweep. */
const SWEEP_SECONDS = 4;
/** A time-limited run includes further peers only while its estimate stays within this. */
const TIME_LIMIT_SECONDS = 320;
/** The time to start the load process, stop the servers and wait for an idle disk. */
const TRIAL_OVERHEAD_SECONDS = 4;

/** One workload, the systems that are compared on it, and the settings that all of them get. */
export interface Comparison {
  readonly workload: Workload;
  readonly systems: readonly System[];
  readonly runs: number;
  readonly settings: Settings;
  /**
   * The settings of the tuning sweep, if there is one. It needs the full warm-up: large batches call each function less
   * often, so they are optimised later and would otherwise appear slower than they are.
   */
  readonly sweep: Settings | undefined;
}

/** Returns the systems that can take part in the run. A quick run has one variant of each: the first that syncs. */
export function candidateSystems({ systems, workloads, quick }: Options): System[] {
  const isMainVariant = (system: System): boolean => {
    const variants = systems.filter(({ name }) => name === system.name);
    return system === (variants.find(({ fsync }) => fsync) ?? variants[0]);
  };
  return systems
    .filter((system) => workloads.some((workload) => workload.appliesTo(system)))
    .filter((system) => !quick || isMainVariant(system));
}

/** Returns one comparison per workload. If time is limited, peers are added in their order while they fit. */
export function schedule(options: Options, available: readonly System[]): Comparison[] {
  let comparisons = options.workloads.map((workload) => compare(workload, [], options));
  for (const system of available) {
    for (const [index, { workload, systems }] of [...comparisons].entries()) {
      if (!workload.appliesTo(system)) continue;
      const extended = comparisons.with(index, compare(workload, [...systems, system], options));
      const fits = !options.timeLimited || estimateSeconds(extended) <= TIME_LIMIT_SECONDS;
      if (fits || system === kqueuey) comparisons = extended;
    }
  }
  return comparisons;
}

/** Counts the trials, including those of tuning sweeps. */
export function countTrials(comparisons: readonly Comparison[]): number {
  return comparisons.flatMap(trialDurations).length;
}

/** Estimates the duration of all trials on two cores. */
export function estimateSeconds(comparisons: readonly Comparison[]): number {
  return comparisons.flatMap(trialDurations).reduce((sum, seconds) => sum + seconds, 0);
}

function compare(workload: Workload, systems: readonly System[], options: Options): Comparison {
  // Every system gets the longest warm-up that any system in the comparison needs.
  const needed = Math.max(...systems.map((each) => each.warmUpSeconds ?? DEFAULT_WARM_UP_SECONDS));
  const allowed = options.quick ? Math.min(needed, QUICK_WARM_UP_LIMIT_SECONDS) : needed;
  const warmUpSeconds = workload.fixedWarmUpSeconds ?? options.warmUpSeconds ?? allowed;
  const { quick, seconds, growth } = options;
  const settings = { quick, seconds, warmUpSeconds, growth };
  const sweep =
    workload.swept && options.sweeps ? { ...settings, seconds: SWEEP_SECONDS } : undefined;
  return { workload, systems, runs: options.runs, settings, sweep };
}

function trialDurations({ workload, systems, runs, settings, sweep }: Comparison): number[] {
  return systems.flatMap((system) => {
    const sweepTrials = sweep === undefined ? [] : system.tunings.map(() => sweep);
    return [...sweepTrials, ...Array.from({ length: runs }, () => settings)].map(
      (each) => system.startSeconds + workload.loadSeconds(each) + TRIAL_OVERHEAD_SECONDS,
    );
  });
}

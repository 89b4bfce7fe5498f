/** The statistics of a campaign, and their formatting as a progress line and a final summary. */

/** The running totals of a campaign. */
export interface Tally {
  /** Plans that were run. */
  readonly plans: number;
  /** The number of runs, which exceeds `plans` when each plan runs twice. */
  readonly runs: number;
  readonly failures: number;
  readonly acknowledged: number;
  readonly tombstones: number;
  readonly faults: number;
  readonly virtualMs: number;
  /** The number of simulated events, counting only the first run of each plan. */
  readonly steps: number;
  /** The number of plans in which each feature took effect. */
  readonly features: Readonly<Record<string, number>>;
  /** The number of plans in which each rare situation occurred. */
  readonly situations: Readonly<Record<string, number>>;
}

/** The totals before the first run. */
export const NO_TALLY: Tally = {
  plans: 0,
  runs: 0,
  failures: 0,
  acknowledged: 0,
  tombstones: 0,
  faults: 0,
  virtualMs: 0,
  steps: 0,
  features: {},
  situations: {},
};

const HOUR_MS = 3_600_000;

/** Formats the progress line. `leftMs` is the estimated remaining time, if known. */
export function describeProgress(
  tally: Tally,
  elapsedMs: number,
  leftMs: number | undefined,
): string {
  const seconds = Math.max(0.001, elapsedMs / 1_000);
  const parts = [
    `${span(elapsedMs)}: ${count(tally.plans)} runs (${(tally.plans / seconds).toFixed(1)}/s)`,
    `${count(tally.steps / seconds)} events/s`,
    `${(tally.virtualMs / HOUR_MS).toFixed(2)} virtual hours`,
    `${tally.failures} failures`,
  ];
  if (leftMs !== undefined) parts.push(`${span(leftMs)} left`);
  return parts.join(", ");
}

/** Formats the final summary. CPU time measures the cost of a run regardless of other load on the machine. */
export function describeTally(tally: Tally, elapsedMs: number, processorMs: number): string[] {
  const virtualHours = tally.virtualMs / HOUR_MS;
  const steps = (tally.steps * tally.runs) / Math.max(1, tally.plans);
  return [
    `${count(tally.plans)} plans in ${span(elapsedMs)}, ${virtualHours.toFixed(2)} virtual hours, ` +
      `${count(tally.faults)} faults, ${count(tally.acknowledged)} acknowledged sends, ` +
      `${count(tally.tombstones)} tombstones`,
    `${count(tally.steps)} simulated events, ${count((tally.steps * 1_000) / elapsedMs)} per ` +
      `second, ${count((steps * 1_000) / processorMs)} per second of CPU time`,
    `${count(processorMs / Math.max(1, tally.runs))} ms of CPU time per run`,
  ];
}

/** Formats an integer with thousands separators. */
function count(value: number): string {
  return Math.round(value).toLocaleString("en-US");
}

function span(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3_600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  return `${Math.floor(seconds / 3_600)} h ${Math.floor((seconds % 3_600) / 60)} min`;
}

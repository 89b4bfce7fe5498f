/**
 * Runs all trials of one workload. Each round runs every system once, so that changes in the machine's speed affect all
 * of them alike.
 */
import type { Measurements, Tuning } from "./load-protocol.ts";
import type { Progress } from "./progress.ts";
import { displayName, formatValue } from "./report.ts";
import { type Result, summarize } from "./results.ts";
import type { Comparison } from "./schedule.ts";
import type { System } from "./systems/system.ts";
import type { Settings, Workload } from "./workload.ts";

interface Participant {
  readonly system: System;
  readonly tuning: Tuning;
}

/** Runs a comparison and returns its results. A trial that fails is reported and left out. */
export async function runComparison(comparison: Comparison, progress: Progress): Promise<Result[]> {
  const { workload, systems, runs, settings } = comparison;
  const { warmUpSeconds } = settings;
  console.log(
    `\n${workload.name} (${workload.alias}): ${workload.title}; warm-up ${warmUpSeconds} s`,
  );
  const series: (Participant & { readonly trials: Measurements[] })[] = [];
  for (const system of systems) {
    series.push({ system, tuning: await chooseTuning(comparison, system, progress), trials: [] });
  }
  for (let run = 1; run <= runs; run++) {
    for (const participant of series) {
      progress.next(`${label(participant.system)}${runs > 1 ? `, run ${run} of ${runs}` : ""}`);
      const measurements = await attempt(workload, participant, settings);
      if (measurements !== undefined) participant.trials.push(measurements);
    }
  }
  return series.flatMap((each) => summarize(workload, each.system, { ...each, warmUpSeconds }));
}

/** Returns the system's best tuning in a short trial of each, or its first tuning if there is no sweep. */
async function chooseTuning(
  { workload, sweep }: Comparison,
  system: System,
  progress: Progress,
): Promise<Tuning> {
  const [first] = system.tunings;
  if (first === undefined) throw new Error(`${system.name} defines no tunings`);
  if (sweep === undefined) return first;
  let best = { tuning: first, value: 0 };
  for (const tuning of system.tunings) {
    progress.next(`${label(system)}, trying ${describeTuning(tuning)}`);
    const measurements = await attempt(workload, { system, tuning }, sweep);
    const value = measurements?.[workload.metrics[0].name] ?? 0;
    if (value > best.value) best = { tuning, value };
  }
  console.log(`  The best tuning of ${label(system)} is ${describeTuning(best.tuning)}`);
  return best.tuning;
}

/** Runs one trial and prints its outcome. Returns undefined if it fails. */
async function attempt(
  workload: Workload,
  { system, tuning }: Participant,
  settings: Settings,
): Promise<Measurements | undefined> {
  try {
    const measurements = await workload.run(system, tuning, settings);
    const values = workload.metrics.map(
      (metric) => `${metric.label}: ${formatValue(measurements[metric.name] ?? 0)}`,
    );
    console.log(`      ${values.join("; ")}`);
    return measurements;
  } catch (error) {
    console.log(`      failed: ${String(error)}`);
    return undefined;
  }
}

function label({ name, variant }: System): string {
  return `${displayName(name)} (${variant})`;
}

function describeTuning(tuning: Tuning): string {
  return Object.entries(tuning)
    .map(([name, value]) => `${name} ${value}`)
    .join(", ");
}

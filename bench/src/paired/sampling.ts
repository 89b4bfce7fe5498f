/**
 * Warms up subjects in turns, and then measures them in alternating samples. A shared host's speed changes within
 * seconds, so only neighbouring samples are comparable. The turns are short because an idle process may discard its
 * compiled code, which would count against the subject that was warmed up first.
 */
import type { Measurements } from "../load-protocol.ts";
import type { Load } from "./loads.ts";
import type { Subject } from "./subject.ts";

const WARM_UP_TURN_SECONDS = 2;

/** How long each subject is warmed up and measured. */
export interface SamplingOptions {
  readonly warmUpSeconds: number;
  readonly pairs: number;
  readonly sampleMs: number;
}

/** The samples of one subject. Samples with the same index in two series form a pair. */
export interface SampleSeries {
  readonly subject: Subject;
  readonly warmUp: Measurements[];
  readonly samples: Measurements[];
}

/** Returns one series per subject. The order of the subjects is reversed in every other round, to cancel a trend. */
export async function sampleInTurns(
  subjects: readonly Subject[],
  load: Load,
  options: SamplingOptions,
): Promise<SampleSeries[]> {
  const all = subjects.map((subject): SampleSeries => ({ subject, warmUp: [], samples: [] }));
  for (let left = options.warmUpSeconds; left > 0; left -= WARM_UP_TURN_SECONDS) {
    const ms = Math.min(left, WARM_UP_TURN_SECONDS) * 1_000;
    for (const { subject, warmUp } of all) warmUp.push(await subject.run(load, ms));
  }
  for (let pair = 0; pair < options.pairs; pair++) {
    for (const { subject, samples } of pair % 2 === 0 ? all : all.toReversed()) {
      samples.push(await subject.sample(load, options.sampleMs));
    }
  }
  return all;
}

/** Returns one metric of each sample, or 0 where a sample does not have it. */
export function valuesOf(samples: readonly Measurements[], metric: string): number[] {
  return samples.map((sample) => sample[metric] ?? 0);
}

/** Divides each value by the reference value of the same pair. */
export function ratiosOf(values: readonly number[], reference: readonly number[]): number[] {
  return values.map((value, pair) => value / (reference[pair] ?? Number.NaN));
}

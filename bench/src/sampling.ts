/**
 * Warms up subjects in turns, and then measures them in alternating samples. A shared host's speed changes within
 * seconds, so only neighbouring samples are comparable. The turns are short because an idle process may discard its
 * compiled code, which would count against the subject that was warmed up first.
 */
import type { Load, Measurements } from "./load-protocol.ts";
import type { Run } from "./run.ts";
import type { Subject } from "./subject.ts";
import type { System } from "./systems/system.ts";

const WARM_UP_TURN_SECONDS = 2;

/** One case on one system. */
export interface Series {
  readonly system: System;
  readonly caseTitle: string;
  /** See `Sample.loadTitle`. */
  readonly loadTitle?: string;
  readonly sample: (ms: number) => Promise<Measurements>;
}

/** Returns the series that applies a load to a subject. */
export function seriesOf(subject: Subject, load: Load, caseTitle = ""): Series {
  return { system: subject.system, caseTitle, sample: (ms) => subject.sample(load, ms) };
}

/** Gives each series `seconds` of load, and returns those that did not fail. */
export async function warmUp(
  run: Run,
  all: readonly Series[],
  seconds: number = run.settings.warmUpSeconds,
): Promise<readonly Series[]> {
  let healthy = all;
  for (let left = seconds; left > 0; left -= WARM_UP_TURN_SECONDS) {
    const ms = Math.min(left, WARM_UP_TURN_SECONDS) * 1_000;
    healthy = await runRound(run, healthy, ({ sample }) => sample(ms));
  }
  return healthy;
}

/** Records the samples of all series. The order is reversed after every round, to cancel a trend. */
export async function sampleInTurns(run: Run, all: readonly Series[]): Promise<void> {
  let healthy = all;
  for (let round = 0; round < run.settings.samples; round++) {
    const succeeded = await runRound(
      run,
      healthy,
      async ({ system, caseTitle, loadTitle, sample }) =>
        run.record(
          system,
          { caseTitle, loadTitle },
          round,
          await sample(run.settings.seconds * 1_000),
        ),
    );
    healthy = succeeded.toReversed();
  }
}

async function runRound(
  run: Run,
  all: readonly Series[],
  turn: (series: Series) => Promise<unknown>,
): Promise<Series[]> {
  const succeeded: Series[] = [];
  for (const series of all) {
    const what = [series.system.title, series.caseTitle].filter(Boolean).join(", ");
    if (await run.attempt(what, () => turn(series))) succeeded.push(series);
  }
  return succeeded;
}

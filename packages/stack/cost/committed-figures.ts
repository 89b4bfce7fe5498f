/**
 * The committed figures, against which the gate checks the cost of the product.
 *
 * A value is the count of one seed, which is exactly repeatable. However, a harmless change can shift the timing of a
 * run as another seed would. Each figure therefore has a tolerance that is just above its spread over several seeds.
 */
import { mapValues, type Run } from "./measurement.ts";
import { TOLERANCE_MIN } from "./programs/figures.ts";

/** A committed value and the amount by which it may move in either direction. Both have the same unit. */
export interface Figure {
  readonly value: number;
  readonly tolerance: number;
}

/** The figures of each case, by the names of the case and of the figure. */
export type CommittedFigures = Readonly<Record<string, Readonly<Record<string, Figure>>>>;

/** A figure that has left its tolerance. */
export interface Deviation {
  readonly caseName: string;
  readonly figure: string;
  readonly committed: Figure;
  readonly measured: number;
}

const SPREAD_MARGIN = 1.2;
/** The tolerance of a figure that hardly depends on the seed, as a fraction of its value. */
const TOLERANCE_SHARE_MIN = 0.005;
/** A figure that is not in the file must be zero. */
const ABSENT: Figure = { value: 0, tolerance: 0 };

/** Returns the figures of the measured cases that have moved by more than their tolerance, appeared or disappeared. */
export function findDeviations(committed: CommittedFigures, run: Run): Deviation[] {
  return Object.entries(run).flatMap(([caseName, { figures }]) =>
    Object.keys({ ...committed[caseName], ...figures })
      .map((figure) => ({
        caseName,
        figure,
        committed: committed[caseName]?.[figure] ?? ABSENT,
        measured: rounded(figures[figure] ?? 0),
      }))
      .filter(
        ({ committed: { value, tolerance }, measured }) => Math.abs(measured - value) > tolerance,
      ),
  );
}

/**
 * Returns the figures with the values of `run`. The spread between `run` and the runs of other seeds becomes the new
 * tolerance. Without other runs, each figure keeps its tolerance.
 */
export function updateFigures(
  committed: CommittedFigures,
  run: Run,
  otherSeeds: readonly Run[],
): CommittedFigures {
  const updated = mapValues(run, ({ figures }, caseName) =>
    mapValues(figures, (value, figure): Figure => {
      const others = otherSeeds.map((other) => other[caseName]?.figures[figure] ?? 0);
      const kept = others.length === 0 ? committed[caseName]?.[figure]?.tolerance : undefined;
      return { value: rounded(value), tolerance: kept ?? toleranceOf(figure, [value, ...others]) };
    }),
  );
  return { ...committed, ...updated };
}

/** Returns the text of the file, which has one line for each figure so that its diff is easy to read. */
export function formatFigures(figures: CommittedFigures): string {
  const text = JSON.stringify(figures, undefined, 2);
  return `${text.replaceAll(/\{\s+("value": \S+)\s+("tolerance": \S+)\s+\}/g, "{ $1 $2 }")}\n`;
}

function toleranceOf(figure: string, samples: readonly number[]): number {
  const highest = Math.max(...samples);
  const spread = highest - Math.min(...samples);
  const minimum = Math.max(highest * TOLERANCE_SHARE_MIN, TOLERANCE_MIN[figure] ?? 0);
  return Number(Math.max(spread * SPREAD_MARGIN, minimum).toPrecision(2));
}

function rounded(value: number): number {
  return Number(value.toPrecision(5));
}

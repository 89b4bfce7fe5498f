/**
 * A bounded set of message ids, which are kept as ranges of evenly spaced sequence numbers. The copies that one queue
 * gets from a topic are as far apart as the topic has matching subscriptions.
 */

/** It exceeds the largest fan-out, and has two digits in base 36. */
const STEP_MAX = 1_295;

/** The messages that were sent to the queue `origin` with the sequence numbers `first` to `last`. */
export interface IdRange {
  readonly origin: number;
  readonly first: number;
  last: number;
  /** The distance between the numbers. The default is 1. */
  step?: number;
}

/** Returns the sequence number that an id has in the queue `origin`, in the neighbourhood of `near`. */
export type SequenceNear = (origin: number, near: number) => number | undefined;

/** Whether one of the ranges has the id for which `sequenceNear` was made. */
export function includesId(ranges: readonly IdRange[], sequenceNear: SequenceNear): boolean {
  return ranges.some(({ origin, first, last, step = 1 }) => {
    const sequence = sequenceNear(origin, first) ?? sequenceNear(origin, last);
    return (
      sequence !== undefined &&
      first <= sequence &&
      sequence <= last &&
      (sequence - first) % step === 0
    );
  });
}

/** Adds an id. Returns false if the oldest range had to be dropped to keep at most `rangesMax`. */
export function addId(
  ranges: IdRange[],
  origin: number,
  sequence: number,
  rangesMax: number,
): boolean {
  const newest = ranges.at(-1);
  if (newest?.origin === origin && extend(newest, sequence)) return true;
  ranges.push({ origin, first: sequence, last: sequence, step: 1 });
  if (ranges.length <= rangesMax) return true;
  ranges.shift();
  return false;
}

/** Appends a number if it continues the range. The second number of a range determines its step. */
function extend(range: IdRange, sequence: number): boolean {
  const step = sequence - range.last;
  if (range.first === range.last && step > 0 && step <= STEP_MAX) range.step = step;
  if (step !== (range.step ?? 1)) return false;
  range.last = sequence;
  return true;
}

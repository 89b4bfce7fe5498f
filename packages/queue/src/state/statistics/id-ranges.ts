/**
 * A bounded set of message ids, which are kept as runs of evenly spaced sequence numbers. The copies that one queue
 * gets from a topic are as far apart as the topic has matching subscriptions.
 */

/** It exceeds the largest fan-out, and has two digits in base 36. */
const STEP_MAX = 1_295;

/** The messages that were sent to the queue `origin` with the sequence numbers `first` to `last`. */
export interface IdRun {
  readonly origin: number;
  readonly first: number;
  last: number;
  /** The distance between the numbers. The default is 1. */
  step?: number;
}

/** Returns the sequence number that an id has in the queue `origin`, in the neighbourhood of `near`. */
export type SequenceNear = (origin: number, near: number) => number | undefined;

/** Whether one of the runs has the id for which `sequenceNear` was made. */
export function includesId(runs: readonly IdRun[], sequenceNear: SequenceNear): boolean {
  return runs.some(({ origin, first, last, step = 1 }) => {
    const sequence = sequenceNear(origin, first) ?? sequenceNear(origin, last);
    return (
      sequence !== undefined &&
      first <= sequence &&
      sequence <= last &&
      (sequence - first) % step === 0
    );
  });
}

/** Adds an id. Returns false if the oldest run had to be dropped to keep at most `runsMax`. */
export function addId(runs: IdRun[], origin: number, sequence: number, runsMax: number): boolean {
  const newest = runs.at(-1);
  if (newest?.origin === origin && extend(newest, sequence)) return true;
  runs.push({ origin, first: sequence, last: sequence, step: 1 });
  if (runs.length <= runsMax) return true;
  runs.shift();
  return false;
}

/** Appends a number if it continues the run. The second number of a run determines its step. */
function extend(run: IdRun, sequence: number): boolean {
  const step = sequence - run.last;
  if (run.first === run.last && step > 0 && step <= STEP_MAX) run.step = step;
  if (step !== (run.step ?? 1)) return false;
  run.last = sequence;
  return true;
}

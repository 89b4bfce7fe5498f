/** A bounded set of message ids, which are kept as runs of consecutive sequence numbers. */

/** The messages that were sent to the queue `origin` with the sequence numbers `first` to `last`. */
export interface IdRun {
  readonly origin: number;
  readonly first: number;
  last: number;
}

/** Returns the sequence number that an id has in the queue `origin`, in the neighbourhood of `near`. */
export type SequenceNear = (origin: number, near: number) => number | undefined;

/** Whether one of the runs has the id for which `sequenceNear` was made. */
export function includesId(runs: readonly IdRun[], sequenceNear: SequenceNear): boolean {
  return runs.some(({ origin, first, last }) => {
    const sequence = sequenceNear(origin, first) ?? sequenceNear(origin, last);
    return sequence !== undefined && first <= sequence && sequence <= last;
  });
}

/** Adds an id. Returns false if the oldest run had to be dropped to keep at most `runsMax`. */
export function addId(runs: IdRun[], origin: number, sequence: number, runsMax: number): boolean {
  const newest = runs.at(-1);
  if (newest?.origin === origin && newest.last + 1 === sequence) newest.last = sequence;
  else runs.push({ origin, first: sequence, last: sequence });
  if (runs.length <= runsMax) return true;
  runs.shift();
  return false;
}

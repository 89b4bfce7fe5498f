/**
 * Records the messages that a queue lost to its retention period. The record is not replicated: it is in no checkpoint
 * and no hash, so nodes of earlier versions stay compatible. Every replica derives it while applying entries, and it
 * starts empty whenever the state is loaded from a checkpoint or snapshot.
 */

/** The number of runs that are kept per queue. Older runs are dropped, but their messages stay counted. */
export const EXPIRED_RUNS_MAX = 64;

/** Expired messages that were sent to the queue `origin` with the consecutive sequence numbers `first` to `last`. */
interface Run {
  readonly origin: number;
  readonly first: number;
  last: number;
}

/** The number of a queue's expired messages, and the identities of the most recent ones. */
export class ExpiryRecord {
  count = 0;
  /** The wall-clock time of the entry that expired the most recent message. */
  lastAtMs = 0;
  /** True until a run is dropped. */
  isComplete = true;
  readonly #runs: Run[] = [];

  /** Records one message by its original queue and sequence number, from which its id is derived. */
  add(origin: number, sequence: number, wallMs: number): void {
    this.count += 1;
    this.lastAtMs = wallMs;
    const newest = this.#runs.at(-1);
    if (newest?.origin === origin && newest.last + 1 === sequence) {
      newest.last = sequence;
      return;
    }
    this.#runs.push({ origin, first: sequence, last: sequence });
    if (this.#runs.length <= EXPIRED_RUNS_MAX) return;
    this.#runs.shift();
    this.isComplete = false;
  }

  /**
   * Whether a message is in one of the runs that are still kept. `sequenceNear` returns the sequence number that the
   * message would have in the queue `origin`, in the neighbourhood of `near`.
   */
  has(sequenceNear: (origin: number, near: number) => number | undefined): boolean {
    return this.#runs.some(({ origin, first, last }) => {
      const sequence = sequenceNear(origin, first) ?? sequenceNear(origin, last);
      return sequence !== undefined && first <= sequence && sequence <= last;
    });
  }
}

/**
 * The ReadIndex protocol for linearizable reads (dissertation §6.4). The leader records its commit index, confirms its
 * leadership with a round of heartbeats, and serves the read once that index is applied. Reads that arrive during a
 * round share the next round.
 *
 * Leader leases are not used. They rely on followers not voting for a while, and a follower that restarts forgets that
 * obligation, which would allow stale reads.
 */
import { assert, type LogIndex, logIndex } from "@kqueuey/base";
import type { ReadState } from "./ready.ts";

interface Round {
  readonly number: number;
  readonly index: LogIndex;
  readonly contexts: readonly number[];
}

/** Batches a leader's pending reads into heartbeat rounds, one round at a time. */
export class ReadIndexQueue {
  readonly #max: number;
  #waiting: number[] = [];
  #round: Round | undefined;
  #lastNumber = 0;

  /** Creates a queue that holds at most `max` reads. */
  constructor(max: number) {
    this.#max = max;
  }

  /** The latest round's number, or 0 before the first. Heartbeats keep carrying it after the round completes. */
  get roundNumber(): number {
    return this.#lastNumber;
  }

  /** The number of the round that awaits confirmation, if any. */
  get openRound(): number | undefined {
    return this.#round?.number;
  }

  /** True if reads are waiting and no round is open. */
  get roundDue(): boolean {
    return this.#round === undefined && this.#waiting.length > 0;
  }

  /** Queues a read. Returns false if the queue is full. */
  add(context: number): boolean {
    const inRound = this.#round?.contexts.length ?? 0;
    if (this.#waiting.length + inRound >= this.#max) return false;
    this.#waiting.push(context);
    return true;
  }

  /** Starts a round for all waiting reads at index `commit`, which must be from this leader's term. */
  beginRound(commit: number): void {
    assert(this.roundDue, "a read round is already open or has no reads");
    this.#lastNumber += 1;
    this.#round = {
      number: this.#lastNumber,
      index: logIndex(commit),
      contexts: this.#waiting,
    };
    this.#waiting = [];
  }

  /** Completes the open round after a quorum confirmed it, and appends its reads to `out`. */
  finishRound(out: ReadState[]): void {
    const round = this.#round;
    assert(round !== undefined, "no read round is open");
    for (const context of round.contexts) out.push({ context, index: round.index });
    this.#round = undefined;
  }
}

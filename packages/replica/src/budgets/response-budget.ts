/**
 * Bounds the memory used by the message bodies in responses. A receive whose messages are leased waits, as a small list
 * of body references, until the budget allows its bodies to be read. A thousand receives of large messages therefore
 * need no more memory than a few, and all of them are served. Small responses are not counted.
 *
 * The consumer of a response calls `release` when it no longer needs the bodies. Unreleased bodies stop counting after
 * a timeout, so a missed release cannot block other responses forever. The server's write-budget.ts counts the encoded
 * response until it has been written to its client.
 */

import type { MonotonicMs } from "@kqueuey/base";
import { monotonic } from "@kqueuey/base";
import { storedEnvelopeBytes } from "@kqueuey/queue";
import type { BodyRef, GroupStore, StoreDone } from "@kqueuey/storage";

type Records = readonly Uint8Array[];

/**
 * Callbacks for a read that had to wait. Its leases may have expired meanwhile, and its messages may have been deleted.
 */
export interface QueuedRead {
  isObsolete(): boolean;
  /** Called instead of the read's callback if the read has become obsolete. */
  dropped(): void;
}

/** Reads bodies like the store does, but waits until the budget allows it. */
export type BudgetedRead = (
  refs: readonly BodyRef[],
  done: StoreDone<Records>,
  queued: QueuedRead,
) => void;

/** The budget for the bodies of responses that are being sent. */
const HELD_BYTES_MAX = 32 * 1_048_576;
/** Responses smaller than this are not counted. */
export const LARGE_RESPONSE_BYTES = 65_536;
/** The limit on concurrent reads, whose size is known only when they complete. */
const READS_MAX = 16;
const HELD_FOR_MAX_MS = 10_000;

interface Held {
  readonly bytes: number;
  readonly untilMs: number;
}

/** Returns the memory that these body records occupy in a response. */
export function responseBytesOf(records: Records): number {
  let bytes = 0;
  // An envelope is rendered beside its record, and escaping can make it six times as large.
  for (const record of records) bytes += record.length + storedEnvelopeBytes(record);
  return bytes;
}

/** One node's memory budget for response bodies, with a FIFO queue of waiting reads. */
export class ResponseBudget {
  readonly #held = new Map<Records, Held>();
  readonly #waiting = new Set<() => void>();
  #heldBytes = 0;
  #reading = 0;
  #isDraining = false;
  #nowMs: MonotonicMs = monotonic(0);

  /** Returns a function that reads from `store` within this budget. */
  reader(store: Pick<GroupStore, "readBodies">): BudgetedRead {
    return (refs, done, queued) => {
      const begin = (): void => {
        this.#reading += 1;
        store.readBodies(refs, (result) => {
          this.#reading -= 1;
          if (result.ok) this.#charge(result.value);
          done(result);
          this.#startWaiting();
        });
      };
      if (this.#waiting.size === 0 && this.#hasBudget) begin();
      else this.#waiting.add(() => (queued.isObsolete() ? queued.dropped() : begin()));
    };
  }

  /** Returns true if `records` count against the budget, so that releasing them would free part of it. */
  holds(records: Records): boolean {
    return this.#held.has(records);
  }

  /** Releases the records of a response that has been sent or is no longer needed. */
  release(records: Records): void {
    const held = this.#held.get(records);
    if (held === undefined) return;
    this.#held.delete(records);
    this.#heldBytes -= held.bytes;
    this.#startWaiting();
  }

  /** Releases the records that have been held for longer than the timeout. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    for (const [records, { untilMs }] of this.#held) {
      if (untilMs > nowMs) return;
      this.release(records);
    }
  }

  get #hasBudget(): boolean {
    return this.#heldBytes < HELD_BYTES_MAX && this.#reading < READS_MAX;
  }

  #charge(records: Records): void {
    const bytes = responseBytesOf(records);
    if (bytes < LARGE_RESPONSE_BYTES) return;
    this.#heldBytes += bytes;
    this.#held.set(records, { bytes, untilMs: this.#nowMs + HELD_FOR_MAX_MS });
  }

  #startWaiting(): void {
    // A cached read completes synchronously and re-enters this method. Let the outer loop continue, to avoid recursion.
    if (this.#isDraining) return;
    this.#isDraining = true;
    for (const begin of this.#waiting) {
      if (!this.#hasBudget) break;
      this.#waiting.delete(begin);
      begin();
    }
    this.#isDraining = false;
  }
}

/**
 * Tracks which entries and hard state were submitted to the driver for writing, and which are durable. The leader
 * counts itself, a follower acknowledges, and a vote is sent only for durable state.
 *
 * A completed write proves nothing about entries that were replaced while it was in flight, even if the same (index,
 * term) was appended again later, because the disk may hold the replacement at the time of a crash. Each write
 * therefore records the highest index that it still covers, and truncation lowers that index.
 */
import { assert, must } from "@kqueuey/base";
import type { HardState } from "./types.ts";

interface Write {
  readonly id: number;
  /** The log is durable up to this index once the write completes. */
  coversUpTo: number;
  readonly hardState: HardState;
  readonly sinceMs: number;
}

/** Compares two hard states, ignoring the commit hint, which never requires a write of its own. */
export function sameHardState(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && a.incarnation === b.incarnation;
}

/** The latency of the last write is ignored once that write is older than this. */
const RECENT_MS = 10_000;

/** The writes in flight and the durable prefix of the log. */
export class Unstable {
  #submittedTo: number;
  #durableTo: number;
  #submitted: HardState;
  #durable: HardState;
  #lastWriteId = 0;
  // The writes in flight, oldest first. There are only a few.
  readonly #writes: Write[] = [];
  #lastWriteMs = 0;
  #persistedMs = 0;

  /** Starts from the recovered state, which storage has already made durable. */
  constructor(lastIndex: number, hardState: HardState) {
    this.#submittedTo = lastIndex;
    this.#durableTo = lastIndex;
    this.#submitted = hardState;
    this.#durable = hardState;
  }

  /** The highest index that was submitted for writing. */
  get submittedTo(): number {
    return this.#submittedTo;
  }

  /** The highest durable index. */
  get durableTo(): number {
    return this.#durableTo;
  }

  /** The hard state that was last submitted for writing. */
  get submittedHardState(): HardState {
    return this.#submitted;
  }

  /** The durable hard state. */
  get durableHardState(): HardState {
    return this.#durable;
  }

  /** The id that the next write will have. */
  get nextWriteId(): number {
    return this.#lastWriteId + 1;
  }

  /** The id of the latest submitted write, or 0 if there was none. */
  get lastWriteId(): number {
    return this.#lastWriteId;
  }

  /** Estimates the write latency from the last write. Returns 0 if no write completed recently. */
  writeMs(nowMs: number): number {
    return nowMs - this.#persistedMs <= RECENT_MS ? this.#lastWriteMs : 0;
  }

  /** When the oldest write in flight was submitted, or undefined if there is none. */
  get waitingSinceMs(): number | undefined {
    return this.#writes[0]?.sinceMs;
  }

  /** Records a truncation at `index`. No earlier write covers the entries from there on. */
  truncatedFrom(index: number): void {
    const kept = index - 1;
    this.#submittedTo = Math.min(this.#submittedTo, kept);
    this.#durableTo = Math.min(this.#durableTo, kept);
    for (const write of this.#writes) write.coversUpTo = Math.min(write.coversUpTo, kept);
  }

  /** Records that a durable snapshot at `index` replaced the log. */
  resetTo(index: number): void {
    this.#submittedTo = index;
    this.#durableTo = index;
    for (const write of this.#writes) write.coversUpTo = 0;
  }

  /** Records a write of `hardState` and the entries up to `lastIndex`, and returns its id. */
  submit(lastIndex: number, hardState: HardState, nowMs: number): number {
    assert(lastIndex >= this.#submittedTo, "a write must not end before the previous one");
    this.#submittedTo = lastIndex;
    this.#submitted = hardState;
    this.#lastWriteId += 1;
    this.#writes.push({ id: this.#lastWriteId, coversUpTo: lastIndex, hardState, sinceMs: nowMs });
    return this.#lastWriteId;
  }

  /** Records that write `id` and all earlier ones are durable. Repeated ids are ignored. */
  persisted(id: number, nowMs: number): void {
    assert(id <= this.#lastWriteId, "a write that was never submitted was reported as durable");
    while ((this.#writes[0]?.id ?? id + 1) <= id) {
      const write = must(this.#writes.shift(), "write");
      this.#durableTo = Math.max(this.#durableTo, write.coversUpTo);
      this.#durable = write.hardState;
      this.#lastWriteMs = nowMs - write.sinceMs;
      this.#persistedMs = nowMs;
    }
  }
}

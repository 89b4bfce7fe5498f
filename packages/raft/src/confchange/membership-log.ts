/**
 * Tracks the membership entries in the Raft log. A membership takes effect as soon as it is appended, even if it is not
 * committed (paper §6), so truncating the log can restore an earlier membership.
 */
import { assert, must } from "@kqueuey/base";
import type { MembershipAt } from "../types.ts";

/** The memberships in the log, ordered by index. */
export class MembershipLog {
  // Ascending by index, never empty.
  readonly #entries: MembershipAt[];

  constructor(first: MembershipAt) {
    this.#entries = [first];
  }

  /** The current membership. */
  get latest(): MembershipAt {
    return must(this.#entries.at(-1), "there is always a membership");
  }

  /** Returns the membership in effect at `index`, or the oldest known one if `index` precedes it. */
  at(index: number): MembershipAt {
    let found = must(this.#entries[0], "there is always a membership");
    for (const entry of this.#entries) if (entry.index <= index) found = entry;
    return found;
  }

  /** Adds the membership of a newly appended entry. */
  push(entry: MembershipAt): void {
    assert(entry.index > this.latest.index, "membership indexes must increase");
    this.#entries.push(entry);
  }

  /** Drops the memberships at or after `index`, which restores the previous one. */
  truncateFrom(index: number): void {
    assert(this.at(0).index < index, "a committed membership must not be truncated");
    while (this.latest.index >= index) this.#entries.pop();
  }

  /** Drops the memberships that were superseded at or before `index`. */
  compact(index: number): void {
    this.#entries.splice(
      0,
      this.#entries.findLastIndex((entry) => entry.index <= index),
    );
  }

  /** Replaces all memberships with that of an installed snapshot. */
  reset(entry: MembershipAt): void {
    this.#entries.length = 0;
    this.#entries.push(entry);
  }
}

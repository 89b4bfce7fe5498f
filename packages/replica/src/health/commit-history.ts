/**
 * Remembers when the entries of one group were committed, in order to tell whether a replica is behind. A follower's
 * own commit index never passes the end of its log, so the evidence is the applied index that the leader reports.
 */
import type { LogIndex, Term } from "@kqueuey/base";
import { STATUS_EVERY_MS } from "./peer-status.ts";

/** A replica is behind if it lacks an entry that was committed this long ago. */
export const BEHIND_AFTER_MS = 10_000;
/** Reports normally arrive within this time. After a longer gap, the new entries may be as old as the gap. */
const REPORT_GAP_MS_MAX = 2 * STATUS_EVERY_MS;
/** Reports within this time of each other share one sample, so there are at most 100 samples. */
const RESOLUTION_MS = 100;

/** The entries up to `index` count as committed since `atMs`. */
interface Sample {
  index: number;
  readonly atMs: number;
}

/** The commit times of one group's recent entries, on this node's clock. */
export class CommitHistory {
  /** Ordered by index and by time. */
  #samples: Sample[] = [];
  #overdueIndex = 0;
  #term = 0;
  #reportedAtMs: number = Number.POSITIVE_INFINITY;

  /** Records the applied index that the leader of `term` has just reported. */
  record(term: Term, applied: LogIndex, nowMs: number): void {
    if (term < this.#term) return;
    this.#term = term;
    const atMs = Math.min(nowMs, this.#reportedAtMs + REPORT_GAP_MS_MAX);
    this.#reportedAtMs = nowMs;
    this.#expire(nowMs);
    const last = this.#samples.at(-1);
    const known = last?.index ?? this.#overdueIndex;
    if (applied === known) return;
    if (applied < known) {
      // A recovery has continued the group from a replica that lacked committed entries.
      this.#samples = [];
      this.#overdueIndex = Math.min(this.#overdueIndex, applied);
    } else if (last !== undefined && atMs - last.atMs < RESOLUTION_MS) last.index = applied;
    else this.#samples.push({ index: applied, atMs });
  }

  /** Returns the highest index that was committed at least `BEHIND_AFTER_MS` ago, or 0. */
  overdueIndex(nowMs: number): number {
    this.#expire(nowMs);
    return this.#overdueIndex;
  }

  #expire(nowMs: number): void {
    for (let first = this.#samples[0]; first !== undefined; first = this.#samples[0]) {
      if (nowMs - first.atMs < BEHIND_AFTER_MS) return;
      this.#overdueIndex = first.index;
      this.#samples.shift();
    }
  }
}

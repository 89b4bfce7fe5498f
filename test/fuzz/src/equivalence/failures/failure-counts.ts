/** Counts the failures that were injected, so that a campaign can show that it has tested them. */

/** The totals of any number of runs. */
export class FailureCounts {
  kills = 0;
  restarts = 0;
  pauses = 0;
  /** The kills and pauses of a node that led a Raft group. */
  ofLeaders = 0;
  /** The kills and pauses while a call was in flight. */
  duringCalls = 0;
  /** The runs that ended early, because a failover delayed their calls until they could race with timers. */
  shortenedRuns = 0;
  /** The runs that ended early, because a search reported that it had given up at its lowered cap. */
  partialSearches = 0;
  readonly reachedCaps: Set<string> = new Set();

  /** Formats the totals for the end of a campaign. */
  format(): string {
    return (
      `Injected ${this.kills} kills, ${this.restarts} restarts and ${this.pauses} pauses ` +
      `(${this.ofLeaders} of leaders, ${this.duringCalls} during calls). ` +
      `${this.shortenedRuns} runs ended early after a slow failover, and ${this.partialSearches} after a partial search. ` +
      `Lowered caps reached: ${[...this.reachedCaps].sort().join(", ") || "none"}.`
    );
  }
}

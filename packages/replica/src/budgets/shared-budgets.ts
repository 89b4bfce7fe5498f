/**
 * The limits that all replicas of a node share, so that its memory and disk use do not grow with the number of groups.
 * A single busy group can use a whole budget.
 */

/** What one leader currently uses. */
export interface LeaderUsage {
  proposedBytes(): number;
  waitingPolls(): number;
  resultWaits(): number;
}

/** Adds up the use of the node's budgets over its replicas. */
export class SharedBudgets {
  /** The bytes of appends that followers on a full disk have admitted and not yet submitted to the WAL. */
  admittedBytes = 0;
  /** The long polls for partitioned queues that wait at this node, and not at a leader. */
  partitionedPolls = 0;
  #leaders: readonly LeaderUsage[] = [];

  /** The number of leaders that share the budgets. */
  get leaderCount(): number {
    return this.#leaders.length;
  }

  /** Counts a leader's use until `remove` is called. */
  add(leader: LeaderUsage): void {
    this.#leaders = [...this.#leaders, leader];
  }

  remove(leader: LeaderUsage): void {
    this.#leaders = this.#leaders.filter((each) => each !== leader);
  }

  /** Returns the number of receives that wait at this node, except for those at the leader `self`. */
  pollsOfOthers(self?: LeaderUsage): number {
    let polls = this.partitionedPolls;
    for (const leader of this.#leaders) if (leader !== self) polls += leader.waitingPolls();
    return polls;
  }

  /** Returns the number of calls that wait for a result. They have their own budget, because results need receives. */
  resultWaits(): number {
    return this.#leaders.reduce((waits, leader) => waits + leader.resultWaits(), 0);
  }

  /**
   * Returns the pending bytes that count against a leader's limit of `bytesMax`. The other leaders cannot take its even
   * share of the limit, so a group that cannot commit does not block the others.
   */
  bytesChargedTo(self: LeaderUsage, bytesMax: number): number {
    let others = 0;
    for (const leader of this.#leaders) if (leader !== self) others += leader.proposedBytes();
    return self.proposedBytes() + Math.min(others, bytesMax - bytesMax / this.#leaders.length);
  }
}

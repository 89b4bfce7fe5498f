/**
 * Tracks the followers that catch up by snapshot. Such a follower needs all the log that the leader writes until the
 * snapshot has been prepared, transferred and installed, and until the follower has replayed that log. If the leader
 * dropped it, the follower would need another snapshot, and in a busy cluster it would never catch up.
 */
import { type LogIndex, logIndex, type MonotonicMs, type NodeId } from "@kqueuey/base";
import type { PeerStatus } from "@kqueuey/raft";

/** A follower that has made no progress for this long is stuck, and the leader retains no additional log for it. */
export const CATCH_UP_IDLE_MS = 60_000;

interface CatchUp {
  /** The follower's match index at the last update. */
  match: number;
  progressAtMs: MonotonicMs;
}

/** The followers of one leader, from the start of a snapshot until they have caught up or are stuck. */
export class CatchUpTracker {
  readonly #followers = new Map<NodeId, CatchUp>();
  /** The leader's applied index at the last update. Under load, no follower is ever level with the current one. */
  #applied: number = Number.POSITIVE_INFINITY;

  /** Records that a follower's snapshot is being prepared, or that the follower has requested a further chunk. */
  recordProgress(follower: NodeId, nowMs: MonotonicMs): void {
    const match = this.#followers.get(follower)?.match ?? 0;
    this.#followers.set(follower, { match, progressAtMs: nowMs });
  }

  /**
   * Returns the first index that a follower needs to catch up, or undefined if none is catching up. Followers that are
   * missing from `peers` are forgotten.
   */
  update(
    peers: readonly Pick<PeerStatus, "id" | "match">[],
    applied: LogIndex,
    nowMs: MonotonicMs,
  ): LogIndex | undefined {
    let needed: LogIndex | undefined;
    for (const [id, catchUp] of this.#followers) {
      const match = peers.find((peer) => peer.id === id)?.match ?? Number.POSITIVE_INFINITY;
      if (match > catchUp.match) catchUp.progressAtMs = nowMs;
      catchUp.match = match;
      const isStuck = nowMs - catchUp.progressAtMs >= CATCH_UP_IDLE_MS;
      if (match >= this.#applied || isStuck) this.#followers.delete(id);
      else needed = logIndex(Math.min(needed ?? match + 1, match + 1));
    }
    this.#applied = applied;
    return needed;
  }
}

/** The interface of the background work that only a group's leader does. See leader/leadership.ts for the list. */

import type { ClusterTimeMs, MonotonicMs, NodeId, WallTimeMs } from "@kqueuey/base";

/** A task that exists for one period of leadership. It works from committed state, so the next leader continues it. */
export interface LeaderTask {
  /** Begins the work that is due. Once the leader is ready, it calls this after applying entries and on every tick. */
  run(nowMs: MonotonicMs, wallMs: WallTimeMs, clusterNow: ClusterTimeMs): void;
  /**
   * Redirects the task's waiting callers to `leader` (0 if unknown) after a step-down. The leader's context already
   * ignores replies at that point, and the task's pending proposals are reported as lost afterwards.
   */
  stop?(leader: NodeId | 0): void;
}

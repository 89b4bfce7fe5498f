/** Whether a node that started knows all that its cluster knew then. */
import type { MonotonicMs } from "@kqueuey/base";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../broker/queue-directory.ts";

/**
 * Entries of the log are applied once they are known to be committed, which a node that starts learns from the leader,
 * bit by bit. It is where the others were when it first heard from them, or, if it leads, where its own log ended.
 */
export function createCatchUpCheck(
  engine: Pick<NodeEngine, "replica" | "reports">,
  monotonicMs: () => MonotonicMs,
): () => boolean {
  let target: number | undefined;
  let isThere = false;
  return () => {
    const replica = engine.replica(CATALOGUE);
    if (replica?.machine.secret === undefined || replica.role.leader === 0) return false;
    if (isThere) return true;
    const { id, leader, lastIndex, applied } = replica.raft.status();
    if (target === undefined) {
      const others = engine.reports(monotonicMs()).filter((node) => node.healthy && node.id !== id);
      if (leader === id) target = lastIndex;
      else if (others.some((node) => node.id === leader)) {
        target = Math.max(...others.map((node) => node.applied));
      }
    }
    isThere = target !== undefined && applied >= target;
    return isThere;
  };
}
